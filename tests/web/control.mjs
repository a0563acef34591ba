// control.mjs - commands of the JavaScript client, against a node that the test plays.
import assert from 'node:assert/strict';
import test from 'node:test';
import { writeGroups } from '../../web/client/codec.js';
import { FakeMesh } from './_fake_node.mjs';

const ACCESS_DENIED = 33, CLUSTER_ROUTING = 42, OUTCOME_UNKNOWN = 44, LIMIT_REACHED = 48;
const ALL = { filter: 'all' }, REPEATED = { untilComplete: true, timeout: '60s' };
const COMPLETE = { is_complete: true };

/** Answers the next commands. `row` is a node's part of the result. */
async function reply(mesh, ...results) {
    for (const { row, body, ...fields } of results) {
        const { correlation } = await mesh.heard('COMMAND');
        mesh.say({ kind: 'RESULT', correlation, fields: { code: 0, ...fields },
            body: body ?? writeGroups([{ node: 'b', code: 0, ...row }], 'node_answer') });
    }
}

function withClient(name, run) {
    test(name, async () => {
        const mesh = new FakeMesh(), client = await mesh.connect();
        await run(mesh, client.control, client).finally(() => client.close());
    });
}

withClient('a later attempt does not hide overtaken writes', async (mesh, control) => {
    const call = assert.rejects(control.setConflated(ALL, true, REPEATED),
        { code: 'OUTCOME_UNKNOWN', message: /b: lags/ });
    await reply(mesh, { row: { code: OUTCOME_UNKNOWN, text: 'lags' } }, COMPLETE);
    await call;
});

withClient('a command is repeated until no session can have been missed', async (mesh, control) => {
    for (const first of [{}, { code: CLUSTER_ROUTING }, { ...COMPLETE, failed: 1 },
        { ...COMPLETE, row: { code: LIMIT_REACHED } }]) {
        const call = control.setConflated(ALL, true, REPEATED);
        await reply(mesh, first, { ...COMPLETE, failed: 1, ended: 1, presumed_crashed: 'c,d' });
        assert.deepEqual((await call).presumedCrashed, ['c', 'd']);
    }
});

withClient('the counts cover all attempts', async (mesh, control) => {
    const attempts = [{ matched: 3, applied: 3 }, { ...COMPLETE, matched: 2, applied: 2 }];
    const [closed] = await Promise.all([control.close(ALL, REPEATED), reply(mesh, ...attempts)]);
    const [changed] = await Promise.all([control.subscribe(ALL, 'a', REPEATED),
        reply(mesh, ...attempts)]);
    assert.deepEqual([closed.matched, closed.applied, changed.applied], [5, 5, 3]);
});

withClient('a failure shows whether an attempt may have run', async (mesh, control) => {
    const fails = (options, error, ...results) => Promise.all([reply(mesh, ...results),
        assert.rejects(control.close(ALL, { ...REPEATED, ...options }), error)]);
    await fails({}, { code: 'ACCESS_DENIED', mayHaveRun: false }, { code: ACCESS_DENIED });
    await fails({}, { code: 'OUTCOME_UNKNOWN', mayHaveRun: true }, {}, { code: ACCESS_DENIED });
    await fails({ timeout: 200 }, { code: 'TIMEOUT', mayHaveRun: true, message: /b: silent/ },
        { row: { code: CLUSTER_ROUTING, text: 'silent' } });
    const abort = new AbortController();
    const aborted = fails({ signal: abort.signal }, { code: 'CANCELLED', mayHaveRun: true });
    await reply(mesh, {});
    await mesh.all('COMMAND');
    abort.abort();
    await aborted;
});

withClient('a repeated close spares its controller', async (mesh, control, client) => {
    const call = control.close(ALL, REPEATED);
    const { correlation, fields } = await mesh.heard('COMMAND');
    mesh.say({ kind: 'RESULT', correlation, fields: { code: 0, ...COMPLETE } });
    await call;
    assert.equal(fields.filter, `(all) and $SessionId ne '${client.id}'`);
});

withClient('a repeated close refuses an unbalanced filter', async (mesh, control) => {
    await assert.rejects(control.close({ filter: "a is '(') or (all" }, REPEATED),
        { code: 'INVALID_FILTER' });
    assert.deepEqual(await mesh.all('COMMAND'), []);
});

withClient('what must not repeat is refused', async (mesh, control, client) => {
    await Promise.all([control.disconnect(ALL, REPEATED), control.close(client.id, REPEATED),
        control.close(ALL, { ...REPEATED, expectMax: 0 })]
        .map(call => assert.rejects(call, { code: 'INVALID_ARGUMENT' })));
    assert.deepEqual(await mesh.all('COMMAND'), []);
});

withClient('setProperties returns the previous values', async (mesh, control, client) => {
    const call = control.setProperties(client.id, { a: '2', b: '2', c: null });
    await reply(mesh, { body: writeGroups(
        [{ key: 'a', value: '1' }, { key: 'b', is_absent: true }, { key: 'c' }], 'property') });
    assert.deepEqual((await call).previous, { a: '1', b: null, c: '' });
});

test('setConflated understands the strings of a form', async context => {
    const mesh = new FakeMesh(), client = await mesh.connect(), sent = [];
    context.after(() => client.close());
    for (const value of [true, 1, 'on', 'true', false, 0, 'off', 'False', 'no', '0']) {
        const call = client.control.setConflated(client.id, value);
        if ((await mesh.done('COMMAND')).fields.is_conflated) sent.push(value);
        await call;
    }
    assert.deepEqual(sent, [true, 1, 'on', 'true']);
});

test('results name the lost nodes and stranded sessions that they have missed', async () => {
    const mesh = new FakeMesh(), client = await mesh.connect();
    const closing = client.control.close({ filter: 'all' });
    await reply(mesh, { ...COMPLETE, silent_nodes: 'c,d' });
    assert.deepEqual((await closing).silentNodes, ['c', 'd']);
    const missed = { silent_nodes: 'c', stranded_nodes: 'c,d', stranded_sessions: 7 };
    const named = { silentNodes: ['c'], strandedNodes: ['c', 'd'], strandedSessions: 7 };
    const broadcast = async fields => {
        const call = client.requestMatching('all', 'notice');
        const { correlation } = await mesh.heard('REQUEST');
        mesh.say({ kind: 'RESPONSE', correlation, fields });
        return call;
    };
    const empty = { sent: 0, answered: 0, parts: [] };
    assert.deepEqual(await broadcast({ outcome: 0 }), empty);
    assert.deepEqual(await broadcast({ outcome: 0, ...missed }), { ...empty, ...named });
    await assert.rejects(broadcast({ outcome: 42, ...missed }), named);
    client.close();
});
