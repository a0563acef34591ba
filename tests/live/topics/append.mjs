// append.mjs - texts that grow while people read them: each reader has the same text at the end.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { test } from 'node:test';
import { until, withMesh } from '../helpers/_mesh.mjs';
import { writeText } from './_texts.mjs';

const WORDS = 'The price is 10 € – or £8.60 🧵 – and the café closes at 九時. ';

/** Subscribes, and returns an object whose `text` is the newest value. */
async function read(weft, path) {
    const reader = { updates: 0 };
    reader.stop = await weft.subscribe(path, (value, { gone }) => {
        reader.text = gone ? undefined : value;
        reader.updates++;
    });
    return reader;
}

const has = (reader, text, who) => until(() => reader.text === text, `${who} has the text`);

test('readers at all nodes see the whole text, whenever they come', () => withMesh(async mesh => {
    const [a, b, c] = [await mesh.start('a'), await mesh.start('b'), await mesh.start('c')];
    const writer = await mesh.connect(a), early = await read(await mesh.connect(b), 'answers/7');
    const user = await mesh.connect(c);
    let text = '', late;
    for (let i = 0; i < 20; i++) {
        // By UTF-16 units, so characters are cut. Those of a session stay in order.
        await Promise.all(WORDS.split('').map(piece => writer.append('answers/7', piece)));
        text += WORDS;
        if (i === 10) late = await read(user, 'answers/7');
    }
    await has(early, text, 'the early reader');
    await has(late, text, 'the late reader');
    assert.ok(early.updates < text.length / 2, `${early.updates} updates`);
    const second = await read(user, 'answers/**');
    await has(second, text, 'the second reader of a page');
    const [topic] = (await user.fetch('answers/7')).topics;
    assert.equal(topic.value, text);

    const version = await writer.append('answers/7', '!', { ifVersion: topic.version });
    await assert.rejects(writer.append('answers/7', '!', { ifVersion: topic.version }),
        { code: 'UNSATISFIED_CONSTRAINT' });
    await has(late, `${text}!`, 'the late reader');
    await writer.set('answers/7', 'anew', { ifVersion: version });
    await writer.append('answers/7', ' and on');
    await Promise.all([early, late, second].map(each => has(each, 'anew and on', 'a reader')));
    await writer.remove('answers/7');
    await Promise.all([early, late, second].map(each => has(each, undefined, 'a reader')));
    await assert.rejects(writer.append('answers/8', 7), { code: 'INVALID_ARGUMENT' });
}));

test('bytes grow, too', () => withMesh(async mesh => {
    const a = await mesh.start('a');
    const writer = await mesh.connect(a), reader = await read(await mesh.connect(a), 'log');
    await Promise.all(Array.from({ length: 1000 }, (_, i) =>
        writer.append('log', Uint8Array.of(i, 255 - i))));
    await until(() => reader.text?.length === 2000, 'all bytes');
    const sent = at => (at % 2 ? 255 - (at >> 1) : at >> 1) & 255;
    assert.ok(reader.text.every((byte, at) => byte === sent(at)));
}));

test('weftctl and the HTTP API add, too', () => withMesh(async mesh => {
    const a = await mesh.start('a', '--set', 'web.api=true');
    const reader = await read(await mesh.connect(a), 'log');
    const [, clients] = a.log.match(/ clients=(\S+)/);
    const weftctl = (...words) =>
        execFileSync(join(process.env.WEFT_BIN, 'weftctl'), ['-s', clients, ...words]).toString();
    weftctl('topic', 'append', 'log', 'one');
    const { version } = JSON.parse(weftctl('topic', 'get', 'log', '-o', 'json'));
    const post = ifVersion => fetch(`${a.page}api/append`, {
        method: 'POST', body: JSON.stringify({ path: 'log', value: ' two', ifVersion }),
    });
    assert.equal((await post(version)).status, 200);
    assert.equal((await post(version)).status, 409);
    weftctl('topic', 'append', 'log', ' three');
    await has(reader, 'one two three', 'the reader');
    assert.throws(() => weftctl('topic', 'append', 'log', '!', '--if-version', version));
}));

test('a text goes on when nodes are lost', () => withMesh(async mesh => {
    const nodes = [await mesh.start('a'), await mesh.start('b'), await mesh.start('c')];
    const writer = await mesh.connect(nodes[0]), readers = [];
    const paths = Array.from({ length: 9 }, (_, i) => `texts/${i}`); // each node orders some
    for (const at of nodes)
        readers.push(...await Promise.all(paths.map(async path =>
            read(await mesh.connect([at, nodes[0]]), path))));
    const write = piece => Promise.all(paths.map(path => until(() => writer.append(path, piece)
        .then(() => true, ({ mayHaveRun }) => mayHaveRun && assert.fail()), path)));
    for (let i = 0; i < 10; i++) await write('x');
    await nodes[2].end('SIGKILL');
    await nodes[0].says(/ name=c state=dead/);
    for (let i = 0; i < 10; i++) await write('y');
    const text = 'x'.repeat(10) + 'y'.repeat(10);
    for (const reader of readers) await has(reader, text, 'a reader');
}));

test('pages that come late, are loaded anew, read slowly or lose their node', () =>
    withMesh(mesh => writeText(mesh, 40, 1500))); // long_append.mjs has more, and measures it
