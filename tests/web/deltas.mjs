// deltas.mjs - deltas and pieces in the JavaScript client, against a node that the test plays.
import assert from 'node:assert/strict';
import test from 'node:test';
import { writeGroups } from '../../web/client/codec.js';
import { applyDelta } from '../../web/client/delta.js';
import { FakeMesh, text, until } from './_fake_node.mjs';

const STRING = 2, BINARY = 3, LIMIT_REACHED = 48;
const LONG = 'é'.repeat(2500); // 5,000 bytes

const integer = value => value < 128 ? [value] : [value & 127 | 128, ...integer(value >>> 7)];
const copy = (offset, length) => [...integer(2 * length + 1), ...integer(offset)];
const insert = bytes => [...integer(2 * bytes.length), ...bytes];
const delta = (baseBytes, valueBytes, ...parts) =>
    Uint8Array.from([...integer(baseBytes), ...integer(valueBytes), ...parts.flat()]);
/** Appends to a value of so many bytes. */
const adding = (bytes, piece) => delta(bytes, bytes + text(piece).length, copy(0, bytes),
    insert(text(piece)));

const update = (n, body, more) => ({ kind: 'UPDATE', body: typeof body === 'string' ? text(body)
    : body, fields: { path: 'doc', type: STRING, term: 1, instance: 1, n, ...more } });
const patch = (n, body, more) =>
    update(n, body, { base_term: 1, base_instance: 1, base_n: n - 1, ...more });

async function start(context, options, selector = 'doc') {
    const mesh = new FakeMesh(), seen = [];
    mesh.welcome.takes_deltas = options?.deltas ?? true;
    const client = await mesh.connect({ inOrder: true, ...options }, ['ws://a/', 'ws://b/']);
    context.after(() => client.close());
    const subscribed = client.subscribe(selector, (_, each) => void seen.push(each));
    await mesh.done('SUBSCRIBE');
    const values = () => seen.splice(0).map(({ value, gone }) => gone ?? value);
    return { mesh, client, seen, values, stop: await subscribed };
}

const fetched = ({ correlation }, n, value) => ({
    kind: 'TOPICS', correlation, fields: { code: 0, total: 1 }, body: writeGroups(
        [{ path: 'doc', type: STRING, term: 1, instance: 1, n, value }], 'topic_row'),
});

test('deltas and pieces alternate, and an edit may split a character', async context => {
    const { mesh, values } = await start(context);
    mesh.say(update(1, LONG), patch(2, delta(5000, 5000, copy(0, 1), insert([0xa8]),
        copy(2, 4998))));
    const edited = `è${LONG.slice(1)}`;
    mesh.say(update(3, ' one', { from: 5000 }), update(4, ' two', { from: 5004 }),
        patch(5, adding(5008, '€')), update(6, ' 2€!', { from: 5004 }));
    assert.deepEqual(values(), [LONG, ...['', ' one', ' one two', ' one two€', ' one 2€!']
        .map(end => edited + end)]);
    assert.deepEqual(await mesh.all('FETCH'), []);
});

test('a small value, a removal and the end of the subscription drop the base', async context => {
    const ends = [mesh => mesh.say(update(1, 'small')),
        mesh => mesh.say({ kind: 'UNSUBSCRIBED', fields: { path: 'doc', reason: 4 } }),
        (mesh, client, stop) => Promise.all([stop(), mesh.done('UNSUBSCRIBE'),
            client.subscribe('doc', () => {}), mesh.done('SUBSCRIBE')])];
    for (const end of ends) {
        const { mesh, client, stop } = await start(context);
        mesh.say(update(1, LONG));
        await end(mesh, client, stop);
        mesh.say(patch(2, adding(5000, '!')));
        assert.equal((await mesh.all('FETCH')).length, 1);
    }
});

test('a bad delta is replaced by a fetched value, on which the next one builds', async context => {
    const bad = [patch(2, adding(5000, '!'), { base_n: 7 }), patch(2, adding(4999, '!')),
        patch(2, delta(5000, 5000, copy(1, 5000))), patch(2, delta(5000, 5001, copy(0, 5000))),
        patch(2, delta(5000, 1050000, ...Array(210).fill(copy(0, 5000)))),
        patch(2, delta(5000, 5000, copy(0, 0), copy(0, 5000))),
        patch(2, delta(5000, 3, [6, 65])), patch(2, Uint8Array.of(128, 128, 128, 128, 0))];
    for (const message of bad) {
        const { mesh, seen, values } = await start(context);
        mesh.say(update(1, LONG), message, patch(3, adding(5001, '?')));
        const [fetch, ...more] = await mesh.all('FETCH');
        assert.deepEqual([fetch.fields.selector, more], ['doc', []]);
        mesh.say(fetched(fetch, 3, `${LONG}!?`), patch(4, adding(5002, '.')));
        assert.deepEqual(seen.map(({ isResync }) => isResync), [false, true, false]);
        assert.deepEqual(values(), [LONG, `${LONG}!?`, `${LONG}!?.`]);
    }
});

test('a busy node is asked again, and a whole value makes the answer void', async context => {
    const { mesh, values } = await start(context);
    mesh.say(patch(2, adding(5000, '!')));
    const { correlation } = await mesh.heard('FETCH');
    mesh.say({ kind: 'TOPICS', correlation, fields: { code: LIMIT_REACHED } });
    const again = await mesh.heard('FETCH');
    mesh.say(update(5, LONG), fetched(again, 4, 'old'), patch(6, adding(5000, '!')));
    assert.deepEqual(values(), [LONG, `${LONG}!`]);
});

test('bases survive a resumption, and each node of a drain has its own', async context => {
    const { mesh, client, values } = await start(context);
    mesh.say(update(1, LONG));
    Object.assign(mesh.welcome, { recovered: true, resumed_seq: 2, received_seq: 1 });
    mesh.cut();
    await until(() => mesh.sockets.length === 2 && client.state === 'open', 'the resumption');
    mesh.say(patch(2, adding(5000, 'a')));
    const former = mesh.socket;
    Object.assign(mesh.welcome, { epoch: 1, node: 'b' });
    mesh.say({ kind: 'MOVE' });
    await mesh.done('SUBSCRIBE');
    mesh.say(update(1, LONG, { is_snapshot: true }));
    mesh.sayTo(former, patch(3, adding(5001, 'b')));
    mesh.say(patch(4, adding(5000, 'abc'), { base_n: 1 }), { kind: 'SNAPSHOTS_SENT' });
    mesh.sayTo(former, { kind: 'GOODBYE', fields: { reason: 11 } });
    mesh.say(patch(5, adding(5003, 'd')));
    assert.deepEqual(values(), ['', 'a', 'ab', 'abc', 'abcd'].map(end => LONG + end));
    assert.deepEqual(await mesh.all('FETCH'), []);
});

test('during a drain, a value follows a removal of the same version', async context => {
    const { mesh, values } = await start(context), former = mesh.socket;
    mesh.say(update(1, 'a'));
    Object.assign(mesh.welcome, { recovered: true, epoch: 1, node: 'b' });
    mesh.say({ kind: 'MOVE' });
    await mesh.done('SUBSCRIBE');
    mesh.sayTo(former,
        { kind: 'UNSUBSCRIBED', fields: { path: 'doc', reason: 4, term: 1, instance: 1, n: 2 } });
    mesh.say(update(1, 'a', { is_snapshot: true }), update(2, 'b'), { kind: 'SNAPSHOTS_SENT' });
    mesh.sayTo(former, update(2, 'b', { is_resync: true }));
    assert.deepEqual(values(), ['a', 'removed', 'b']);
});

test('a program may modify the bytes that it receives', async context => {
    const { mesh, client, seen } = await start(context), bytes = new Uint8Array(5000).fill(7);
    const spoil = () => {
        const { value } = seen.pop(), isExact = value.every(byte => byte === 7);
        value.fill(0);
        return isExact && value.length;
    };
    mesh.say(update(1, bytes, { type: BINARY }));
    assert.equal(spoil(), 5000);
    mesh.say(patch(2, adding(5000, '\x07'), { type: BINARY }));
    assert.equal(spoil(), 5001);
    for (const n of [3, 4]) {
        mesh.say(update(n, Uint8Array.of(7), { type: BINARY, from: 4998 + n }));
        assert.equal(spoil(), 4999 + n);
    }
    await Promise.all([client.subscribe('doc', (_, each) => void seen.push(each)),
        mesh.done('SUBSCRIBE')]);
    assert.equal(spoil(), 5003);
});

test('above 32 MiB deltas are turned off, and the bases are freed on the answer', async context => {
    const { mesh, seen } = await start(context, {}, '**'), bytes = new Uint8Array(2 ** 20 - 999);
    const set = at => mesh.say(update(1, bytes, { path: `p/${at}`, type: BINARY }));
    const change = (at, n) => mesh.say(patch(n, delta(bytes.length, bytes.length,
        copy(0, bytes.length)), { path: `p/${at}`, type: BINARY }));
    mesh.say(update(1, 'a', { grows: true }));
    for (let at = 0; at < 32; at++) set(at);
    assert.deepEqual(await mesh.all('DELTAS_OFF'), []);
    for (let at = 32; at < 35; at++) set(at);
    const [off, ...more] = await mesh.all('DELTAS_OFF');
    change(0, 2);
    assert.deepEqual([more, seen.length, await mesh.all('FETCH')], [[], 37, []]);
    mesh.say({ kind: 'DONE', correlation: off.correlation }, update(2, 'b', { from: 1 }));
    assert.equal(seen.at(-1).value, 'ab');
    change(0, 3); // a node would not send these: they show that the bases are gone
    change(34, 2);
    assert.equal((await mesh.all('FETCH')).length, 2);
});

test('deltas: false is said in HELLO', async context => {
    for (const deltas of [undefined, false]) {
        const { mesh } = await start(context, { deltas });
        assert.equal((await mesh.heard('HELLO')).fields.takes_deltas, deltas === false ? undefined
            : true);
    }
});

test('random deltas give the exact value, and damaged ones a bounded value or none', () => {
    let state = 1, accepted = 0;
    const below = limit => (state = state * 48271 % 2147483647) % limit;
    const random = length => Uint8Array.from({ length }, () => below(256));
    for (let round = 0; round < 3000; round++) {
        const base = random(1 + below(200)), parts = [], value = [];
        for (let count = below(6); count > 0; count--) {
            const from = below(base.length), isCopy = below(2) === 0;
            const bytes = isCopy ? base.subarray(from, from + 1 + below(200))
                : random(1 + below(9));
            parts.push(isCopy ? copy(from, bytes.length) : insert(bytes));
            value.push(...bytes);
        }
        const good = delta(base.length, value.length, ...parts);
        assert.deepEqual(applyDelta(base, good), Uint8Array.from(value));
        assert.equal(applyDelta(base, good.subarray(0, below(good.length))), undefined);
        good[below(good.length)] = below(256);
        for (const damaged of [good, Uint8Array.from([...integer(base.length), ...random(9)])]) {
            const result = applyDelta(base, damaged);
            assert.ok(!result || result.length <= 6 * 200);
            if (result) accepted++;
        }
    }
    assert.ok(accepted > 100 && accepted < 3000, `${accepted} damaged deltas are well-formed`);
});
