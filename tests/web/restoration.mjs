// restoration.mjs - what one node has confirmed is retried when the next refuses it temporarily.
import assert from 'node:assert/strict';
import test from 'node:test';
import { FakeMesh, sleep, text } from './_fake_node.mjs';

const LIMITED = { code: 48, retry_after_ms: 2000 }, DENIED = { code: 33 }, KINDS = 6;
const SETUPS = ['REGISTER', 'LISTEN', 'SUBSCRIBE'];

/** Answers all pending setups with DONE or that error, and returns them. */
async function answer(mesh, error) {
    const setups = [];
    for (const kind of SETUPS) setups.push(...await mesh.all(kind));
    for (const { correlation } of setups)
        mesh.say({ kind: error ? 'ERROR' : 'DONE', correlation, fields: error });
    return setups;
}

/** A client with one of each kind, whose session has just moved. */
async function moved() {
    const mesh = new FakeMesh(), ended = [], updates = [];
    const client = await mesh.connect();
    client.on('ended', event => ended.push(event));
    const calls = Promise.all([
        client.handle('desk', () => 1),
        client.subscribe('a', (_, { gone }) => updates.push(gone ?? 'value')),
        client.subscribe('b', () => {}, { emitted: true }),
        client.control.onMembers(() => {}),
        client.room('desk').enter(),
        client.room('desk').watch(() => {}),
    ]);
    assert.equal((await answer(mesh)).length, KINDS);
    const stops = await calls;
    mesh.say({ kind: 'UPDATE', fields: { path: 'a', type: 2, term: 1, n: 1 }, body: text('1') });
    mesh.welcome = { ...mesh.welcome, epoch: 1, node: 'b' };
    mesh.cut();
    await sleep(1000);
    return { mesh, client, ended, updates, stops };
}

test('a refused restoration is retried after the delay of its error', async () => {
    const { mesh, client, ended, updates } = await moved();
    assert.equal((await answer(mesh, LIMITED)).length, KINDS);
    mesh.say({ kind: 'SNAPSHOTS_SENT' }); // of another selector
    await sleep(1900);
    assert.equal((await answer(mesh)).length, 0);
    assert.deepEqual(updates, ['value']);
    await sleep(1200);
    assert.equal((await answer(mesh)).length, KINDS);
    mesh.say({ kind: 'SNAPSHOTS_SENT' });
    assert.deepEqual([ended, updates], [[], ['value', 'removed']]);
    client.close();
});

test('what the program has ended meanwhile is not retried', async () => {
    const { mesh, client, stops } = await moved();
    await answer(mesh, LIMITED);
    for (const stop of stops.slice(0, 2)) stop().catch(() => {});
    await sleep(3100);
    assert.equal((await answer(mesh)).length, KINDS - 2);
    client.close();
});

test('a denied restoration ends, and a first call fails', async () => {
    const { mesh, client, ended } = await moved();
    await answer(mesh, DENIED);
    const first = assert.rejects(client.handle('other', () => 1), { code: 'LIMIT_REACHED' });
    await answer(mesh, LIMITED);
    await first;
    assert.deepEqual(ended.map(({ error }) => error.code), Array(KINDS).fill('ACCESS_DENIED'));
    client.close();
});
