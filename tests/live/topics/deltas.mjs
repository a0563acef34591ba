// deltas.mjs - small changes to a large document cost its subscribers little more than one copy.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { edit, newDocument, openReader } from '../helpers/_documents.mjs';
import { until, withMesh } from '../helpers/_mesh.mjs';

async function expectDocument(readers, document) {
    for (const reader of readers) {
        await until(() => reader.value?.revision === document.revision, 'the last revision');
        assert.deepEqual(reader.value, document);
    }
}

test('50 changes cost a subscriber under 1.1 times the document', () => withMesh(async mesh => {
    const [a, b] = [await mesh.start('a'), await mesh.start('b')];
    const writer = await mesh.connect(a), document = newDocument();
    await writer.set('docs/1', document);
    const reader = await openReader(mesh, b), whole = await openReader(mesh, b, { deltas: false });
    await until(() => reader.value && whole.value, 'the snapshot');
    for (let revision = 1; revision <= 50; revision++) {
        edit(document, revision);
        await writer.set('docs/1', document);
        await until(() => reader.value.revision === revision, `revision ${revision}`);
    }
    await expectDocument([reader, whole], document);
    const bytes = Buffer.byteLength(JSON.stringify(document));
    console.log(`${bytes} bytes: ${reader.bytes() / bytes} times with deltas, `
        + `${whole.bytes() / bytes} without`);
    assert.ok(reader.bytes() < 1.1 * bytes);
    assert.ok(whole.bytes() > 10 * bytes);
}));

test('the document stays exact when nodes are killed and drained', () => withMesh(async mesh => {
    const [a, b, c] = [await mesh.start('a'), await mesh.start('b'), await mesh.start('c')];
    const writer = await mesh.connect(a), document = newDocument(), readers = [];
    for (const node of [a, b, c]) readers.push(await openReader(mesh, [node, a]));
    let ended;
    for (let revision = 1; revision <= 20; revision++) {
        if (revision === 5) await b.end('SIGKILL');
        if (revision === 12) ended = c.end('SIGTERM');
        edit(document, revision);
        await until(() => writer.set('docs/1', document).then(() => true, () => false), 'a write');
    }
    await ended;
    await expectDocument(readers, document);
}));
