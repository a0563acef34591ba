// workers_javascript.mjs - JavaScript workers at real nodes: they block, hang, are replaced under
// load, and lose their permission.
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { connect } from '../../../web/client/weft.js';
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
    for (const { weft } of workers)
        await until(async () => (await weft.control.handlers())
            .filter(({ path }) => path === 'deployed').length === 2, 'each node knows both');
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
    });
    await withMesh(handlerReturnsWithItsPermission);
    console.log('ok');
}
