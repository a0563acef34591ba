// messages.mjs - messages of the JavaScript client: publishing, rules, histories, and that each one
// is told once and in order after a time away. Against a node that the test plays.
import assert from 'node:assert/strict';
import test from 'node:test';
import { readGroups, writeGroups } from '../../web/client/codec.js';
import { FakeMesh, SESSION, text, turn } from './_fake_node.mjs';

const ALL = 2 ** 32 - 1, KEPT = { is_snapshot: true };
const AT = { term: 5, instance: 9 };
/** The n-th message of a path. */
const message = (n, more = {}) => ({
    kind: 'UPDATE', fields: { path: 'chat/7', type: 2, ...AT, n, number: n, ...more },
    body: text(`m${n}`),
});
const missed = (count, n, more = {}) =>
    ({ kind: 'MISSED', fields: { path: 'chat/7', count, ...AT, n, number: n, ...more } });

/** Subscribes, and returns what is told: m1, -3 for three that are missing, ? for a resync. */
async function read(mesh, client, options, selector = 'chat/**') {
    const told = [], subscribing = client.subscribe(selector, (value, update) => {
        const { gone, missed: lost, isResync } = update;
        told.push(gone ?? (lost ? `-${lost}` : value + (isResync ? '?' : '')));
    }, options);
    const { fields } = await mesh.done('SUBSCRIBE');
    return { told, fields, stop: await subscribing };
}

/** The session goes on at another node. Returns what the client says there. */
async function move(mesh, ...before) {
    mesh.welcome = { ...mesh.welcome, epoch: (mesh.welcome.epoch ?? 0) + 1, node: 'b' };
    mesh.cut();
    const { correlation, fields, body } = await mesh.heard('SUBSCRIBE');
    mesh.say(...before, { kind: 'DONE', correlation });
    return { fields, places: readGroups(body, 'topic_place') };
}

test('publish, rules and histories say what they want', async () => {
    const mesh = new FakeMesh(), client = await mesh.connect();
    const version = { term: 5, instance: 9, n: 3 }, publishing = client.publish('chat/7', 'hi');
    const set = await mesh.heard('SET');
    assert.deepEqual([set.fields, set.body], [{ path: 'chat/7', type: 2, mode: 4 }, text('hi')]);
    const { correlation } = set;
    mesh.say({ kind: 'TOPIC', correlation, fields: { code: 0, ...version, number: 3 } });
    assert.deepEqual(await publishing, version);

    const said = async call => {
        const { fields } = await mesh.done('KEEP');
        await call;
        return fields;
    };
    assert.deepEqual(await said(client.keep('chat/**', { last: 9, age: '1d', authors: true })),
        { selector: 'chat/**', last: 9, age_ms: 86400000, authors: true });
    assert.deepEqual(await said(client.keep('chat/**', { last: 0 })), { selector: 'chat/**' });
    assert.deepEqual(await said(client.unkeep('chat/**')),
        { selector: 'chat/**', is_removed: true });
    for (const [rule, why] of [[{}, /specify `last`/], [{ age: 0 }, /age is 0/],
        [{ age: 'soon' }, /not "soon"/], [{ last: -1 }, /last can't be -1/]])
        await assert.rejects(client.keep('a', rule), { code: 'INVALID_ARGUMENT', message: why });

    const asking = client.rules(), fetch = await mesh.heard('FETCH');
    assert.deepEqual(fetch.fields, { selector: '**', limit: 10000, rules: true });
    mesh.say({
        kind: 'TOPICS', correlation: fetch.correlation, fields: { code: 0, total: 2 },
        body: writeGroups([{ path: 'a', type: 0, ...version, last: 9 },
            { path: 'b/**', type: 0, ...version, age_ms: 5000, authors: true }], 'topic_row'),
    });
    assert.deepEqual(await asking, [{ selector: 'a', last: 9, age: undefined, authors: false },
        { selector: 'b/**', last: 0, age: 5000, authors: true }]);
    client.close();
});

test('a history is read page by page, backwards', async () => {
    const mesh = new FakeMesh(), client = await mesh.connect(), before = { ...AT, n: 8 };
    const reading = client.history('chat/7', { before, limit: 5 });
    const rows = [[6, 7], [4, 5], [3]], asked = [];
    for (const [at, page] of rows.entries()) {
        const { fields, correlation } = await mesh.heard('FETCH');
        asked.push([fields.n, fields.limit]);
        mesh.say({
            kind: 'TOPICS', correlation, fields: { code: 0, total: 7 - 2 * at },
            body: writeGroups(page.map(n => ({
                path: 'chat/7', type: 2, ...AT, n, value: text(`m${n}`), number: n,
                at_ms: 1795374867123, principal: 'ann', session: SESSION,
            })), 'topic_row'),
        });
    }
    const updates = await reading;
    assert.deepEqual(asked, [[8, 5], [6, 3], [4, 1]]);
    assert.deepEqual(updates.map(({ value }) => value), ['m3', 'm4', 'm5', 'm6', 'm7']);
    assert.deepEqual(updates[0], {
        value: 'm3', path: 'chat/7', type: 'string', version: { ...AT, n: 3 }, isSnapshot: true,
        isResync: false, number: 3, time: 1795374867123, principal: 'ann', session: SESSION,
    });
    client.close();
});

test('after a time away each message comes once and in order', async () => {
    const mesh = new FakeMesh(), client = await mesh.connect();
    const { told, fields } = await read(mesh, client, { last: 2 });
    assert.deepEqual(fields, { selector: 'chat/**', last: 3 });
    mesh.say(message(1, KEPT), message(2, KEPT), message(3));
    mesh.say(missed(0, 7, { path: 'chat/8' })); // so far is that path
    const again = await move(mesh, message(9)); // too early: it comes again behind DONE
    assert.deepEqual(again.fields,
        { selector: 'chat/**', wants_end: true, last: ALL, restores: true });
    assert.deepEqual(again.places.map(({ path, n, number }) => [path, n, number]),
        [['chat/8', 7, 7], ['chat/7', 3, 3]]);
    mesh.say(message(3, KEPT), missed(4, 7), message(8, KEPT), message(9, KEPT), message(10));
    mesh.say({ kind: 'SNAPSHOTS_SENT' });
    assert.deepEqual(told, ['m1', 'm2', 'm3', '-4', 'm8', 'm9', 'm10']);
    client.close();
});

test('the answer and the first message may share a frame', async () => {
    const mesh = new FakeMesh(), client = await mesh.connect(), told = [];
    client.subscribe('chat/7', value => told.push(value), { last: 1 });
    const { correlation } = await mesh.heard('SUBSCRIBE');
    mesh.say(message(1), { kind: 'DONE', correlation }, message(1, KEPT), message(2));
    assert.deepEqual(told, ['m1', 'm2']);
    client.close();
});

test('each subscription has its own place', async () => {
    const mesh = new FakeMesh(), client = await mesh.connect();
    const first = await read(mesh, client, { last: 0 }), plain = await read(mesh, client);
    mesh.say(message(4), message(5));
    const second = await read(mesh, client, { last: 2 });
    assert.deepEqual([first.fields.last, plain.fields.last, second.fields.last], [1, undefined, 3]);
    mesh.say(message(4, KEPT));
    assert.equal((await move(mesh)).places[0].n, 4, 'the oldest of both');
    mesh.say(message(5, KEPT), message(6, KEPT), message(7));
    assert.deepEqual(first.told, ['m4', 'm5', 'm6', 'm7']);
    assert.deepEqual(second.told, ['m4', 'm5', 'm6', 'm7']);
    assert.deepEqual(plain.told, ['m4', 'm5', 'm7?'], 'one without `last` sees a resync');
    client.close();
});

test('a node with another history sets the place', async () => {
    const mesh = new FakeMesh(), client = await mesh.connect();
    const { told } = await read(mesh, client, { last: 0 });
    mesh.say(message(50), missed(1, 20), missed(1, 50)); // the first is for another subscription
    mesh.welcome = { ...mesh.welcome, session: SESSION.replaceAll('1', '3') }; // all nodes are new
    await move(mesh);
    mesh.say(missed(1, 2, { term: 1 }), message(3, { ...KEPT, term: 1 }), message(4, { term: 1 }));
    await move(mesh);
    mesh.say({ kind: 'MISSED', fields: { path: 'chat/7', count: 1, is_unknown: true } });
    assert.deepEqual((await move(mesh)).places, [], 'that node knows no message');
    assert.deepEqual(told, ['m50', '-1', '-1', 'm3', 'm4', '-1']);
    client.close();
});

test('a loss that only versions show, as after a split, is told', async () => {
    const mesh = new FakeMesh(), client = await mesh.connect();
    const { told } = await read(mesh, client, { last: 0 });
    mesh.say(message(50));
    await move(mesh);
    mesh.say(missed(1, 3, { term: 6, number: 50 }), message(4, { ...KEPT, term: 6, number: 51 }));
    assert.deepEqual(told, ['m50', '-1', 'm4']);
    client.close();
});

test('many places fit into one message', async () => {
    const mesh = new FakeMesh(), client = await mesh.connect(), PATHS = 5000, MOST = 256 * 1024;
    await read(mesh, client, { last: 0 });
    const path = i => `chat/${'long'.repeat(20)}/${i}`;
    for (let i = 0; i < PATHS; i++) mesh.say(message(1, { path: path(i) }));
    const { places } = await move(mesh);
    assert.equal(places[0].path, path(PATHS - 1), 'the newest come first');
    const bytes = writeGroups(places, 'topic_place').length;
    assert.ok(bytes <= MOST && bytes > MOST - 200, `${bytes} bytes`);
    client.close();
});

test('removed messages are told, and a value may follow', async () => {
    const mesh = new FakeMesh(), client = await mesh.connect();
    const { told } = await read(mesh, client, { last: 0 }), plain = await read(mesh, client);
    const removed = { path: 'chat/7', reason: 4, ...AT, n: 2 };
    mesh.say(message(1), { kind: 'UNSUBSCRIBED', fields: removed });
    mesh.say(message(3, { number: 0 }));
    const { places } = await move(mesh);
    mesh.say(message(3, { number: 0, ...KEPT }), { kind: 'SNAPSHOTS_SENT' });
    assert.deepEqual(places, []);
    assert.deepEqual([told, plain.told], [['m1', 'removed', 'm3'], ['m1', 'removed', 'm3']]);
    client.close();
});

test('a session that moves while its node drains gets each message once', async () => {
    for (const isKept of [true, false]) {
        const mesh = new FakeMesh(), urls = ['ws://127.0.0.1:1/weft', 'ws://127.0.0.1:2/weft'];
        const client = await mesh.connect({ inOrder: true }, urls);
        const { told } = await read(mesh, client, { last: 0 }, 'chat/7');
        const plain = await read(mesh, client), former = mesh.socket;
        mesh.say(message(1));
        mesh.welcome = { ...mesh.welcome, epoch: 1, node: 'b' };
        mesh.say({ kind: 'MOVE' });
        const first = await mesh.heard('SUBSCRIBE'), second = await mesh.heard('SUBSCRIBE');
        mesh.sayTo(former, message(2));
        mesh.say({ kind: 'DONE', correlation: first.correlation },
            ...isKept ? [message(2, KEPT), message(3, KEPT)] : [missed(2, 3)]);
        mesh.say({ kind: 'DONE', correlation: second.correlation }, message(4));
        mesh.say({ kind: 'SNAPSHOTS_SENT' });
        mesh.sayTo(former, message(3), message(4), message(5));
        await turn();
        mesh.say(message(5), message(6)); // the new node is a little behind
        mesh.sayTo(former, message(6), { kind: 'GOODBYE', fields: { reason: 10 } });
        const all = ['m1', 'm2', 'm3', 'm4', 'm5', 'm6'];
        assert.deepEqual([told, plain.told], [all, all], `kept: ${isKept}`);
        client.close();
    }
});

test('messages that are still on the former connection precede those of the new one', async () => {
    const mesh = new FakeMesh(), urls = ['ws://127.0.0.1:1/weft', 'ws://127.0.0.1:2/weft'];
    const client = await mesh.connect({ inOrder: true }, urls);
    const { told } = await read(mesh, client), former = mesh.socket;
    mesh.say(message(1));
    mesh.welcome = { ...mesh.welcome, epoch: 1, node: 'b' };
    mesh.say({ kind: 'MOVE' });
    await mesh.done('SUBSCRIBE');
    mesh.say({ kind: 'SNAPSHOTS_SENT' });
    mesh.sayTo(former, message(2));
    mesh.say(message(4));
    mesh.sayTo(former, message(3), message(4));
    mesh.say(message(5));
    mesh.sayTo(former, message(5), { kind: 'GOODBYE', fields: { reason: 10 } });
    assert.deepEqual(told, ['m1', 'm2', 'm3', 'm4', 'm5']);
    client.close();
});

test('what a node that drains did not tell in the end is missed', async () => {
    const mesh = new FakeMesh(), urls = ['ws://127.0.0.1:1/weft', 'ws://127.0.0.1:2/weft'];
    const client = await mesh.connect({ inOrder: true }, urls);
    const { told } = await read(mesh, client, { last: 0 }), former = mesh.socket;
    mesh.say(message(1));
    mesh.welcome = { ...mesh.welcome, epoch: 1, node: 'b' };
    mesh.say({ kind: 'MOVE' });
    const { correlation } = await mesh.heard('SUBSCRIBE');
    mesh.say({ kind: 'DONE', correlation }, missed(4, 5), message(6), { kind: 'SNAPSHOTS_SENT' });
    mesh.sayTo(former, message(2), message(3), { kind: 'GOODBYE', fields: { reason: 10 } });
    await turn();
    assert.deepEqual(told, ['m1', 'm2', 'm3', '-2', 'm6']);
    client.close();
});

test('no message comes twice after access is revoked and restored', async t => {
    const revoked = { kind: 'UNSUBSCRIBED', fields: { path: 'chat/7', reason: 2 } };
    const kept = (...numbers) => numbers.map(n => message(n, KEPT));
    for (const [replay, expected] of [
        [[...kept(2, 3, 4), message(5)], ['m4', 'm5']],
        [[missed(1, 1), ...kept(2, 3, 4)], ['m4']], // the node counts from the first message
        [[missed(5, 5), ...kept(6)], ['-2', 'm6']],
        [kept(6, 7), ['-2', 'm6', 'm7']],
        [[missed(0, 5), message(6)], ['-2', 'm6']], // none is kept
        [[message(1, { term: 1 })], ['m1']], // the mesh has restarted
    ])
        for (const hasMoved of [false, true]) {
            const mesh = new FakeMesh(), client = await mesh.connect();
            t.after(() => client.close());
            const { told } = await read(mesh, client, { last: 0 });
            mesh.say(message(2), message(3), revoked);
            if (hasMoved) assert.equal((await move(mesh)).places[0].n, 3);
            mesh.say(...replay);
            assert.deepEqual(told, ['m2', 'm3', 'authorization', ...expected]);
            await client.close();
        }
});

test('a loop gets all updates, and ends the subscription when it is left', async () => {
    const mesh = new FakeMesh(), client = await mesh.connect(), seen = [];
    const reading = (async () => {
        for await (const { missed: lost, value } of client.subscribe('/chat/7', { last: 1 })) {
            seen.push(lost ? `${lost} lost` : value);
            if (value === 'm5') break;
        }
    })();
    await mesh.done('SUBSCRIBE');
    mesh.say(message(1, KEPT), missed(2, 3), message(4), message(5), message(6));
    await mesh.done('UNSUBSCRIBE');
    await reading;
    assert.deepEqual(seen, ['m1', '2 lost', 'm4', 'm5']);
    client.close();
});

test('a loop ends with its subscription, its signal or the session', async () => {
    const mesh = new FakeMesh(), client = await mesh.connect(), abort = new AbortController();
    /** Begins a loop, and returns what it ends with. */
    const begin = async (options = {}) => {
        const end = client.subscribe('chat/7', options).next().catch(error => error);
        await mesh.done('SUBSCRIBE');
        await turn();
        return { end };
    };
    const aborted = await begin({ signal: abort.signal });
    abort.abort();
    assert.equal((await aborted.end).name, 'AbortError');
    const stopped = await begin();
    mesh.say({ kind: 'UNSUBSCRIBED', fields: { selector: 'chat/7', reason: 1 } });
    assert.deepEqual(await stopped.end, { value: undefined, done: true });
    const closed = await begin();
    mesh.say({ kind: 'GOODBYE', fields: { reason: 2, text: 'go home' } });
    assert.equal((await closed.end).message, 'go home');
    for (const then of [undefined, null, 'print'])
        await assert.rejects(client.subscribe('a', then), /must be a function/);
    for (const last of [-1, 1.5, 10001])
        await assert.rejects(client.subscribe('a', () => {}, { last }), /can be 0 to 10000/);
});

test('late messages are delivered or counted, once, and move no place', async () => {
    const mesh = new FakeMesh(), client = await mesh.connect(), updates = [];
    const subscribing = client.subscribe('chat/**', (_, update) => updates.push(update),
        { last: 0, late: true });
    assert.equal((await mesh.done('SUBSCRIBE')).fields.late, true);
    await subscribing;
    const counting = await read(mesh, client, { last: 0 }), live = await read(mesh, client, {});
    assert.equal(counting.fields.late, undefined);
    const late = message(1, { term: 4, is_late: true });
    mesh.say(message(2), late, late, message(3), missed(1, 4, { is_unknown: true }));
    assert.deepEqual(updates.map(({ value, isLate, isUnknown }) => [value, isLate, isUnknown]), [
        ['m2', undefined, undefined], ['m1', true, undefined], ['m3', undefined, undefined],
        [undefined, undefined, true]]);
    assert.deepEqual([counting.told, live.told], [['m2', '-1', 'm3', '-1'], ['m2', 'm3']]);
    mesh.say(message(2, { term: 4, is_late: true }));
    const { fields, places } = await move(mesh);
    assert.deepEqual([fields.late, places.map(({ term, n }) => [term, n])], [true, [[5, 4]]]);
    await client.close();
});

/** The n-th message amends an earlier one. An erasure has no body, whatever its type. */
function amendment(n, target, isErased, more = {}) {
    const amends = { amends_term: AT.term, amends_instance: AT.instance, amends_n: target };
    return isErased
        ? { ...message(n, { ...amends, is_erased: true, type: 3, ...more }), body: text('') }
        : message(n, { ...amends, ...more });
}

test('erase, replace and ttl are sent, also again with `retry`', async context => {
    const mesh = new FakeMesh(), client = await mesh.connect({ retry: true });
    context.after(() => client.close());
    const version = { ...AT, n: 3 }, amends = { mode: 4, ...version, amends: true };
    for (const [call, wanted, body] of [
        [() => client.erase('a', version), { ...amends, is_erased: true }, ''],
        [() => client.replace('a', '5-9-3', 'new'), amends, 'new'],
        [() => client.set('a', 'x', { ttl: '2s' }), { ttl_ms: 2000 }, 'x'],
        [() => client.append('a', 'x', { ttl: 0.1 }), { mode: 3, ttl_ms: 1 }, 'x'],
        [() => client.set('a', 'x', { ttl: Infinity }), {}, 'x']]) {
        const calling = call(), first = await mesh.heard('SET');
        const { producer, seq, settled } = first.fields;
        mesh.welcome = { ...mesh.welcome, epoch: seq };
        mesh.cut();
        const { fields, correlation, body: sent } = await mesh.heard('SET');
        assert.deepEqual([fields, sent], [{ path: 'a', type: 2, ...wanted, producer, seq, settled,
            age_ms: fields.age_ms }, text(body)]);
        mesh.say({ kind: 'TOPIC', correlation, fields: { code: 0, ...AT, n: 4 } });
        assert.deepEqual(await calling, { ...AT, n: 4 });
    }
    for (const [call, why] of [[() => client.erase('a'), /version: expected/],
        [() => client.erase('a', 3), /version: expected/],
        [() => client.erase('a', version, { dryRun: true }), /no option "dryRun"/],
        [() => client.replace('a', version), /takes a path, a version and a value/],
        ...[-1, NaN, 'soon', true, 2 ** 64].map(ttl =>
            [() => client.set('a', 1, { ttl }), /^ttl /])])
        await assert.rejects(call, { code: 'INVALID_ARGUMENT', message: why });
});

test('only subscriptions with `amendments` get them, but all cursors advance', async context => {
    const mesh = new FakeMesh(), client = await mesh.connect(), updates = [];
    context.after(() => client.close());
    const plain = await read(mesh, client), gapless = await read(mesh, client, { last: 0 });
    const subscribing = client.subscribe('chat/**', (_, update) => updates.push(update),
        { last: 0, amendments: true });
    assert.equal((await mesh.done('SUBSCRIBE')).fields.amendments, true);
    await subscribing;
    mesh.say(message(1), amendment(2, 1, false), message(3), amendment(4, 3, true),
        amendment(1, 1, true, { term: 4, is_late: true }));
    assert.deepEqual([plain.told, gapless.told], [['m1', 'm3'], ['m1', 'm3']]);
    assert.deepEqual(updates.map(({ value, amends, isErased, missed: lost }) =>
        lost ?? [value, amends?.toJSON(), isErased]), [
        ['m1', undefined, undefined], ['m2', '5-0000000000000009-1', false],
        ['m3', undefined, undefined], [undefined, '5-0000000000000009-3', true], 1]);

    const { fields, places } = await move(mesh);
    assert.deepEqual([fields.amendments, places.map(({ n }) => n)], [true, [4]]);
    mesh.say(amendment(6, 1, true), message(7), message(8));
    assert.deepEqual(plain.told.slice(2), ['m7?', 'm8'], 'a hidden amendment hides no gap');
});
