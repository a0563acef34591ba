// sending_ahead.mjs - what a handler with `concurrency` reports to its node, and hands back.
import assert from 'node:assert/strict';
import test from 'node:test';
import { block } from './_clock.mjs';
import { sleep, until } from './_fake_node.mjs';
import { cancel, outcomes, request, requests, start } from './_workers.mjs';

const OK = 0, MOVED = 96, HANDLER_CONFLICT = 38;
const ahead = (...numbers) => numbers.map(number => request(number, { may_hand_back: true }));
const recall = correlation => ({ kind: 'CANCEL', correlation, fields: { is_recall: true } });
/** Returns `occupied` of each new update. */
const updates = async mesh => (await mesh.all('REGISTER')).map(({ fields, flags }) =>
    (fields.is_update && !flags ? fields.occupied ?? 0 : 'a registration'));

test('each response has its times', async context => {
    const { mesh, worker } = await start(context, { concurrency: 1 });
    mesh.say(...ahead(1, 2, 3, 4));
    await sleep(1000);
    mesh.say(cancel(4));
    await worker.finish(1);
    await sleep(499);
    void worker.finish(2, Promise.reject(new Error('failed')));
    await null;
    await until(() => worker.started.length === 3, 'the third job');
    mesh.say(cancel(3));
    await worker.finish(3);
    const times = (await mesh.all('RESPONSE')).map(({ correlation, fields }) =>
        [correlation, ...[fields.run_us, fields.wait_us].map(us => us && Math.round(us / 1e5))]);
    assert.deepEqual(times, [[4, undefined, 10], [1, 10, undefined], [2, 5, 10], [3, 0, 15]]);
});

test('only a request that has not started is recalled', async context => {
    const { mesh, worker } = await start(context, { concurrency: 1 });
    mesh.say(...ahead(1, 2, 3), recall(1), recall(2), recall(2), recall(9));
    assert.deepEqual((await mesh.all('RESPONSE')).map(each => [each.correlation, each.fields]),
        [[2, { outcome: MOVED }]]);
    mesh.say(...ahead(2));
    for (const number of [1, 3, 2]) await worker.finish(number);
    assert.deepEqual(await outcomes(mesh), [[1, OK], [3, OK], [2, OK]]);
});

test('a short blocking job responds, and reads a recall, before the next starts', async context => {
    const seen = [];
    const { mesh } = await start(context, { concurrency: 3 }, { answer: (value, each) => {
        seen.push([value, mesh.messages.filter(({ kind }) => kind === 'RESPONSE').length,
            each.signal.aborted]);
        if (value === '1') setImmediate(() => mesh.say(recall(2)));
        block(0.5);
    } });
    mesh.say(...ahead(1, 2, 3, 4));
    assert.deepEqual(await outcomes(mesh), [[1, OK], [2, MOVED], [3, OK], [4, OK]]);
    assert.deepEqual(seen, [['1', 0, false], ['3', 2, false], ['4', 3, false]]);
});

for (const how of ['stop', 'shutdown'])
    test(`a ${how} hands back what waits`, async context => {
        const { mesh, client, worker, stop } = await start(context, { concurrency: 1 });
        mesh.say(...ahead(1, 2), request(3));
        const ended = how === 'stop' ? stop() : client.shutdown();
        await sleep(1);
        assert.deepEqual(mesh.frames.at(-1).map(each => each.kind), ['UNREGISTER', 'RESPONSE']);
        mesh.say(...ahead(4));
        await worker.finish(1);
        await worker.finish(3);
        mesh.say(...ahead(5));
        await worker.finish(5);
        assert.deepEqual(await outcomes(mesh), [[2, MOVED], [4, MOVED], [1, OK], [3, OK], [5, OK]]);
        await Promise.all([ended, mesh.done('UNREGISTER')]);
    });

test('after a failover, the running jobs are reported until they end', async context => {
    const { mesh, worker } = await start(context, { concurrency: 2 });
    const errors = context.mock.method(console, 'error');
    const warnings = context.mock.method(console, 'warn');
    mesh.say(...requests(1, 2, 3));
    Object.assign(mesh, { welcome: { ...mesh.welcome, epoch: 1 } }).cut();
    assert.equal((await mesh.done('REGISTER')).fields.occupied, 2);
    const { correlation } = await mesh.heard('REGISTER');
    mesh.say({ kind: 'ERROR', correlation, fields: { code: HANDLER_CONFLICT } }); // as 0.8.0 does
    mesh.say(request(7));
    for (const number of [1, 2, 7]) await worker.finish(number);
    assert.deepEqual(await updates(mesh), [1, 0]);
    assert.equal(errors.mock.callCount() + warnings.mock.callCount(), 0);
});

test('after a move, the jobs of the former node are reported', async context => {
    const { mesh, client, worker } = await start(context, { concurrency: 1 }), former = mesh.socket;
    mesh.welcome = { ...mesh.welcome, epoch: 1, node: 'b' };
    mesh.say(request(1), { kind: 'MOVE' });
    await until(() => client.node === 'b', 'the move');
    assert.equal((await mesh.done('REGISTER')).fields.occupied, 1);
    await updates(mesh);
    mesh.sayTo(former, request(2));
    await sleep(1);
    for (const number of [1, 2]) await worker.finish(number);
    assert.deepEqual(await updates(mesh), [2, 1, 0]);
});

test('after a resumption, only the cancelled jobs are reported', async context => {
    const { mesh, client, worker } = await start(context, { concurrency: 3 });
    mesh.say(...requests(1, 2, 3), cancel(1));
    Object.assign(mesh, { welcome: { ...mesh.welcome, received_seq: 1 } }).cut();
    await until(() => client.state === 'open', 'the resumption');
    mesh.say(cancel(2));
    await sleep(1);
    for (const number of [3, 2, 1]) await worker.finish(number);
    assert.deepEqual(await updates(mesh), [1, 2, 1, 0]);
});
