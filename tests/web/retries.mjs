// retries.mjs - the option `retry` of the JavaScript client, against a node that the test plays.
import assert from 'node:assert/strict';
import test from 'node:test';
import { ERRORS } from '../../web/client/wire.js';
import { FakeMesh, sleep, text, turn, until } from './_fake_node.mjs';

const CODES = Object.fromEntries(Object.entries(ERRORS).map(([code, name]) => [name, +code]));
const OTHER_SESSION = '3333333333333333-4444444444444444';

async function start(context, urls) {
    const mesh = new FakeMesh(), client = await mesh.connect({ retry: true, inOrder: true }, urls);
    context.after(() => client.close());
    return { mesh, client };
}

function reply(mesh, { socket, correlation, fields }, name = 'OK', why = '') {
    mesh.sayTo(socket, { kind: 'TOPIC', correlation,
        fields: { code: CODES[name], term: 1, instance: 1, n: fields.seq ?? 1, text: why } });
}

async function sets(mesh, count) {
    const found = [];
    while (found.length < count) found.push(await mesh.heard('SET'));
    return found;
}

/** Returns seq, after, settled, and whether it is a retry. */
const identity = ({ fields }) =>
    [fields.seq, fields.after ?? 0, fields.settled, 'age_ms' in fields];

/** Answers each SET with this error until the call has ended, and returns its error. */
async function refuseAll(mesh, call, name) {
    let error;
    call.catch(caught => (error = caught));
    return until(() => {
        for (const set of mesh.messages.splice(0)) if (set.kind === 'SET') reply(mesh, set, name);
        return error;
    }, 'the call to fail');
}

/** Checks that nothing of this kind is sent, also by a timer that is due now. */
async function assertNotSent(mesh, kind) {
    await turn();
    await new Promise(resolve => setTimeout(resolve, 2));
    assert.ok(!mesh.messages.some(message => message.kind === kind), `no ${kind} is sent`);
}

function loseNode(mesh, welcome) {
    mesh.welcome = { ...mesh.welcome, epoch: (mesh.welcome.epoch ?? 0) + 1, ...welcome };
    mesh.cut();
}

test('writes are numbered, and name their predecessor and the lowest unanswered', async context => {
    const { mesh, client } = await start(context);
    const calls = [client.publish('a', 1), client.set('b', 'x'), client.append('b', 'y'),
        client.publish('a', 2)];
    const sent = await sets(mesh, 4);
    assert.deepEqual(sent.map(identity),
        [[1, 0, 1, false], [2, 0, 1, false], [3, 2, 1, false], [4, 1, 1, false]]);
    for (const at of [0, 2]) reply(mesh, sent[at]);
    await Promise.all([calls[0], calls[2]]);
    calls.push(client.set('b', 'z'));
    sent.push(await mesh.heard('SET'));
    assert.deepEqual(identity(sent[4]), [5, 2, 2, false]);
    assert.equal(new Set(sent.map(({ fields }) => fields.producer)).size, 1);
    for (const at of [1, 3, 4]) reply(mesh, sent[at]);
    await Promise.all(calls);

    const other = await start(context), call = other.client.publish('a', 1);
    const set = await other.mesh.heard('SET');
    assert.notEqual(set.fields.producer, sent[0].fields.producer);
    reply(other.mesh, set);
    await call;
});

test('after a lost node, writes are resent in order before those made meanwhile', async context => {
    const { mesh, client } = await start(context), bytes = text('old');
    const calls = [client.publish('a', bytes), client.publish('b', 2)];
    await sets(mesh, 2);
    bytes.fill(0);
    calls.push(client.publish('a', 3)); // in the outbox, but never written
    loseNode(mesh);
    calls.push(client.publish('c', 4));
    const stop = client.on('connect', () => calls.push(client.publish('d', 5)));
    const sent = await sets(mesh, 5);
    stop();
    assert.deepEqual(sent.map(identity), [[1, 0, 1, true], [2, 0, 1, true], [3, 1, 1, false],
        [4, 0, 1, false], [5, 0, 1, false]]);
    assert.deepEqual(sent[0].body, text('old'));
    for (const set of sent) reply(mesh, set);
    assert.deepEqual((await Promise.all(calls)).map(({ n }) => n), [1, 2, 3, 4, 5]);
});

test('a refused path waits for its other attempts, and other paths continue', async context => {
    const { mesh, client } = await start(context);
    const calls = [client.publish('a', 1), client.publish('a', 2)];
    const [first, second] = await sets(mesh, 2);
    reply(mesh, first, 'OUTCOME_UNKNOWN');
    await turn();
    calls.push(client.publish('a', 3), client.publish('b', 4));
    const other = await mesh.heard('SET');
    assert.deepEqual(identity(other), [4, 0, 1, false]);
    await assertNotSent(mesh, 'SET');
    reply(mesh, second, 'CLUSTER_REPARTITION');
    const sent = await sets(mesh, 3);
    assert.deepEqual(sent.map(identity), [[1, 0, 1, true], [2, 1, 1, true], [3, 2, 1, false]]);
    for (const set of [...sent, other]) reply(mesh, set);
    await Promise.all(calls);
});

test('the timeout covers all attempts', async context => {
    const { mesh, client } = await start(context);
    const call = client.publish('a', 1, { timeout: 300 });
    reply(mesh, await mesh.heard('SET'), 'OUTCOME_UNKNOWN');
    const { code, mayHaveRun } = await refuseAll(mesh, call, 'CLUSTER_REPARTITION');
    assert.deepEqual([code, mayHaveRun], ['TIMEOUT', true]);

    const refused = client.publish('a', 2, { timeout: 300 });
    const set = await mesh.heard('SET');
    assert.deepEqual(identity(set), [2, 0, 2, false]);
    mesh.isDown = () => true;
    reply(mesh, set, 'CLUSTER_REPARTITION');
    mesh.cut();
    await assert.rejects(refused, { code: 'CLUSTER_REPARTITION', mayHaveRun: false });
    await assert.rejects(client.publish('a', 3, { timeout: 10 }),
        { code: 'TIMEOUT', mayHaveRun: false });
});

test('no later error rules out the execution of an uncertain attempt', async context => {
    const { mesh, client } = await start(context);
    for (const first of ['OUTCOME_UNKNOWN', 'CLUSTER_REPARTITION'])
        for (const code of ['ACCESS_DENIED', 'LIMIT_REACHED', 'UNSATISFIED_CONSTRAINT',
            'NO_SUCH_TOPIC']) {
            const call = client.set('a', 'x', { ifAbsent: true });
            reply(mesh, await mesh.heard('SET'), first);
            reply(mesh, await mesh.heard('SET'), code);
            await assert.rejects(call, { code, mayHaveRun: first === 'OUTCOME_UNKNOWN' });
        }
});

test('writes that the rate limit refuses are resent after its delay', async context => {
    const { mesh, client } = await start(context);
    const limit = ({ correlation }) => mesh.say({ kind: 'ERROR', correlation,
        fields: { code: CODES.LIMIT_REACHED, retry_after_ms: 900 } });
    const calls = [1, 2, 3].map(value => client.publish('a', value));
    const [accepted, ...refused] = await sets(mesh, 3);
    refused.forEach(limit);
    await turn();
    reply(mesh, accepted);
    await sleep(800);
    await assertNotSent(mesh, 'SET');
    const sent = await sets(mesh, 2);
    assert.deepEqual(sent.map(identity), [[2, 0, 2, true], [3, 2, 2, true]]);
    for (const set of sent) reply(mesh, set);
    await Promise.all(calls);

    const late = client.publish('a', 4, { timeout: 500 });
    limit(await mesh.heard('SET'));
    await assert.rejects(late, { code: 'LIMIT_REACHED', mayHaveRun: false, retryAfter: 900 });
});

test('remove waits for earlier writes, precedes later ones, and is not resent', async context => {
    const { mesh, client } = await start(context);
    const first = client.set('a', 'x'), removal = client.remove('**'), last = client.set('b', 'y');
    reply(mesh, await mesh.heard('SET'), 'OUTCOME_UNKNOWN');
    const retry = await mesh.heard('SET');
    assert.deepEqual(identity(retry), [1, 0, 1, true]);
    await assertNotSent(mesh, 'REMOVE');
    reply(mesh, retry);
    await until(() => mesh.messages.some(({ kind }) => kind === 'SET'), 'the last write');
    const sent = mesh.messages.splice(0).filter(({ kind }) => kind === 'SET' || kind === 'REMOVE');
    assert.deepEqual(sent.map(({ kind }) => kind), ['REMOVE', 'SET']);
    reply(mesh, sent[0], 'OUTCOME_UNKNOWN');
    reply(mesh, sent[1]);
    await Promise.all([first, last, assert.rejects(removal, { code: 'OUTCOME_UNKNOWN' })]);
});

test('removeWithSession is resent in its session, but not in a new one', async context => {
    const { mesh, client } = await start(context);
    const tied = client.set('a', 'x', { removeWithSession: true }), plain = client.set('b', 'y');
    await sets(mesh, 2);
    loseNode(mesh);
    assert.deepEqual((await sets(mesh, 2)).map(identity), [[1, 0, 1, true], [2, 0, 1, true]]);
    loseNode(mesh, { session: OTHER_SESSION });
    await assert.rejects(tied, { code: 'OUTCOME_UNKNOWN', mayHaveRun: true });
    const set = await mesh.heard('SET');
    assert.deepEqual(identity(set), [2, 0, 2, true]);
    reply(mesh, set);
    await plain;
});

test('a write is not resent as another user', async context => {
    const { mesh, client } = await start(context);
    const call = client.publish('a', 1), login = client.login('ann', 'secret');
    const set = await mesh.heard('SET');
    await mesh.done('REAUTHENTICATE');
    await login;
    reply(mesh, set, 'OUTCOME_UNKNOWN');
    await assert.rejects(call, { code: 'OUTCOME_UNKNOWN' });
    await assertNotSent(mesh, 'SET');
});

test('during a migration, writes wait for the attempts at the former node', async context => {
    const { mesh, client } = await start(context, ['ws://127.0.0.1:1', 'ws://127.0.0.1:2']);
    const calls = [client.publish('a', 1), client.publish('a', 2)];
    const [first] = await sets(mesh, 2);
    mesh.welcome = { ...mesh.welcome, epoch: 1, node: 'b' };
    mesh.say({ kind: 'MOVE' });
    await until(() => client.node === 'b', 'the migration');
    calls.push(client.publish('b', 3));
    reply(mesh, first, 'CLUSTER_REPARTITION');
    await assertNotSent(mesh, 'SET');
    mesh.sayTo(first.socket, { kind: 'GOODBYE', fields: { reason: 11 } });
    const sent = await sets(mesh, 3);
    assert.deepEqual(sent.map(identity), [[1, 0, 1, true], [2, 1, 1, true], [3, 0, 1, false]]);
    assert.ok(sent.every(({ socket }) => socket === mesh.socket));
    for (const set of sent) reply(mesh, set);
    await Promise.all(calls);
});

test('waiting writes end with their signal, the byte limit or the session', async context => {
    const { mesh, client } = await start(context), controller = new AbortController();
    const uncertain = client.publish('a', 1, { signal: controller.signal });
    const set = await mesh.heard('SET');
    mesh.isDown = () => true;
    reply(mesh, set, 'OUTCOME_UNKNOWN');
    mesh.cut();
    const unsent = client.publish('a', 2, { signal: controller.signal });
    await turn();
    controller.abort();
    await Promise.all([assert.rejects(uncertain, { code: 'CANCELLED', mayHaveRun: true }),
        assert.rejects(unsent, { code: 'CANCELLED', mayHaveRun: false })]);

    const large = Array.from({ length: 17 }, () => assert.rejects(
        client.publish('a', new Uint8Array(1e6)), { code: 'SESSION_CLOSED', mayHaveRun: false }));
    await assert.rejects(client.publish('a', 3), { code: 'OVERLOADED', mayHaveRun: false });
    await client.close();
    await Promise.all(large);
    await assert.rejects(client.publish('a', 4), { code: 'SESSION_CLOSED', mayHaveRun: false });
});

test('a silent node is given up before a write times out', async context => {
    const { mesh, client } = await start(context); // with one address it would wait for 45 s
    const call = client.publish('a', 1, { timeout: '11s' });
    await mesh.heard('SET');
    let ahead = 5600;
    for (const clock of [Date, performance]) {
        const { now } = clock;
        context.mock.method(clock, 'now', () => now.call(clock) + ahead);
    }
    await mesh.heard('PING');
    mesh.welcome = { ...mesh.welcome, epoch: 1 };
    ahead += 2000;
    await until(() => mesh.sockets.length > 1, 'a new connection');
    const retry = await mesh.heard('SET');
    assert.ok(retry.fields.age_ms > 7600);
    reply(mesh, retry);
    await call;
});

test('a resent request may have run, whatever the next node answers', async context => {
    const { mesh, client } = await start(context);
    const call = client.request('a', 1, { idempotent: true });
    await mesh.heard('REQUEST');
    loseNode(mesh);
    const { correlation } = await mesh.heard('REQUEST');
    mesh.say({ kind: 'RESPONSE', correlation, fields: { outcome: CODES.NO_HANDLER } });
    await assert.rejects(call, { code: 'NO_HANDLER', mayHaveRun: true });
});

test('a final outcome ends only writes that are in doubt', async context => {
    const { mesh, client } = await start(context);
    const doubtful = client.set('a', 1), refused = client.set('b', 1);
    const [a, b] = await sets(mesh, 2);
    reply(mesh, a, 'OUTCOME_UNKNOWN');
    reply(mesh, b, 'CLUSTER_REPARTITION');
    const fields = { code: CODES.OUTCOME_UNKNOWN, is_final: true };
    for (const { correlation } of await sets(mesh, 2))
        mesh.say({ kind: 'TOPIC', correlation, fields });
    await assert.rejects(doubtful, { code: 'OUTCOME_UNKNOWN', mayHaveRun: true });
    const again = await mesh.heard('SET');
    assert.deepEqual(identity(again), [2, 0, 2, false]);
    reply(mesh, again);
    await refused;
});

const MINORITY = ['CLUSTER_REPARTITION', 'this node sees fewer members than writes.min_members'];
const TWO_NODES = ['ws://127.0.0.1:1', 'ws://127.0.0.1:2'];

/** Makes a write that all nodes refuse until it times out. */
async function refuseFor(mesh, client, timeout, refusal = MINORITY) {
    let hasFailed = false;
    client.set('a', 1, { timeout }).catch(() => (hasFailed = true));
    while (!hasFailed)
        for (const set of await mesh.all('SET')) reply(mesh, set, ...refusal);
}

test('the client leaves a node that lacks members', async context => {
    const { mesh, client } = await start(context, TWO_NODES);
    await Promise.all([client.subscribe('news', () => {}), mesh.done('SUBSCRIBE')]);
    const calls = [client.publish('a', 1), client.publish('a', 2)];
    const [first] = await sets(mesh, 2);
    mesh.welcome = { ...mesh.welcome, epoch: 1, node: 'b' };
    reply(mesh, first, ...MINORITY);
    await mesh.done('SUBSCRIBE');
    const sent = await sets(mesh, 2);
    assert.deepEqual(sent.map(identity), [[1, 0, 1, true], [2, 1, 1, true]]);
    assert.deepEqual([client.node, first.socket.readyState], ['b', 3]);
    for (const set of sent) reply(mesh, set);
    await Promise.all(calls);
});

test('it stays while no other node accepts it, and searches for a limited time', async context => {
    const { mesh, client } = await start(context, TWO_NODES), home = mesh.socket;
    await refuseFor(mesh, client, 1000, ['CLUSTER_REPARTITION', 'no sequencer']);
    assert.equal((await mesh.all('HELLO')).length, 1);
    mesh.greet = () => ({ kind: 'REFUSED', fields: { code: CODES.NO_SUCH_SESSION } });
    for (const timeout of [9000, 2000]) await refuseFor(mesh, client, timeout);
    const call = client.set('a', 2);
    reply(mesh, await mesh.heard('SET'));
    await call;
    const hellos = await mesh.all('HELLO');
    assert.ok(hellos.length >= 14 && hellos.length <= 22, `${hellos.length} in two searches`);
    assert.ok(hellos.every(({ fields }) => fields.received_seq === 2n ** 64n - 1n));
    await sleep(4000);
    assert.deepEqual(await mesh.all('HELLO'), [], 'a successful write ends the search');
    assert.equal(home.readyState, 1);
});

test('it moves rarely if all nodes lack members', async context => {
    const { mesh, client } = await start(context, TWO_NODES);
    let epoch = 0;
    mesh.greet = () => ({ kind: 'WELCOME', fields: { ...mesh.welcome, epoch: ++epoch } });
    await refuseFor(mesh, client, 15000);
    assert.equal(epoch, 2);
});

test('it opens a new session if the majority lacks its own', async context => {
    const { mesh, client } = await start(context, TWO_NODES);
    mesh.greet = ({ fields }) => (fields.session
        ? { kind: 'REFUSED', fields: { code: CODES.NO_SUCH_SESSION, text: 'writes.min_members' } }
        : { kind: 'WELCOME', fields: { ...mesh.welcome, session: OTHER_SESSION, node: 'b' } });
    await refuseFor(mesh, client, 1000);
    assert.equal(client.node, 'b');
    assert.match(mesh.socket.url, /:2\//);
});
