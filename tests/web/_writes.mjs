// _writes.mjs - how many frames the client writes, and when. Services and pages differ in how they
// find the end of a turn, so both run these tests.
import assert from 'node:assert/strict';
import test from 'node:test';
import { readWindow } from '../../web/client/credit.js';
import { block } from './_clock.mjs';
import { answer, FakeMesh, sleep, text } from './_fake_node.mjs';

async function start(context) {
    const mesh = new FakeMesh(), client = await mesh.connect();
    context.after(() => client.close());
    await sleep(10);
    mesh.frames.length = 0;
    return { mesh, client, sizes: () => mesh.frames.splice(0).map(({ length }) => length) };
}

test('a loop that awaits each emit writes its first message, and then once', async context => {
    const { mesh, client, sizes } = await start(context);
    const wrapped = async value => (await client.emit('a', `${value}`)).dropped;
    for (let at = 0; at < 500; at++) await wrapped(at);
    assert.deepEqual((await mesh.all('EMIT')).map(({ body }) => body),
        Array.from({ length: 500 }, (_, at) => text(at)));
    assert.deepEqual(sizes(), [1, 499]);
});

test('a loop that computes between its messages does not hold them back', async context => {
    const { client, sizes } = await start(context);
    for (let at = 0; at < 5; at++) {
        await client.emit('progress', at);
        assert.deepEqual(sizes(), [1]);
        block(10);
    }
});

test('a run of messages to one path keeps the type and the options of each', async context => {
    const { mesh, client } = await start(context);
    for (const words of [['a', 'x'], ['a', 'y'], ['a', 1], ['a', 'z', { withSender: true }],
        ['a', 'z'], ['b', 2n], ['b', 3n]]) await client.emit(...words);
    for (const words of [['b', new Map()], ['b/+', 1], ['b/+', 1], [undefined, 1]])
        await assert.rejects(client.emit(...words));
    assert.deepEqual((await mesh.all('EMIT')).map(({ fields }) => Object.values(fields).join()),
        ['a,2', 'a,2', 'a,1', 'a,2,true', 'a,2', 'b,4', 'b,4']);
});

test("a loop is at most a subscriber's window ahead of the node", async context => {
    const { mesh, client } = await start(context);
    let sent = 0;
    const loop = (async () => {
        for (; sent < 1500; sent++) await client.emit('a', 1);
    })();
    const [first] = await mesh.all('ACK');
    assert.equal(sent + 1, readWindow()); // the last one is queued, and waits
    mesh.say({ kind: 'DONE', correlation: first.correlation });
    await loop;
});

test('a lone request does not wait for the end of the turn', async context => {
    const { mesh, client, sizes } = await start(context);
    for (let at = 0; at < 200; at++) {
        const response = client.request('a', at);
        await null;
        assert.equal(sizes().length, 1);
        mesh.say(answer(mesh.messages.findLast(({ kind }) => kind === 'REQUEST'), 'x'));
        await response;
    }
});

test('the responses to a frame, and the credit for it, share one write', async context => {
    const { mesh, client } = await start(context);
    await Promise.all([client.handle('a', value => value), mesh.done('REGISTER')]);
    mesh.frames.length = 0;
    mesh.say(...Array.from({ length: 200 }, (_, at) =>
        ({ kind: 'REQUEST', correlation: at + 1, fields: { path: 'a', type: 2 } })));
    await sleep(1);
    assert.deepEqual(mesh.frames.map(frame => frame.map(({ kind }) => kind)),
        [[...Array(200).fill('RESPONSE'), 'GRANT']]);
});
