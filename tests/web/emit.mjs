// emit.mjs - emitted messages and named sessions in the JavaScript client, against a node that the
// test plays.
import assert from 'node:assert/strict';
import test from 'node:test';
import { readGroups, writeGroups } from '../../web/client/codec.js';
import { ERRORS } from '../../web/client/wire.js';
import { FakeMesh, sleep, text, until } from './_fake_node.mjs';

const CODES = Object.fromEntries(Object.entries(ERRORS).map(([code, name]) => [name, +code]));
const DURABLE = { name: 'w', expiry: '1h' };
const JOBS_TAG = 2647275362367719; // of the group w on jobs/**; the same in every client

async function start(context, options = {}, welcome = {}) {
    const mesh = new FakeMesh(), seen = [];
    Object.assign(mesh.welcome, { expiry_s: options.expiry && 3600 }, welcome);
    const client = await mesh.connect({ inOrder: true, ...options }, ['ws://a/', 'ws://b/']);
    context.after(() => client.close());
    const subscribe = async (selector, more, then = (_, update) => void seen.push(update)) => {
        const [stop, { fields }] = await Promise.all([
            client.subscribe(selector, then, { emitted: true, ...more }), mesh.done('SUBSCRIBE')]);
        return { stop, ...fields };
    };
    /** Loses the connection, and waits for the next one. */
    const reconnect = async more => {
        Object.assign(mesh.welcome, more);
        mesh.cut();
        await until(() => client.state === 'open', 'the next connection');
    };
    /** Returns the ACKs since the last call, as '1', '1-3' and, for the first stage, 'r1'. */
    const acks = async () => (await mesh.all('ACK')).filter(({ fields }) => fields.position)
        .map(({ fields: { position, more, is_received: isReceived } }) =>
            `${isReceived ? 'r' : ''}${position}${more ? `-${position + more}` : ''}`);
    const values = () => seen.splice(0).map(({ value }) => value);
    return { mesh, client, seen, subscribe, reconnect, acks, values };
}

const deliver = (value, fields) => ({ kind: 'DELIVER', body: text(value),
    fields: { path: 'jobs/1', type: 2, origin: 9, ...fields } });
const job = (position, more) =>
    deliver(`j${position}`, { position, seq: position, delivery: 1, ...more });
const stub = position => ({ kind: 'DELIVER', fields: { position, is_stub: true } });
const listed = (...rows) => ({ kind: 'SUBSCRIPTIONS',
    body: writeGroups(rows.map(row => ({ emitted: true, ...row })), 'subscription') });
const emitted = ({ correlation }, dropped) =>
    ({ kind: 'EMITTED', correlation, fields: { dropped } });
const refused = ({ correlation }, name) =>
    ({ kind: 'ERROR', correlation, fields: { code: CODES[name] } });

/** Returns what the client writes to the console. */
function watchConsole(context) {
    const lines = [], { warn, error } = console;
    console.warn = console.error = (...words) => lines.push(words.join(' '));
    context.after(() => Object.assign(console, { warn, error }));
    return lines;
}

test('the principal comes from the node', async context => {
    for (const [welcome, first, second] of [[{ principal: 'ada' }, 'ada', 'eve'], [{}, '', '']]) {
        const { mesh, client } = await start(context, { principal: 'x' }, welcome);
        assert.equal(client.principal, first);
        const login = client.login('y', 'token');
        const { correlation } = await mesh.heard('REAUTHENTICATE');
        mesh.say({ kind: 'DONE', correlation, body: text(welcome.principal ? 'eve' : '') });
        await login;
        assert.equal(client.principal, second);
    }
});

test('emit sends its options, and only level 0 without retain is unanswered', async context => {
    const { mesh, client } = await start(context);
    assert.deepEqual(await client.emit('/a/b/', 'x', { headers: { k: 'v' } }), { dropped: 0 });
    const calls = [
        client.emit('a', 1, { delivery: 1, ttl: '2s', headers: [['k', '1'], ['k', '']] }),
        client.emit('a', undefined, { retain: true }), client.emit('a', 2, { delivery: 2 })];
    const [plain, ...sent] = await mesh.all('EMIT');
    assert.deepEqual([plain.flags, plain.fields.path], [0, 'a/b']);
    assert.deepEqual(readGroups(sent[0].fields.headers, 'emit_header'),
        [{ name: 'k', value: text('1') }, { name: 'k' }]);
    assert.equal(sent[0].fields.ttl_ms, 2000);
    assert.deepEqual([sent[1].fields.clears, sent[1].body.length], [true, 0]);
    assert.deepEqual(await mesh.all('ACK'), []);
    mesh.say(...sent.map((message, at) => emitted(message, at)));
    assert.deepEqual((await Promise.all(calls)).map(({ dropped }) => dropped), [0, 1, 2]);
    assert.deepEqual((await mesh.done('ACK')).fields, { key: sent[2].fields.key });
    const lines = watchConsole(context);
    mesh.say(refused({}, 'ACCESS_DENIED'));
    assert.match(lines[0], /not delivered: ACCESS_DENIED/);
});

test('wrong input is rejected, and nothing is sent', async context => {
    const { mesh, client } = await start(context), big = { k: 'x'.repeat(4000) };
    for (const path of ['', 'a//b', 'a/+', 'a/**', 'a*'])
        await assert.rejects(client.emit(path, 1), { code: 'INVALID_PATH' });
    for (const options of [{ qos: 1 }, { delivery: 3 }, { delivery: '1' }, { ttl: 10 },
        { ttl: '9999d' }, { headers: 'k' }, { headers: { k: 1 } }, { headers: ['kv'] },
        { headers: { k: 'a\0' } }])
        await assert.rejects(client.emit('a', 1, options), { code: 'INVALID_ARGUMENT' });
    for (const [value, options] of [[1, { retain: true, headers: big }], ['x'.repeat(2 ** 20), {}],
        [1, { headers: { k: 'x'.repeat(40000) } }]])
        await assert.rejects(client.emit('a', value, options), { code: 'LIMIT_REACHED' });
    for (const options of [{ group: 'g' }, { delivery: 1 }, { emitted: true, last: 1 },
        { emitted: true, replay: 'ifNew' }, { emitted: true, group: 7 }])
        await assert.rejects(client.subscribe('a', () => {}, options),
            { code: 'INVALID_ARGUMENT' });
    for (const options of [{ expiry: 1 }, { name: '' }, { name: 'n', expiry: 'long' },
        { name: 'n'.repeat(257) }, { name: 'n', will: { path: 'a', qos: 1 } },
        { name: 'n', will: { path: 'a', value: 'x'.repeat(40000) } }])
        await assert.rejects(mesh.connect(options), { code: 'INVALID_ARGUMENT' });
    assert.deepEqual([await mesh.all('EMIT'), await mesh.all('SUBSCRIBE')], [[], []]);
});

test('a loop at level 0 waits for the node, and unsent messages fail over', async context => {
    const { mesh, client, reconnect } = await start(context);
    let count = 0;
    const loop = (async () => {
        for (; count < 1250; count++) await client.emit('a', count);
    })();
    const [first] = await mesh.all('ACK');
    assert.ok(count > 1000 && count < 1024, `${count} were queued`);
    mesh.say({ kind: 'DONE', correlation: first.correlation });
    await loop;
    await mesh.all('EMIT');
    const opened = reconnect({ epoch: 1 }), calls = [client.emit('a', 'one'),
        client.emit('a', 'two', { delivery: 1 }), client.emit('a', 'three')];
    await opened;
    const sent = await mesh.all('EMIT');
    assert.deepEqual(sent.map(({ body }) => body), ['one', 'two', 'three'].map(text));
    mesh.say(emitted(sent[1]));
    await Promise.all(calls);
});

test('retry resends in order, and level 2 only where its key is known', async context => {
    for (const isDurable of [false, true]) {
        const { mesh, client, reconnect } = await start(context,
            { retry: true, ...isDurable && DURABLE });
        const calls = Promise.allSettled([client.emit('a', 1, { delivery: 2 }),
            client.emit('b', 2, { delivery: 1 })]);
        const first = await mesh.all('EMIT');
        mesh.say(refused(first[0], 'OUTCOME_UNKNOWN'), refused(first[1], 'CLUSTER_ROUTING'));
        await sleep(5);
        assert.deepEqual((await mesh.all('EMIT')).map(({ fields }) => fields),
            first.map(({ fields }) => fields));
        assert.deepEqual(first.map(({ fields }) => [fields.seq, fields.after]),
            [[1, undefined], [2, 1]]);
        if (!isDurable) delete first[1].fields.after; // its predecessor fails
        await reconnect({ epoch: 1, is_resumed: isDurable });
        const third = await mesh.all('EMIT');
        assert.deepEqual(third.map(({ fields }) => fields),
            first.slice(isDurable ? 0 : 1).map(({ fields }) => fields));
        mesh.say(...third.map(message => emitted(message)));
        const [two, one] = await calls;
        assert.deepEqual([two.reason?.code, one.status],
            [isDurable ? undefined : 'OUTCOME_UNKNOWN', 'fulfilled']);
    }
});

test('deliveries go by selector, tag and the $ rule', async context => {
    const { mesh, client, seen, subscribe, values } = await start(context);
    const grouped = [], pushed = [];
    client.on('pushed', update => pushed.push(update));
    const all = await subscribe('**', { skipOwn: true, replay: 'if_new' });
    const group = await subscribe('jobs/**', { group: 'w', delivery: 2 },
        each => grouped.push(each));
    assert.deepEqual([all.skip_own, all.replay, group.delivery, group.tag], [true, 1, 2, JOBS_TAG]);
    const headers = writeGroups([{ name: 'k', value: 'ü' }, { name: ':correlation', value: '\0' }],
        'emit_header');
    const update = (n, more) => ({ kind: 'UPDATE', body: text(`v${n}`),
        fields: { path: 'jobs/1', type: 2, term: 1, instance: 1, n, ...more } });
    mesh.say(deliver('live', { headers }), deliver('mine', { is_group: true, tag: group.tag }),
        deliver('system', { path: '$SYS/x' }), deliver('old', { is_replay: true, tag: all.tag }),
        update(1, { is_snapshot: true }), update(2, { is_emitted: true }), update(3), update(3),
        deliver('', { is_retained: true, clears: true }),
        { kind: 'MISSED', fields: { path: 'other', count: 4 } });
    assert.deepEqual(seen[0].headers, [['k', 'ü'], [':correlation', Uint8Array.of(0)]]);
    assert.deepEqual([seen[1].isSnapshot, seen[2].isEmitted, seen[3].gone, seen[4].missed],
        [true, undefined, 'removed', 4]);
    assert.deepEqual([values(), grouped, pushed],
        [['live', 'old', 'v3', undefined, undefined], ['mine'], []]);
});

test('a delivery is acknowledged when all of its callbacks have finished', async context => {
    const { mesh, subscribe, acks } = await start(context), finish = [];
    await subscribe('jobs/+', { delivery: 1 });
    mesh.say(job(1), job(2), job(3));
    assert.deepEqual(await acks(), ['1-3']);
    await subscribe('jobs/1', {}, () => new Promise(resolve => finish.push(resolve)));
    mesh.say(job(4), job(5), job(4, { is_redelivery: true }));
    assert.deepEqual([await acks(), finish.length], [[], 2]);
    finish.reverse().forEach(resolve => resolve());
    assert.deepEqual(await acks(), ['5', '4']);
});

test('a callback that fails gets the message again, and later ones continue', async context => {
    const { mesh, subscribe, acks } = await start(context);
    const lines = watchConsole(context), calls = [];
    await subscribe('jobs/1', { delivery: 1 }, (value, { isRedelivery }) => {
        if (calls.push([value, isRedelivery]) === 1) throw new Error('thrown');
        return calls.length === 3 ? Promise.reject(new Error('rejected')) : undefined;
    });
    mesh.say(job(1), job(2));
    await sleep(2900);
    assert.deepEqual(await acks(), ['2']);
    await sleep(200);
    assert.deepEqual(await acks(), ['1']);
    assert.deepEqual(calls, [['j1', false], ['j2', false], ['j1', true], ['j1', true]]);
    assert.match(lines.join(), /not acknowledged.*thrown.*rejected/);
});

test('level 2 is processed once across a failover of a durable session', async context => {
    const { mesh, client, subscribe, reconnect, acks, values } = await start(context,
        { ...DURABLE, fresh: true });
    await subscribe('jobs/1', { delivery: 2 });
    mesh.say(job(1, { delivery: 2 }), job(2, { delivery: 2 }));
    assert.deepEqual([await acks(), client.resumed], [['r1-2'], false]);
    await reconnect({ is_resumed: true });
    await mesh.done('SUBSCRIBE');
    mesh.say(stub(1), job(2, { delivery: 2, is_redelivery: true }));
    mesh.say(stub(2), stub(7));
    assert.deepEqual([await acks(), values()], [['1', 'r2', '2', '7'], ['j1', 'j2']]);
    assert.deepEqual((await mesh.all('HELLO')).map(({ fields }) =>
        [fields.name, fields.is_fresh, fields.expiry_s, fields.token]),
    [['w', true, 3600, undefined], ['w', undefined, 3600, undefined]]);
    assert.equal(client.resumed, true);
});

test('a position of a lost inbox is not acknowledged at the next node', async context => {
    const { mesh, subscribe, reconnect, acks } = await start(context), finish = [];
    await subscribe('jobs/1', { delivery: 1 },
        (_, { missed }) => missed || new Promise(end => finish.push(end)));
    mesh.say(job(1));
    await reconnect({ epoch: 1 });
    assert.equal((await mesh.done('SUBSCRIBE')).fields.replay, undefined);
    mesh.say(job(1));
    finish[0]();
    assert.deepEqual(await acks(), []);
    finish[1]();
    assert.deepEqual(await acks(), ['1']);
});

test('during a drain each message arrives once and in order', async context => {
    const { mesh, subscribe, values } = await start(context);
    await subscribe('jobs/1', { delivery: 1 });
    const former = mesh.socket, live = seq => deliver(`m${seq}`, { seq });
    Object.assign(mesh.welcome, { epoch: 1, node: 'b' });
    mesh.say({ kind: 'MOVE' }, live(1), live(2));
    await mesh.done('SUBSCRIBE');
    mesh.say(live(2), live(4), job(1, { seq: 5 }), live(6));
    mesh.sayTo(former, live(3), live(4), job(8, { seq: 5 }), live(7));
    await sleep(1);
    mesh.sayTo(former, { kind: 'GOODBYE', fields: { reason: 11, is_drained: true } });
    mesh.say(live(7), live(8));
    assert.deepEqual(values(), ['m1', 'm2', 'm3', 'm4', 'j8', 'm7', 'm6', 'm8']);
    assert.deepEqual((await mesh.all('ACK')).map(({ socket, fields }) =>
        [socket === former, fields.position]), [[true, 8], [false, 1]]);
});

test('a resumption long after a move repeats nothing of the former node', async context => {
    const { mesh, subscribe, values } = await start(context);
    const { tag } = await subscribe('jobs/+'), former = mesh.socket;
    const newer = deliver('new', { seq: 1, is_retained: true });
    Object.assign(mesh.welcome, { epoch: 1, node: 'b' });
    mesh.say({ kind: 'MOVE' });
    await mesh.done('SUBSCRIBE');
    mesh.sayTo(former, newer, { kind: 'GOODBYE', fields: { reason: 11, is_drained: true } });
    Object.assign(mesh.welcome, { recovered: true, received_seq: 1 });
    mesh.isDown = () => true;
    mesh.cut();
    await sleep(20000);
    mesh.isDown = undefined;
    while (mesh.socket.readyState !== 1) await sleep(100);
    mesh.say(deliver('old', { is_replay: true, is_retained: true, tag }), newer,
        deliver('next', { seq: 2 }));
    assert.deepEqual(values(), ['new', 'next']);
});

test("a replay does not follow the former node's newer message", async context => {
    const { mesh, subscribe, values } = await start(context);
    const { tag } = await subscribe('jobs/+'), former = mesh.socket;
    const replay = { is_replay: true, is_retained: true, tag };
    const newer = deliver('new', { seq: 1, is_retained: true });
    Object.assign(mesh.welcome, { epoch: 1, node: 'b' });
    mesh.say({ kind: 'MOVE' });
    await mesh.done('SUBSCRIBE');
    mesh.say(deliver('old', replay), deliver('other', { ...replay, path: 'jobs/2' }), newer);
    mesh.sayTo(former, newer, { kind: 'GOODBYE', fields: { reason: 11, is_drained: true } });
    assert.deepEqual(values(), ['new', 'other']);
});

test('a drain that leaves messages behind is reported after the resubscription', async context => {
    const { mesh, subscribe, seen } = await start(context);
    await subscribe('jobs/+', { delivery: 1 });
    await subscribe('ticks');
    const former = mesh.socket;
    Object.assign(mesh.welcome, { epoch: 1, node: 'b' });
    mesh.say({ kind: 'MOVE' });
    await until(() => mesh.socket !== former, 'the second connection');
    await sleep(1);
    mesh.sayTo(former, { kind: 'GOODBYE', fields: { reason: 11 } });
    assert.deepEqual(seen, []);
    await mesh.done('SUBSCRIBE');
    await mesh.done('SUBSCRIBE');
    await until(() => seen.length === 2, 'the reports');
    assert.deepEqual(seen,
        ['jobs/+', 'ticks'].map(path => ({ path, missed: 1, isUnknown: true, isEmitted: true })));
});

test('MISSED for a selector reaches only that subscription, once', async context => {
    const { mesh, subscribe, seen } = await start(context);
    await subscribe('jobs/+', { delivery: 1 });
    await subscribe('**');
    mesh.say({ kind: 'MISSED', fields: { path: 'jobs/+', count: 1, is_selector: true } });
    assert.deepEqual(seen, [{ path: 'jobs/+', missed: 1, isUnknown: true, isEmitted: true }]);
});

test('retained messages that were cleared during a failover are reported', async context => {
    const { mesh, seen, subscribe, reconnect } = await start(context);
    const retained = (path, more) => deliver('v', { path, is_retained: true, ...more });
    const answer = async (total, path) => {
        const { correlation, fields } = await mesh.heard('FETCH');
        mesh.say({ kind: 'TOPICS', correlation, fields: { code: 0, total },
            body: writeGroups([{ path, type: 2 }], 'topic_row') });
        return fields.after;
    };
    await subscribe('f/+');
    mesh.say(...['a', 'b', 'lost', 'replayed', 'cleared'].map(name => retained(`f/${name}`)),
        retained('f/cleared', { clears: true }), deliver('v', { path: 'f/plain' }));
    await reconnect({ epoch: 1 });
    await mesh.done('SUBSCRIBE');
    mesh.say(retained('f/replayed'));
    await until(() => seen.some(({ missed }) => missed), 'the report of the failover');
    seen.length = 0;
    mesh.say(refused(await mesh.heard('FETCH'), 'LIMIT_REACHED'));
    assert.deepEqual([await answer(2, 'f/a'), await answer(1, 'f/b')], [undefined, 'f/a']);
    await until(() => seen.length > 0, 'the removal');
    assert.deepEqual(seen.map(({ path, gone }) => [path, gone]), [['f/lost', 'removed']]);

    await reconnect({ epoch: 2 });
    await mesh.done('SUBSCRIBE');
    mesh.say(...['a', 'b', 'replayed'].map(name => retained(`f/${name}`)));
    await sleep(2000);
    assert.deepEqual(await mesh.all('FETCH'), [], 'a complete replay leaves nothing to ask');
});

test('a full window of unfinished deliveries leaves credit for requests', async context => {
    const { mesh, subscribe } = await start(context);
    const { window = 1024 } = (await mesh.heard('HELLO')).fields;
    await subscribe('jobs/+', { delivery: 1 }, () => new Promise(() => {}));
    mesh.say(...Array.from({ length: window }, (_, at) => job(at + 1)));
    mesh.say(...Array.from({ length: 128 }, () => deliver('', { path: 'other' })));
    assert.ok((await mesh.all('GRANT')).at(-1).fields.messages_limit >= 64);
});

test('a stale subscription holds its deliveries until it is claimed or dropped', async context => {
    const { mesh, client, subscribe, acks, values } = await start(context, DURABLE,
        { is_resumed: true });
    mesh.say(listed({ selector: 'jobs/**', group: 'w', tag: 77 }, { selector: 'old/+', tag: 78 }),
        job(1, { is_group: true, tag: 77 }), job(2, { path: 'old/1' }),
        job(3, { is_group: true, tag: 77 }));
    assert.deepEqual(await acks(), []);
    await subscribe('jobs/**', { group: 'w', delivery: 1 });
    assert.deepEqual([values(), await acks()], [['j1', 'j3'], ['1', '3']]);
    const dropped = client.dropStaleSubscriptions();
    await mesh.done('ACK');
    await mesh.done('UNSUBSCRIBE');
    assert.deepEqual(await dropped, [{ selector: 'old/+', group: '' }]);
    assert.deepEqual(mesh.frames.flat().slice(-2).map(({ kind }) => kind), ['UNSUBSCRIBE', 'ACK']);
    assert.deepEqual(await acks(), ['2']);
});

test('leaving a loop keeps a durable subscription and its unfinished messages', async context => {
    const { mesh, client, seen, subscribe, acks } = await start(context, DURABLE);
    const loop = (async () => {
        for await (const { value } of client.subscribe('jobs/1', { emitted: true, delivery: 1 }))
            if (value === 'j2') throw new Error('the body failed');
    })();
    await mesh.done('SUBSCRIBE');
    mesh.say(job(1), job(2), job(3));
    await assert.rejects(loop, /the body failed/);
    mesh.say(job(4));
    assert.deepEqual([await acks(), await mesh.all('UNSUBSCRIBE')], [['1'], []]);
    const { stop } = await subscribe('jobs/1', { delivery: 1 });
    assert.deepEqual([seen.map(({ value }) => value), seen[0].isRedelivery, await acks()],
        [['j2', 'j3', 'j4'], true, ['2-4']]);
    const [, { fields }] = await Promise.all([stop(), mesh.done('UNSUBSCRIBE')]);
    assert.deepEqual(fields, { selector: 'jobs/1', emitted: true });
});

test('callbacks share a subscription of the node, and a group its messages', async context => {
    const { mesh, subscribe } = await start(context), got = [[], []];
    const [first, second] = [await subscribe('jobs/**', { group: 'w', delivery: 1, skipOwn: true },
        value => got[0].push(value)),
    await subscribe('jobs/**', { group: 'w' }, value => got[1].push(value))];
    assert.deepEqual([second.delivery, second.skip_own], [1, undefined]);
    mesh.say(...[1, 2, 3].map(at => job(at, { is_group: true, tag: first.tag })));
    await first.stop();
    assert.deepEqual([got, await mesh.all('UNSUBSCRIBE')], [[['j1', 'j3'], ['j2']], []]);
});

for (const [how, expected] of [['break', [[2], [4]]], ['close', [[2], [4], [5, 65535]]]])
    test(`${how} declines the level 2 jobs that a loop has not received`, async context => {
        const { mesh, client } = await start(context);
        const loop = client.subscribe('jobs/**', { emitted: true, group: 'w', delivery: 2 });
        const first = loop.next();
        await mesh.done('SUBSCRIBE');
        mesh.say(...[2, 2, 1, 2].map((delivery, i) =>
            job(i + 1, { delivery, is_group: true, tag: JOBS_TAG })));
        await first;
        await (how === 'close' ? client.close()
            : Promise.all([loop.return(), mesh.done('UNSUBSCRIBE')]));
        const declined = (await mesh.all('ACK')).filter(({ fields }) => fields.is_declined);
        assert.deepEqual(declined.map(({ fields: { position, more } }) =>
            more ? [position, more] : [position]), expected);
    });

test('detach returns the level 2 jobs that a loop has not received', async context => {
    const { mesh, client } = await start(context, { name: 'w', expiry: '1h' });
    const first = client.subscribe('jobs/**', { emitted: true, group: 'w', delivery: 2 }).next();
    await mesh.done('SUBSCRIBE');
    mesh.say(...[1, 2, 3].map(at => job(at, { delivery: 2, is_group: true, tag: JOBS_TAG })));
    await first;
    await client.detach();
    assert.deepEqual((await mesh.all('ACK')).map(({ fields }) => fields), [{ unread_from: 2 }]);
});

test('detach reconnects to acknowledge what was processed', async context => {
    const { mesh, client, subscribe, acks, values } = await start(context, DURABLE);
    await subscribe('jobs/1', { delivery: 2 });
    mesh.say(job(1, { delivery: 2 }));
    mesh.welcome.is_resumed = true;
    mesh.cut();
    const detached = client.detach();
    assert.equal(client.state, 'closed');
    await sleep(500);
    mesh.say(...[1, 2].map(at => job(at, { delivery: 2, is_redelivery: true })));
    await detached;
    assert.deepEqual([await acks(), values().length, (await mesh.all('GOODBYE')).length],
        [['r1'], 1, 1]);
});

test('close gives up after 5 s without a node', async context => {
    const { mesh, client } = await start(context, DURABLE), began = Date.now();
    mesh.isDown = () => true;
    mesh.cut();
    await client.close();
    assert.equal(Math.round((Date.now() - began) / 1000), 5);
});

test('the text of JSON is kept', async context => {
    const { mesh, seen, subscribe } = await start(context);
    await subscribe('jobs/1');
    mesh.say(deliver('1.10', { type: 1 }));
    assert.deepEqual(seen.map(({ value, text: sent }) => [value, sent]), [[1.1, '1.10']]);
});

test('a will is sent with HELLO; detach follows the last ACK; replaced is final', async context => {
    const will = { path: 'state/w', value: 'offline', retain: true, delay: 1500 };
    const { mesh, client, subscribe } = await start(context, { ...DURABLE, will });
    const { fields } = await mesh.heard('HELLO');
    assert.deepEqual([readGroups(fields.will, 'emit'), fields.will_value, fields.will_delay_s],
        [[{ path: 'state/w', type: 2, retain: true }], text('offline'), 2]);
    assert.equal(fields.ping_interval_s, 5, 'it knows several nodes');
    await subscribe('jobs/1', { delivery: 1 });
    mesh.say(job(1));
    await client.detach();
    assert.deepEqual(mesh.messages.slice(-2).map(each => each.fields),
        [{ position: 1 }, { reason: 1, detach: true }]);

    const other = await start(context, DURABLE), states = [];
    other.client.on('state', ({ state, error }) => states.push(error?.reason ?? state));
    other.mesh.say({ kind: 'GOODBYE', fields: { reason: 4 } });
    await until(() => other.client.state === 'open', 'a connection after a full queue');
    other.mesh.say({ kind: 'GOODBYE', fields: { reason: 12 } });
    await sleep(60000);
    assert.deepEqual([states, other.mesh.sockets.length],
        [['disconnected', 'open', 'replaced'], 2]);
});

const MANUAL = { delivery: 2, manualAck: true };

test('manualAck acknowledges once, in any order, and only the first outcome', async context => {
    const { mesh, client, seen, subscribe, acks } = await start(context);
    await subscribe('jobs/1', MANUAL);
    mesh.say(job(1), job(2), job(3, { delivery: 2 }), deliver('level 0'));
    assert.deepEqual(await acks(), []);
    const [first, second, third, plain] = seen.splice(0);
    second.nack(new Error('later'));
    for (const { ack, nack } of [third, plain, first, second, first]) [ack, nack].map(end => end());
    assert.deepEqual(await acks(), ['r3', '1']);
    await sleep(1100);
    second.ack();
    assert.deepEqual(seen.map(update => [update.value, update.isRedelivery]), [['j2', true]]);
    await client.close();
    seen[0].ack();
    assert.deepEqual(await acks(), []);
});

test('a held message survives a failover, and never acknowledges another', async context => {
    for (const isResumed of [true, false]) {
        const { mesh, seen, subscribe, reconnect, acks } = await start(context, DURABLE);
        await subscribe('jobs/1', MANUAL);
        mesh.say(job(1), job(2));
        assert.deepEqual(await acks(), []);
        const held = seen.splice(0);
        await reconnect({ is_resumed: isResumed, epoch: 1 });
        await mesh.done('SUBSCRIBE');
        mesh.say(job(1), job(2, { seq: 77 }));
        assert.deepEqual(await acks(), []);
        for (const { ack } of [...held, ...seen.filter(({ missed }) => missed)]) ack();
        assert.deepEqual(await acks(), isResumed ? ['1'] : []);
        assert.equal(seen.filter(({ value }) => value).length, isResumed ? 1 : 2);
    }
});

test('overlapping subscriptions each hold a message until they end', async context => {
    const { mesh, seen, subscribe, acks } = await start(context);
    await subscribe('jobs/1', MANUAL);
    const { stop } = await subscribe('jobs/+', MANUAL);
    mesh.say(job(1), job(2));
    await until(() => seen.length === 4, 'both callbacks');
    seen[0].ack();
    assert.deepEqual(await acks(), []);
    await Promise.all([stop(), mesh.done('UNSUBSCRIBE')]);
    seen[3].ack();
    assert.deepEqual(await acks(), ['1']);
});

test('a batch can be acknowledged after its loop, and the rest comes again', async context => {
    const { mesh, client, subscribe, acks, values } = await start(context, DURABLE), batch = [];
    void mesh.done('SUBSCRIBE').then(() => mesh.say(job(1), job(2), job(3)));
    for await (const update of client.subscribe('jobs/1', { emitted: true, ...MANUAL }))
        if (batch.push(update) === 2) break;
    assert.deepEqual(await acks(), []);
    for (const { ack } of batch) ack();
    await subscribe('jobs/1', MANUAL);
    assert.deepEqual([await acks(), values()], [['1-2'], ['j3']]);
});

test('the pauses of deadLetter start again at 1 s', async context => {
    const { mesh, subscribe } = await start(context), times = [];
    const fail = () => Promise.reject(new Error('no'));
    watchConsole(context);
    await subscribe('jobs/1',
        { delivery: 1, maxAttempts: 2, deadLetter: () => fail(times.push(Date.now())) }, fail);
    mesh.say(job(1));
    await sleep(10000);
    assert.deepEqual(times.map(time => Math.round((time - times[0]) / 1000)), [0, 1, 3, 7]);
});

test('after maxAttempts, deadLetter is called until it succeeds', async context => {
    const { mesh, client, subscribe, acks } = await start(context), letters = [];
    let attempts = 0;
    watchConsole(context);
    const deadLetter = async ({ value }, { message }) => {
        if (letters.push(`${value} ${message}`) === 1) throw new Error('disk full');
    };
    await subscribe('jobs/1', { delivery: 1, maxAttempts: 2, deadLetter },
        () => Promise.reject(new Error(`e${++attempts}`)));
    mesh.say(job(1));
    await sleep(1100);
    assert.deepEqual([await acks(), letters], [[], ['j1 e2']]);
    await sleep(2000);
    assert.deepEqual([await acks(), letters], [['1'], ['j1 e2', 'j1 e2']]);
    for (const bad of [{ deadLetter }, { maxAttempts: 1 }, { maxAttempts: 0, deadLetter },
        { maxAttempts: 1, deadLetter, emitted: false }])
        await assert.rejects(client.subscribe('a', () => {}, { emitted: true, ...bad }),
            /maxAttempts/);
});

test('with maxAttempts or manualAck, a failure outside the inbox is only logged', async context => {
    const lines = watchConsole(context), letters = [];
    const fail = () => { throw new Error('junk'); };
    for (const options of [MANUAL, { maxAttempts: 1, deadLetter: update => letters.push(update) }])
        for (const then of [fail, async () => fail()]) {
            const { mesh, subscribe } = await start(context);
            await subscribe('jobs/1', { delivery: 1, ...options }, then);
            lines.length = 0;
            mesh.say(deliver('level 0'), { kind: 'MISSED', fields: { path: 'jobs/1', count: 1 } },
                { kind: 'UPDATE', body: text('set'), fields: { path: 'jobs/1', type: 2 } });
            await until(() => lines.filter(line => line.endsWith('junk')).length === 3, 'the log');
        }
    assert.deepEqual(letters, []);
});

test('a window full of failed messages is logged with the remedy', async context => {
    const { mesh, subscribe } = await start(context), lines = watchConsole(context);
    await subscribe('jobs/1', MANUAL, (_, { nack }) => nack());
    for (let position = 1; position < 896; position++) mesh.say(job(position));
    await sleep(1100);
    assert.deepEqual(lines, []);
    mesh.say(job(896));
    await until(() => /maxAttempts/.test(lines.join()), 'the warning');
});

for (const isFinished of [true, false])
    test(`shutdown detaches when its messages are ${isFinished ? '' : 'not '}finished`, async t => {
        const { mesh, client, seen, subscribe, acks } = await start(t, DURABLE);
        await subscribe('jobs/1', MANUAL);
        mesh.say(job(1));
        const stopping = client.shutdown();
        await sleep(1000);
        mesh.say(job(2));
        if (isFinished) seen[0].ack();
        assert.deepEqual([await stopping, await acks(), seen.length],
            [isFinished, isFinished ? ['1'] : [], 1]);
        assert.deepEqual((await mesh.heard('GOODBYE')).fields, { reason: 1, detach: true });
    });

test('the default level is 1 in a durable session or a group', async context => {
    for (const [session, expected] of [[{}, [0, 1, 0]], [DURABLE, [1, 1, 0]]]) {
        const { subscribe } = await start(context, session), levels = [];
        for (const options of [{}, { group: 'g' }, { group: 'h', delivery: 0 }])
            levels.push((await subscribe('a', options)).delivery ?? 0);
        assert.deepEqual(levels, expected);
    }
});

test('a resumption brings only the values that were set meanwhile', async context => {
    const { mesh, subscribe, reconnect, values } = await start(context, DURABLE);
    const { tag } = await subscribe('v/+');
    const replay = (...all) => mesh.say(...all.map((value, at) =>
        deliver(value, { path: `v/${at + 1}`, is_replay: true, tag })));
    replay('old', 'old', 'old');
    mesh.say({ kind: 'UPDATE', body: text('set'),
        fields: { path: 'v/2', type: 2, term: 1, instance: 1, n: 2 } });
    assert.deepEqual(values(), ['old', 'old', 'old', 'set']);
    await reconnect({ is_resumed: true });
    assert.equal((await mesh.done('SUBSCRIBE')).fields.replay, undefined);
    replay('old', 'set', 'changed', 'created');
    assert.deepEqual(values(), ['changed', 'created']);
});

test('missed waits until the program has subscribed again', async context => {
    const { mesh, seen, subscribe } = await start(context, DURABLE, { is_resumed: true });
    mesh.say(listed({ selector: 'jobs/+' }),
        ...[200, 300].map(count => ({ kind: 'MISSED', fields: { path: 'jobs/1', count } })),
        { kind: 'MISSED', fields: { path: 'jobs/+', count: 1, is_selector: true } });
    await subscribe('jobs/+');
    await subscribe('jobs/+');
    assert.deepEqual(seen.map(({ path, missed, isUnknown }) => [path, missed, isUnknown]),
        [['jobs/1', 500, undefined], ['jobs/+', 1, true]]);
});

test('a former connection that lags keeps the order', async context => {
    const { mesh, client, subscribe, values } = await start(context), [plain, inboxed] = [[], []];
    await subscribe('jobs/1');
    await subscribe('news', {}, value => inboxed.push(value));
    await Promise.all([client.subscribe('chat', each => plain.push(each)), mesh.done('SUBSCRIBE')]);
    const former = mesh.socket, all = n => [deliver(`m${n}`, { seq: n }),
        ...['chat', 'news'].map(path => ({ kind: 'UPDATE', body: text(`m${n}`),
            fields: { path, type: 2, term: 1, instance: 1, n, number: n } }))];
    Object.assign(mesh.welcome, { epoch: 1, node: 'b' });
    mesh.say({ kind: 'MOVE' });
    for (let i = 0; i < 3; i++) await mesh.done('SUBSCRIBE');
    mesh.say({ kind: 'SNAPSHOTS_SENT' }, ...all(3));
    await sleep(3000);
    mesh.sayTo(former, ...all(1), ...all(2));
    for (const { correlation } of await mesh.all('ACK'))
        mesh.sayTo(former, { kind: 'DONE', correlation });
    await sleep(1);
    assert.deepEqual([values(), plain, inboxed], Array(3).fill(['m1', 'm2', 'm3']));
});

test('a cut is reported at level 0, also in a durable session', async context => {
    for (const [options, expected] of [[{}, ['jobs/+', 'ticks']], [DURABLE, ['ticks']]]) {
        const { mesh, seen, subscribe, reconnect } = await start(context, options);
        await subscribe('jobs/+', { delivery: 1 });
        await subscribe('ticks', { delivery: 0 });
        await reconnect({ epoch: 1, is_resumed: options === DURABLE });
        await mesh.done('SUBSCRIBE');
        await mesh.done('SUBSCRIBE');
        await sleep(1);
        assert.deepEqual(seen.map(({ path, missed }) => missed && path), expected);
    }
});
