// workers_javascript.mjs - JavaScript workers at real nodes: they block, hang, are replaced under
// load, lose their permission, limit their concurrency, and use affinity keys and headers.
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { connect, WeftError } from '../../../web/client/weft.js';
import { until, WebSocket, withMesh } from '../helpers/_mesh.mjs';

const PATIENT = { timeout: 60000 };
const outcome = call => call.catch(error => error.code);

/** The child process. Each request logs its name, and blocks until a file of that name exists. */
async function blockingWorker(url, folder) {
    const weft = await connect(url, { WebSocket, wait: true }), parent = process.ppid;
    await weft.handle('blocking', name => {
        writeFileSync(join(folder, 'started'), `${name} `, { flag: 'a' });
        while (!existsSync(join(folder, name)) && process.ppid === parent)
            Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 5);
        return name;
    });
    process.once('SIGTERM', async () => {
        process.exitCode = await weft.shutdown(PATIENT) ? 0 : 1;
    });
    writeFileSync(join(folder, 'started'), '');
}

async function blockingHandlerRespondsAtOnceAndSkipsExpiredRequests(mesh, node) {
    const { folder } = mesh, caller = await mesh.connect(node), log = join(folder, 'started');
    const child = spawn(process.execPath, [fileURLToPath(import.meta.url), node.url, folder],
        { stdio: 'inherit' });
    const exit = new Promise(resolve => child.once('exit', resolve));
    const started = () => readFileSync(log, 'utf8');
    const open = name => writeFileSync(join(folder, name), '');
    const ask = (name, options = PATIENT) => outcome(caller.request('blocking', name, options));
    try {
        await until(() => existsSync(log), 'the worker registers');
        const first = ask('first');
        await until(() => started() === 'first ', 'the first request starts');
        const second = ask('second'), expired = ask('expired', { timeout: 100 });
        const third = ask('third');
        open('expired');
        assert.equal(await expired, 'TIMEOUT');
        await caller.control.members(); // by now the node has sent its CANCEL
        open('first');
        assert.equal(await first, 'first');
        await until(() => started().includes('second'), 'the second request starts');
        child.kill('SIGTERM');
        open('second');
        assert.equal(await second, 'second', 'although the third request still blocks');
        open('third');
        assert.deepEqual([await third, await exit, started()], ['third', 0, 'first second third ']);
    } finally {
        child.kill('SIGKILL');
    }
}

async function hungRequestsLeaveTheWindow(mesh, node) {
    const worker = await mesh.connect(node, { window: 4 }), caller = await mesh.connect(node);
    await worker.handle('hanging', hangs => (hangs ? new Promise(() => {}) : 'ok'));
    const calls = [];
    for (let count = 0; count < 8; count++) {
        calls.push(outcome(caller.request('hanging', true, { timeout: 500 })));
        await caller.control.members(); // or the requests would share one message
    }
    await Promise.all(calls);
    assert.equal(await caller.request('hanging', false, PATIENT), 'ok');
}

async function replacingWorkersFailsNoRequest(mesh, nodes) {
    const start = async node => {
        const weft = await mesh.connect(node), worker = { weft, served: 0 };
        await weft.handle('deployed', async () => {
            worker.served++;
            await weft.control.members(); // a handler can make calls during the shutdown
            return 'ok';
        }, { shared: true });
        return worker;
    };
    const workers = await Promise.all(nodes.map(start)), outcomes = new Set();
    await awaitHandlers(workers.map(({ weft }) => weft), 'deployed', 2);
    let isLoading = true;
    const load = nodes.map(async node => {
        const caller = await mesh.connect(node);
        await Promise.all(Array.from({ length: 4 }, async () => {
            while (isLoading) outcomes.add(await outcome(caller.request('deployed', 1, PATIENT)));
        }));
    });
    try {
        for (const node of [...nodes, ...nodes]) {
            const old = workers.shift();
            await until(() => old.served >= 10, 'the worker has load');
            assert.equal(await old.weft.shutdown(PATIENT), true);
            workers.push(await start(node));
        }
    } finally {
        isLoading = false;
    }
    await Promise.all(load);
    assert.deepEqual([...outcomes], ['ok']);
}

/** Waits until each of the clients' nodes lists that many handlers of a path. */
async function awaitHandlers(clients, path, count) {
    for (const weft of clients)
        await until(async () => (await weft.control.handlers())
            .filter(row => row.path === path).length === count, `each node knows ${path}`);
}

async function waitingRequestsGoToTheWorkerThatBecomesFree(mesh, nodes) {
    const caller = await mesh.connect(nodes[0]), running = [[], []];
    for (const [at, node] of nodes.entries())
        await (await mesh.connect(node)).handle('limited',
            () => new Promise(resolve => running[at].push(() => resolve(at))), { concurrency: 1 });
    await awaitHandlers([caller], 'limited', 2);
    const calls = Array.from({ length: 5 }, () => outcome(caller.request('limited', 1, PATIENT)));
    await until(() => running[0].length > 0, 'the local worker has a request');
    for (let count = 1; count <= 4; count++) {
        await until(() => running[1].length >= count, `the remote worker starts request ${count}`);
        assert.deepEqual(running.map(ends => ends.length), [1, count]);
        running[1][count - 1]();
    }
    running[0][0]();
    assert.deepEqual((await Promise.all(calls)).sort(), [0, 1, 1, 1, 1]);
}

async function aCancelledRequestFreesItsSlot(mesh, nodes) {
    const worker = await mesh.connect(nodes[1]), caller = await mesh.connect(nodes[0]);
    const stop = new AbortController();
    await worker.handle('cancelled', (waits, { signal }) => new Promise(resolve => {
        if (!waits) return resolve('ok');
        signal.addEventListener('abort', () => resolve());
        return stop.abort();
    }), { concurrency: 1 });
    assert.equal(await outcome(caller.request('cancelled', true,
        { ...PATIENT, signal: stop.signal })), 'CANCELLED');
    // Without an answer to the first request, the node would hold its slot for 30 s.
    assert.equal(await caller.request('cancelled', false, { timeout: 25000 }), 'ok');
}

async function keysAndCallersStayWithTheirWorker(mesh, nodes) {
    const callers = [await mesh.connect(nodes[0]), await mesh.connect(nodes[1])];
    for (const [at, node] of [...nodes, ...nodes].entries())
        await (await mesh.connect(node)).handle('carts', (_, { affinity }) => `${at} ${affinity}`,
            { sticky: true });
    await awaitHandlers(callers, 'carts', 4);
    const ask = (caller, affinity) => caller.request('carts', 1, { ...PATIENT, affinity });
    const keys = Array.from({ length: 64 }, (_, at) => `user-${at}`);
    const [first, second] = await Promise.all(
        callers.map(caller => Promise.all(keys.map(key => ask(caller, key)))));
    assert.deepEqual(second, first);
    assert.deepEqual(first.map(text => text.slice(2)), keys);
    assert.ok(new Set(first.map(text => text[0])).size > 1, 'the keys spread');
    const own = await ask(callers[1], callers[0].id);
    assert.deepEqual(await Promise.all(keys.map(() => ask(callers[0]))), keys.map(() => own));
}

async function headersTravelBothWays(mesh, nodes) {
    const worker = await mesh.connect(nodes[1]), caller = await mesh.connect(nodes[0]);
    const headers = [['traceparent', '00-7'], ['tag', 'é'], ['tag', '']];
    const options = { ...PATIENT, headers }, filter = `$SessionId is '${worker.id}'`;
    const echo = (value, request) => {
        request.responseHeaders = request.headers;
        if (value === 'no') throw new WeftError('REJECTED');
        return value;
    };
    await worker.handle('echo', echo, { direct: true });
    await worker.handle('echo', echo);
    for (const to of [undefined, worker.id]) {
        assert.deepEqual(await caller.call('echo', 1, { ...options, to }), { value: 1, headers });
        await assert.rejects(caller.request('echo', 'no', { ...options, to }),
            { code: 'REJECTED', headers });
    }
    const { parts } = await caller.requestMatching(filter, 'echo', 1, options);
    assert.deepEqual(parts.map(part => part.headers), [headers]);
}

async function handlerReturnsWithItsPermission(mesh) {
    const file = join(mesh.folder, 'c.json'), ended = [];
    const permit = path => writeFileSync(file,
        JSON.stringify({ permissions: { '*': ['send_to_handler', `register_handler:${path}`] } }));
    permit('orders');
    const node = await mesh.start('c', '--config', file), weft = await mesh.connect(node);
    const ask = () => outcome(weft.request('orders', 1, PATIENT));
    weft.on('ended', ({ path }) => ended.push(path));
    await weft.handle('orders', () => 'old');
    permit('typo');
    node.signal('SIGHUP');
    await until(() => ended.length > 0, 'the withdrawal');
    assert.equal(await ask(), 'NO_HANDLER');
    permit('orders');
    node.signal('SIGHUP');
    await until(async () => await ask() === 'old', 'the handler returns');
    await weft.handle('orders', () => 'new');
    assert.deepEqual([await ask(), ended], ['new', ['orders']]);
}

if (process.argv.length > 2) {
    await blockingWorker(...process.argv.slice(2));
} else {
    await withMesh(async mesh => {
        const nodes = [await mesh.start('a'), await mesh.start('b')];
        await blockingHandlerRespondsAtOnceAndSkipsExpiredRequests(mesh, nodes[0]);
        await hungRequestsLeaveTheWindow(mesh, nodes[0]);
        await replacingWorkersFailsNoRequest(mesh, nodes);
        await waitingRequestsGoToTheWorkerThatBecomesFree(mesh, nodes);
        await aCancelledRequestFreesItsSlot(mesh, nodes);
        await keysAndCallersStayWithTheirWorker(mesh, nodes);
        await headersTravelBothWays(mesh, nodes);
    });
    await withMesh(handlerReturnsWithItsPermission);
    console.log('ok');
}
