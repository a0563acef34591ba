// concurrency.mjs - the handler option `concurrency`: the client's own limit, and the answers that
// free a slot at the node.
import assert from 'node:assert/strict';
import test from 'node:test';
import { block } from './_clock.mjs';
import { SESSION, sleep, until } from './_fake_node.mjs';
import { cancel, outcomes, request, requests, start } from './_workers.mjs';

const OK = 0, REJECTED = 1, HANDLER_ERROR = 2, DENY = 2, RETRY_LATER = 1;

/** Returns the credit that the client has granted last. */
const credit = async mesh => (await mesh.all('GRANT')).at(-1)?.fields.messages_limit;

test('the options reach the node, and bad ones are refused', async context => {
    const { mesh, client, fields } = await start(context, { concurrency: 65535, sticky: true });
    assert.deepEqual(fields,
        { kind: 1, path: 'a', concurrency: 65535, is_sticky: true, hands_back: true });
    const code = 'INVALID_ARGUMENT';
    for (const concurrency of [-1, 1.5, 65536, NaN, Infinity, true, 'many'])
        for (const method of ['handle', 'handleLogins'])
            await assert.rejects(client[method]('b', () => 1, { concurrency }),
                { code, message: /concurrency/ });
    await assert.rejects(client.handle('b', () => 1, { direct: true, sticky: true }), { code });
    assert.deepEqual(await mesh.all('REGISTER'), []);
});

for (const direct of [false, true])
    test(`excess ${direct ? 'direct ' : ''}requests wait in order`, async context => {
        const { mesh, worker, fields } = await start(context, { concurrency: 2, direct });
        const to = direct ? SESSION : undefined;
        assert.equal(fields.concurrency, direct ? undefined : 2);
        mesh.say(...[1, 2, 3, 4].map(number => request(number, { to })));
        await sleep(1000);
        assert.deepEqual(worker.started, [1, 2]);
        await worker.finish(2, Promise.reject(new Error('failed')));
        assert.deepEqual(worker.started, [1, 2, 3]);
        const ends = [worker.finish(1), worker.finish(3)];
        await null;
        mesh.say(request(5, { to }), request(6, { to }));
        await Promise.all(ends);
        assert.deepEqual(worker.started, [1, 2, 3, 4, 5]);
        assert.deepEqual(await outcomes(mesh), [[2, HANDLER_ERROR], [1, OK], [3, OK]]);
    });

test('waiting requests block neither other paths nor the window', async context => {
    const { mesh, client, worker } = await start(context, { concurrency: 1 }, { window: 4 });
    await Promise.all([client.handle('b', () => 'ok'), mesh.done('REGISTER')]);
    await credit(mesh);
    mesh.say(...requests(1, 2, 3, 4));
    assert.equal(await credit(mesh), 4);
    mesh.say(request(5, { path: 'b' }));
    assert.deepEqual([await outcomes(mesh), worker.started], [[[5, OK]], [1]]);
});

test('beyond 16 MiB, waiting requests stay in the window', async context => {
    const { mesh } = await start(context, { concurrency: 1 }, { window: 4 });
    const body = new Uint8Array(1000000).fill(49);
    for (let number = 1; number <= 21; number++) mesh.say({ ...request(number), body });
    assert.equal(await credit(mesh) ?? 0, 0);
    mesh.say(cancel(21));
    assert.equal(await credit(mesh), 1);
});

test('a request that ends while it waits is answered at once, and only once', async context => {
    const { mesh, worker } = await start(context, { concurrency: 1 });
    mesh.say(...requests(1, 2), request(3, { timeout_ms: 500 }), request(4, { timeout_ms: 1010 }),
        request(5), cancel(2), cancel(2));
    assert.deepEqual(await outcomes(mesh), [[2, HANDLER_ERROR]]);
    await sleep(1020);
    assert.deepEqual(await outcomes(mesh), [[3, HANDLER_ERROR]]);
    mesh.say(cancel(3));
    await worker.finish(1);
    assert.deepEqual(await outcomes(mesh), [[1, OK], [4, HANDLER_ERROR]]);
    assert.deepEqual(worker.started, [1, 5]);
});

test('a blocking handler responds, and reads a CANCEL, before its next start', async context => {
    const seen = [], { mesh } = await start(context, { concurrency: 1 }, { answer: value => {
        seen.push([value, mesh.messages.filter(({ kind }) => kind === 'RESPONSE').length]);
        if (value === '1') return sleep(10);
        if (value === '2') setImmediate(() => mesh.say(cancel(3)));
        return block(100);
    } });
    mesh.say(...requests(1, 2, 3, 4));
    await sleep(1000);
    assert.deepEqual(seen, [['1', 0], ['2', 1], ['4', 3]]);
    assert.deepEqual(await outcomes(mesh), [[1, OK], [2, OK], [3, HANDLER_ERROR], [4, OK]]);
});

test('a cancelled handler keeps its slot until it returns, and is answered then', async context => {
    const { mesh, worker } = await start(context, { concurrency: 1 });
    mesh.say(...requests(1, 2), cancel(1));
    await sleep(5000);
    assert.deepEqual([await outcomes(mesh), worker.started], [[], [1]]);
    await worker.finish(1);
    assert.deepEqual([await outcomes(mesh), worker.started], [[[1, OK]], [1, 2]]);
});

for (const end of ['CANCEL', 'its deadline'])
    test(`a hung handler loses its slot 30 s after ${end}`, async context => {
        const { mesh, worker } = await start(context, { concurrency: 1 });
        mesh.say(request(1, end === 'CANCEL' ? {} : { timeout_ms: 1000 }));
        await sleep(1000);
        if (end === 'CANCEL') mesh.say(cancel(1));
        await sleep(29900);
        mesh.say(...requests(2, 3));
        assert.deepEqual(worker.started, [1]);
        await sleep(400);
        assert.deepEqual(worker.started, [1, 2]);
        await worker.finish(1);
        assert.deepEqual([await outcomes(mesh), worker.started], [[[1, OK]], [1, 2]]);
    });

test('logins are limited too, and one that expires is denied temporarily', async context => {
    const { mesh, client, worker } = await start(context, {});
    const login = (correlation, ms) => ({ kind: 'AUTHENTICATE', correlation,
        fields: { name: 'db', principal: String(correlation), timeout_ms: ms } });
    const decide = each => worker.answer(each.principal).then(() => each.allow());
    const [, { fields }] = await Promise.all(
        [client.handleLogins('db', decide, { concurrency: 1 }), mesh.done('REGISTER')]);
    mesh.say(login(1, 100), login(2, 100), login(3, 9000));
    await sleep(1000);
    assert.deepEqual([fields.concurrency, worker.started], [1, [1]]);
    await worker.finish(1);
    await worker.finish(3);
    assert.deepEqual((await mesh.all('DECISION')).map(each => [each.correlation, each.fields]),
        [[2, { code: DENY, retry: RETRY_LATER }], [1, { code: 1 }], [3, { code: 1 }]]);
});

test('what waits is served after a stop, and later requests are answered', async context => {
    const { mesh, client, worker, stop } = await start(context, { concurrency: 1 });
    await Promise.all([client.handle('b', () => block(100)), mesh.done('REGISTER')]);
    mesh.say(...requests(1, 2));
    await Promise.all([stop(), mesh.done('UNREGISTER')]);
    mesh.say(request(3, { path: 'b' }), request(4), request(5, { timeout_ms: 50 }));
    assert.deepEqual(await outcomes(mesh), [[3, OK], [4, REJECTED], [5, HANDLER_ERROR]]);
    await worker.finish(1);
    assert.deepEqual(worker.started, [1, 2]);
});

test('a new handler of the path counts the calls of the old one', async context => {
    const { mesh, client, worker, stop } = await start(context, { concurrency: 1 });
    mesh.say(request(1));
    await Promise.all([stop(), mesh.done('UNREGISTER')]);
    await Promise.all(
        [client.handle('a', worker.answer, { concurrency: 2 }), mesh.done('REGISTER')]);
    mesh.say(...requests(2, 3));
    assert.deepEqual(worker.started, [1, 2]);
    await worker.finish(1);
    assert.deepEqual(worker.started, [1, 2, 3]);
});

test('answers that fall due without a connection follow the resumption', async context => {
    const { mesh, client, worker } = await start(context, { concurrency: 1 });
    mesh.say(request(1), request(2, { timeout_ms: 100 }), request(3));
    Object.assign(mesh, { isDown: () => true }).cut();
    await sleep(500);
    await worker.finish(1);
    mesh.isDown = undefined;
    await until(() => client.state === 'open', 'the resumption');
    assert.deepEqual([await outcomes(mesh), worker.started],
        [[[2, HANDLER_ERROR], [1, OK]], [1, 3]]);
});

test("a lost node's requests get no answer, but a running one keeps its slot", async context => {
    const { mesh, worker } = await start(context, { concurrency: 1 });
    mesh.say(...requests(1, 2));
    Object.assign(mesh, { welcome: { ...mesh.welcome, epoch: 1 } }).cut();
    assert.equal((await mesh.done('REGISTER')).fields.concurrency, 1);
    mesh.say(request(7));
    assert.deepEqual(worker.started, [1]);
    await worker.finish(1);
    assert.deepEqual([await outcomes(mesh), worker.started], [[], [1, 7]]);
});

test('in a move, both nodes share the slots, and each gets its own answers', async context => {
    const { mesh, client, worker } = await start(context, { concurrency: 1 }), former = mesh.socket;
    mesh.welcome = { ...mesh.welcome, epoch: 1, node: 'b' };
    mesh.say(...requests(1, 2), { kind: 'MOVE' });
    await until(() => client.node === 'b', 'the move');
    mesh.say(request(3));
    mesh.sayTo(former, cancel(2));
    assert.deepEqual(worker.started, [1]);
    await worker.finish(1);
    await worker.finish(3);
    assert.deepEqual((await mesh.all('RESPONSE')).map(({ correlation, socket }) =>
        [correlation, socket === former]), [[2, true], [1, true], [3, false]]);
});

test('shutdown finishes the requests that wait for a slot', async context => {
    const { mesh, client, worker } = await start(context, { concurrency: 1 });
    mesh.say(...requests(1, 2));
    const result = client.shutdown();
    await mesh.done('UNREGISTER');
    await worker.finish(1);
    await worker.finish(2);
    assert.deepEqual([await result, await outcomes(mesh)], [true, [[1, OK], [2, OK]]]);
});

test('no waiting request starts after a close', async context => {
    const { mesh, client, worker } = await start(context, { concurrency: 1 });
    mesh.say(...requests(1, 2));
    await client.close();
    await worker.finish(1);
    assert.deepEqual(worker.started, [1]);
});
