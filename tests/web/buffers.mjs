// buffers.mjs - the bytes that a program gets are its own, and those that it sends stay intact.
import assert from 'node:assert/strict';
import test from 'node:test';
import { FakeMesh, text, until } from './_fake_node.mjs';

const SIZES = [0, 5, 200, 20000];
const filled = (size, byte) => new Uint8Array(size).fill(byte);
const framed = body => Uint8Array.of(body.length & 255, body.length >> 8, 0, 0, ...body);

async function start(context) {
    const mesh = new FakeMesh(), client = await mesh.connect({}, ['ws://a/', 'ws://b/']);
    context.after(() => client.close());
    const reconnect = async welcome => {
        Object.assign(mesh.welcome, welcome);
        mesh.cut();
        await until(() => client.state === 'open', 'the next connection');
    };
    return { mesh, client, reconnect };
}

for (const size of SIZES)
    test(`each receiver of ${size} bytes has a buffer of its own`, async context => {
        const { mesh, client } = await start(context), body = filled(size, 7), buffers = new Set();
        const wrong = [];
        const take = value => {
            if (value.buffer.byteLength !== size || value.includes(0)) wrong.push(buffers.size);
            buffers.add(value.fill(0).buffer);
        };
        const subscribe = (...words) =>
            Promise.all([client.subscribe(...words), mesh.done('SUBSCRIBE')]);
        await Promise.all([client.handle('h', take), mesh.done('REGISTER')]);
        for (const selector of ['t', '+']) await subscribe(selector, take);
        for (const selector of ['e/1', 'e/1', 'e/+', 'f/1'])
            await subscribe(selector, take, { emitted: true });
        const calls = [client.request('r').then(take), client.request('r').then(take),
            Array.fromAsync(client.stream('r'), take)];
        const [single, packed, streamed] = (await mesh.all('REQUEST')).map(one => one.correlation);
        const type = 3, ok = { outcome: 0, type };
        mesh.say({ kind: 'REQUEST', correlation: 1, fields: { path: 'h', type }, body },
            { kind: 'REQUESTS', correlation: 2, fields: { path: 'h', type }, body: framed(body) },
            { kind: 'RESPONSE', correlation: single, fields: ok, body },
            { kind: 'RESPONSES', correlation: packed, fields: ok, body: framed(body) },
            { kind: 'STREAM_DATA', correlation: streamed, fields: { type }, body: framed(body) },
            { kind: 'RESPONSE', correlation: streamed,
                fields: { outcome: 0, is_stream: true, offset: size + 68 } },
            { kind: 'UPDATE', fields: { path: 't', type, term: 1, instance: 1, n: 1 }, body },
            { kind: 'DELIVER', fields: { path: 'e/1', type }, body },
            { kind: 'DELIVER', fields: { path: 'f/1', type }, body });
        await Promise.all(calls);
        await subscribe('**', take); // gets the value that the client has kept
        assert.deepEqual([wrong, buffers.size], [[], 12]);
    });

test('messages that are sent again are intact, although buffers are reused', async context => {
    const { mesh, client, reconnect } = await start(context), value = filled(20000, 0);
    const send = (byte, options) =>
        void client.request('a', value.fill(byte), options).catch(() => {});
    const sent = async () => (await mesh.all('REQUEST')).map(({ body }) => [...new Set(body)]);
    send(1, { idempotent: true });
    send(2);
    send(3);
    assert.deepEqual(await sent(), [[1], [2], [3]]);
    mesh.say({ kind: 'GRANT', fields: { received_seq: 2, messages_limit: 9, bytes_limit: 9 } });
    [4, 5, 6].forEach(byte => send(byte));
    await sent();
    await reconnect({ received_seq: 2, recovered: true });
    assert.deepEqual(await sent(), [[3], [4], [5], [6]]);
    await reconnect({ epoch: 1, received_seq: 0 });
    assert.deepEqual(await sent(), [[1]]);
});

test('texts of any size and script are encoded like TextEncoder does it', async context => {
    const { mesh, client } = await start(context);
    for (const unit of ['a', 'ü', '😀', '\ud800', '\0'])
        for (const count of [1, 80, 81, 4096, 8191, 8192, 16384, 70000]) {
            const value = `x${unit.repeat(count)}`, path = `p/${'é'.repeat(count % 200)}a`;
            void client.request(path, value).catch(() => {});
            const { fields, body } = await mesh.heard('REQUEST');
            assert.ok(fields.path === path && Buffer.from(body).equals(text(value)), unit + count);
        }
});
