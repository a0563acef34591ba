// packs.mjs - requests and responses that share a message.
import assert from 'node:assert/strict';
import test from 'node:test';
import { FakeMesh, text } from './_fake_node.mjs';
import { HAS_NUMBERS, HAS_PATHS, readPack } from '../../web/client/codec.js';

/** Joins texts or bytes, each behind its length. */
function parts(...list) {
    return Uint8Array.from(list.map(part => (typeof part === 'string' ? text(part) : part))
        .flatMap(part => [part.length & 255, part.length >> 8, 0, 0, ...part]));
}

const withPaths = body => ({
    kind: 'REQUESTS', flags: HAS_PATHS | 1, correlation: 64, fields: { path: 'orders/7', type: 2 },
    body, bytes: body.length + 32,
});

test('each request of a pack with paths reaches the handler of its own path', async () => {
    const mesh = new FakeMesh(), client = await mesh.connect();
    assert.equal((await mesh.heard('HELLO')).fields.takes_paths, true);
    for (const name of ['orders', 'users']) {
        const answer = (value, { path }) => `${name} ${path} ${value}`;
        await Promise.all([client.handle(name, answer), mesh.done('REGISTER')]);
    }
    mesh.say(withPaths(parts('orders/7', 'get', 'users/zoë', '', 'orders/12', 'cancel')));
    assert.deepEqual((await mesh.all('RESPONSE'))
        .map(({ correlation, body }) => [correlation, new TextDecoder().decode(body)]),
    [[64, 'orders orders/7 get'], [65, 'users users/zoë '], [66, 'orders orders/12 cancel']]);
    await client.close();
});

test('each response of a pack with numbers ends its own request', async () => {
    const mesh = new FakeMesh(), client = await mesh.connect();
    const calls = ['a', 'b', 'c'].map(path => client.request(path));
    const [a, b, c] = (await mesh.all('REQUEST'))
        .map(({ correlation }) => new Uint8Array(BigUint64Array.of(BigInt(correlation)).buffer));
    const numbered = body => ({
        kind: 'RESPONSES', flags: HAS_NUMBERS, correlation: 63, fields: { outcome: 0, type: 2 },
        body, bytes: body.length + 32,
    });
    mesh.say(numbered(parts(c, 'C', a, 'A')));
    mesh.say(numbered(parts(b, '')));
    assert.deepEqual(await Promise.all(calls), ['A', '', 'C']);
    for (const body of [parts(a), parts('7', 'x')])
        assert.throws(() => readPack(numbered(body)), { code: 'INVALID_MESSAGE' });
    await client.close();
});

test('a pack with a bad path is refused as a whole', () => {
    for (const body of [parts('a', 'x', 'b'), parts('a\0', 'x'), parts(Uint8Array.of(255), 'x'),
        parts('a'.repeat(1025), 'x'), parts(...Array(130).fill('a'))])
        assert.throws(() => readPack(withPaths(body)), { code: 'INVALID_MESSAGE' });
    assert.equal(readPack(withPaths(parts(...Array(128).fill('a')))).length, 64);
});
