// javascript_testing.mjs - the helper for node:test, and what its clients see of a real cluster.
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempDisposableSync, readdirSync, readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import test from 'node:test';
import { startCluster } from '../../../web/client/testing.mjs';
import { WeftError } from '../../../web/client/weft.js';
import { until } from '../helpers/_mesh.mjs';

const CLIENT = new URL('../../../web/client/', import.meta.url);

/** Starts a program that has the helper, in a process group of its own. */
function start(program, variables) {
    const child = spawn(process.execPath, ['--input-type=module', '-e',
        `import { startCluster } from '${CLIENT}testing.mjs'; ${program}`],
    { detached: true, env: { ...process.env, NODE_TEST_CONTEXT: undefined, ...variables } });
    return Object.assign(child, { ended: once(child, 'exit') });
}

async function run(program, variables) {
    const { stdout, stderr, ended } = start(program, variables);
    const [out, error, [code]] = await Promise.all([text(stdout), text(stderr), ended]);
    return { code, output: out + error };
}

/** Returns the processes that have inherited a variable with this value. */
const marked = mark => readdirSync('/proc').filter(id => {
    try {
        return readFileSync(`/proc/${id}/environ`, 'utf8').includes(mark);
    } catch {
        return false;
    }
});

test('several nodes form a cluster, which a test can change', async t => {
    const cluster = await startCluster(t, { nodes: 2, settings: { 'mqtt.port': 0 } });
    const [first, second] = cluster.nodes;
    const worker = await cluster.connect({ node: first });
    const caller = await cluster.connect({ node: second });
    assert.deepEqual([worker.node, caller.node], ['node-1', 'node-2']);
    assert.match(first.mqtt, /^127\.0\.0\.1:\d+$/);
    assert.ok((await fetch(`${first.http}/healthz`)).ok);
    await worker.handle('tea', () => {
        throw new WeftError('REJECTED', 'no tea', { appCode: 'OUT_OF_STOCK' });
    });
    await assert.rejects(caller.request('tea', null, { wait: '30s' }),
        error => error instanceof WeftError && error.appCode === 'OUT_OF_STOCK');
    const third = await cluster.addNode();
    await first.stop();
    assert.match(first.log, / stopped/);
    await second.kill();
    assert.doesNotMatch(second.log, / stopping/);
    assert.deepEqual(cluster.servers, [third.websocket]);
    await cluster.addNode().then(node => node.kill());
});

test('await using ends handlers, subscriptions, streams, clients and the cluster', async () => {
    let node, kept;
    {
        await using cluster = await startCluster();
        [node] = cluster.nodes;
        const operator = kept = await cluster.connect();
        {
            await using weft = await cluster.connect();
            const held = async () => [(await operator.control.handlers()).length,
                (await operator.control.session(weft.id, { subscriptions: 9 })).subscriptionsTotal];
            {
                await using stack = new globalThis.AsyncDisposableStack();
                stack.use(await weft.handle('a', function* () {
                    for (;;) yield 1;
                }));
                stack.use(await weft.subscribe('b', () => {}));
                stack.use(await weft.subscribe('c', () => {}, { emitted: true }));
                await weft.set('d', 1);
                await stack.use(weft.subscribe('d')).next();
                await stack.use(weft.stream('a')).next();
                assert.deepEqual(await held(), [1, 3]);
            }
            assert.deepEqual(await held(), [0, 0]);
        }
        assert.equal((await operator.control.sessions()).rows.length, 1);
    }
    assert.equal(kept.state, 'closed');
    await assert.rejects(fetch(node.http));
});

test('options that are undefined have their defaults', async t => {
    const types = ['weft', 'weft.requests', 'weft.control'].map(name =>
        readFileSync(new URL(`${name}.d.ts`, CLIENT), 'utf8')).join();
    const none = Object.fromEntries(types.match(/\w+(?=\?:[^;]*\| undefined;)/g)
        .map(name => [name, undefined]));
    t.mock.method(console, 'warn', () => {}); // connect() names the options that it does not have
    const weft = await (await startCluster(t)).connect(none), { control } = weft;
    console.warn.mock.resetCalls();
    await weft.handle('a', value => value, none);
    assert.equal(await weft.request('a', 1, none), 1);
    assert.deepEqual(await Array.fromAsync(weft.stream('a', 1, none)), [1]);
    await weft.keep('m', { ...none, last: 1 }, none);
    for (const call of ['set', 'append', 'emit']) await weft[call]('t', 'x', none);
    await weft.replace('m', await weft.publish('m', 1, none), 2, none);
    assert.equal((await weft.history('m', none))[0].value, 2);
    assert.equal((await weft.fetch('t', none)).topics[0].value, 'xx');
    for (const emitted of [undefined, true])
        assert.equal((await weft.subscribe('t', { ...none, emitted }).next()).value.value, 'xx');
    await weft.room('r').watch(() => {}, none);
    await weft.room('r').users(none);
    await control.changeRoles(weft.id, { add: ['a'], remove: undefined }, none);
    assert.equal((await control.sessions('all', none)).rows.length, 1);
    for (const call of ['members', 'log', 'grants', 'recentEvents']) await control[call](none);
    assert.equal(console.warn.mock.callCount(), 0);
});

test('nothing remains of a process that is killed, or forgets its cluster', async () => {
    for (const end of ['exit', 'SIGKILL', 'SIGKILL of the group', 'SIGINT of the group']) {
        using folder = mkdtempDisposableSync(join(tmpdir(), 'weft-testing-'));
        const { path } = folder;
        const child = start(`await startCluster({ nodes: 2 });
            console.log('ready');
            process.stdin.resume();`, { TMPDIR: path, HOME: path, XDG_STATE_HOME: path });
        await once(child.stdout, 'data');
        assert.ok(marked(path).length >= 3);
        if (end === 'exit') child.stdin.end();
        else process.kill(end.endsWith('group') ? -child.pid : child.pid, end.split(' ')[0]);
        await child.ended;
        await until(() => marked(path).length === 0, `no process after ${end}`);
        assert.deepEqual(readdirSync(path), []);
    }
});

test("a failed test shows its nodes' logs, and the environment configures none", async () => {
    const { code, output } = await run(`import test from 'node:test';
        test('passes', t => startCluster(t));
        test('fails', async t => { await startCluster(t); throw new Error('wrong'); });`,
    { WEFT_SEEDS: 'not an address', WEFT_BIN: '', PATH: process.env.WEFT_BIN });
    assert.equal(code, 1);
    assert.match(output, /pass 1\n/);
    assert.equal(output.match(/node-1: .* ready/g).length, 1);
});

test('a cluster that cannot start names the cause', async () => {
    for (const [variables, message] of [[{ WEFT_BIN: '/nowhere' }, /WEFT_BIN is \/nowhere, which/],
        [{ WEFT_BIN: '', PATH: '/nowhere' }, /weftd was not found.*PATH.*WEFT_BIN/]])
        assert.match((await run('await startCluster()', variables)).output, message);
    await assert.rejects(startCluster({ settings: { colour: 1 } }), /exited with 2:[^]*colour/);
    await assert.rejects(startCluster({ nodes: 0 }), /nodes is 0/);
    await assert.rejects(startCluster({ node: 3 }), /has no option "node"/);
    await assert.rejects(startCluster(3), /takes an object/);
});
