// javascript_emit.mjs - emitted messages, named sessions and deltas through the JavaScript client,
// with real nodes. tests/conformance has the basic cases.
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { test } from 'node:test';
import { openBrowser } from '../helpers/_browser.mjs';
import { outlastColdStart, until, WebSocket, withMesh } from '../helpers/_mesh.mjs';
import { openSite } from '../helpers/_site.mjs';

const CHROMIUM = '/usr/bin/chromium';
const LARGE_MIB = Number(process.env.WEFT_LARGE_MIB ?? 40); // of values in one subscription
const range = count => Array.from({ length: count }, (_, at) => at);

/** Starts a node for each letter. They drain after SIGTERM. */
async function startNodes(mesh, names) {
    for (const name of names) await mesh.start(name, '--set', 'drain.limit=20s');
    return mesh.nodes;
}

/** Subscribes, and returns the list of values that grows. */
async function collect(weft, selector, options) {
    const values = [];
    await weft.subscribe(selector, value => void values.push(value), { emitted: true, ...options });
    return values;
}

const counter = async (weft, node, name) => (await weft.control.counters(node))[node][name];
const replicated = (weft, node) => until(async () =>
    await counter(weft, node, 'sessions_unreplicated') === 0
    && await counter(weft, node, 'copies_due') === 0, `replicas of the sessions at ${node}`);

/** Returns a WebSocket class that counts the bytes that it receives in `count.bytes`. */
const counting = count => class extends WebSocket {
    constructor(...words) {
        super(...words);
        this.addEventListener('message', ({ data }) => {
            count.bytes += data.byteLength;
        });
    }
};

test('both kinds of subscription share a session', () => withMesh(async mesh => {
    const [a, b] = [await mesh.start('a'), await mesh.start('b')];
    const writer = await mesh.connect(a), reader = await mesh.connect(b), plain = [];
    await writer.set('s/old', 'old');
    const all = await collect(reader, '**', { delivery: 1 });
    const system = await collect(reader, '$x/+');
    await until(() => all.length === 1, 'the replay');
    await reader.subscribe('s/**', (value, { gone }) => void plain.push(gone ?? value));
    await until(() => plain.length === 1, 'the value for the ordinary subscription');
    const steps = [() => writer.emit('$x/1', 'system'), () => writer.emit('s/e', 'emitted'),
        () => writer.emit('s/r', 'retained', { retain: true, delivery: 1, ttl: '1h' }),
        () => writer.set('s/r', 'set'), () => writer.append('s/r', ' and appended'),
        () => writer.publish('s/m', 'published')];
    for (const [at, step] of steps.entries()) {
        await step();
        await until(() => all.length + system.length === at + 2, `the result of ${step}`);
    }
    await until(() => plain.at(-1) === 'published', 'the published message');
    const stored = ['retained', 'set', 'set and appended', 'published'];
    assert.deepEqual([all, system, plain],
        [['old', 'emitted', ...stored], ['system'], ['old', ...stored]]);
    await assert.rejects(reader.subscribe('a/**/b', () => {}, { emitted: true }),
        { code: 'INVALID_PATH' });
}));

test('a slow reader learns what it lost at level 0, and loses nothing at level 1', () =>
    withMesh(async mesh => {
        const a = await mesh.start('a', '--set', 'sessions.queue_messages=2000');
        const writer = await mesh.connect(a), reader = await mesh.connect(a), values = [];
        let open, missed = 0;
        const gate = new Promise(resolve => (open = resolve));
        await reader.subscribe('fast', (value, update) => {
            if (update.missed) missed += update.missed;
            else values.push(value);
            return gate;
        }, { emitted: true });
        const sure = await collect(reader, 'sure', { delivery: 1 });
        for (const at of range(6000)) await writer.emit('fast', at);
        const results = await Promise.all(range(3000).map(at =>
            writer.emit('sure', at, { delivery: 1, timeout: '30s' })));
        assert.ok(results.every(({ dropped }) => dropped === 0));
        open();
        await until(() => values.length + missed === 6000 && sure.length === 3000,
            'each message or its loss');
        assert.ok(missed > 0 && values.every((value, at) => at === 0 || value > values[at - 1]));
        assert.deepEqual(sure, range(3000));
    }));

test('a worker that stops leaves its jobs to the group', () => withMesh(async mesh => {
    const [a, b] = [await mesh.start('a'), await mesh.start('b')];
    const group = { emitted: true, group: 'workers', delivery: 1 }, held = [];
    const writer = await mesh.connect(a), stuck = await mesh.connect(b);
    const stop = await stuck.subscribe('jobs/+', job => new Promise(() => held.push(job)), group);
    const done = await collect(await mesh.connect(a), 'jobs/+', group);
    await Promise.all(range(20).map(at => writer.emit('jobs/1', at, { delivery: 1 })));
    await until(() => held.length + done.length === 20, 'all jobs');
    assert.ok(held.length > 0);
    await stop();
    await until(() => done.length === 20, 'the jobs of the worker that stopped');
    assert.deepEqual(done.sort((x, y) => x - y), range(20));
}));

test('level 2 arrives exactly once while nodes are killed and drained', () =>
    withMesh(async mesh => {
        const [a, b, c, d] = await startNodes(mesh, 'abcd');
        const durable = { expiry: '10m', inOrder: true, retry: true };
        const writer = await mesh.connect([b, c, d], { name: 'writer', ...durable });
        const reader = await mesh.connect([b, c, d], { name: 'reader', ...durable });
        const watcher = await mesh.connect(a);
        const values = await collect(reader, 'n/+', { delivery: 2 });
        const calls = [], emitMore = () => {
            for (let i = 0; i < 200; i++)
                calls.push(writer.emit(`n/${i % 3}`, calls.length,
                    { delivery: 2, timeout: '60s' }));
        };
        for (const signal of ['SIGKILL', 'SIGTERM']) {
            await replicated(watcher, reader.node);
            await replicated(watcher, writer.node);
            emitMore();
            await calls.at(-190);
            await mesh.nodes.find(({ name }) => name === reader.node).end(signal);
            emitMore();
            await Promise.all(calls);
            await until(() => values.length >= calls.length, `all messages after ${signal}`);
        }
        assert.deepEqual(values, range(calls.length));
        assert.ok(reader.resumed && writer.resumed);
    }));

test('an ordinary subscriber loses and repeats nothing in a drain', () => withMesh(async mesh => {
    const [a, b, c] = await startNodes(mesh, 'abc'), writer = await mesh.connect(a);
    const reader = await mesh.connect([b, c], { inOrder: true }), { id } = reader;
    const values = await collect(reader, 'n', { delivery: 1 });
    let count = 0, isOver = false;
    b.end('SIGTERM').then(() => (isOver = true));
    while (!isOver) {
        await writer.emit('n', count++, { delivery: 1, timeout: '30s' });
        await new Promise(resolve => setTimeout(resolve, 2));
    }
    await until(() => values.at(-1) === count - 1, 'the last message');
    assert.deepEqual([values, reader.id, reader.node], [range(count), id, 'c']);
}));

test('a will follows a lost connection, and not a detach', () => withMesh(async mesh => {
    const a = await mesh.start('a'), sockets = [];
    const wills = await collect(await mesh.connect(a), 'state/+', { delivery: 1 });
    const open = name => mesh.connect(a, {
        name, expiry: '1m', will: { path: `state/${name}`, value: { name }, delivery: 1 },
        WebSocket: class extends WebSocket {
            constructor(...words) {
                super(...words);
                sockets.push(this);
            }
        },
    });
    await (await open('polite')).detach();
    const lost = await open('lost');
    sockets[1].terminate();
    await until(() => wills.length > 0 && lost.resumed, 'the will, and the next connection');
    assert.deepEqual(wills, [{ name: 'lost' }]);
}));

test('deltas give exact values through appends, retained messages and failovers', () =>
    withMesh(async mesh => {
        const [a, b, c, d] = await startNodes(mesh, 'abcd');
        const count = { bytes: 0 }, latest = [];
        await outlastColdStart();
        const writer = await mesh.connect(a, { retry: true });
        const readers = [
            await mesh.connect([b, c, d], { inOrder: true, WebSocket: counting(count) }),
            await mesh.connect(a, { deltas: false }), await mesh.connect(a)];
        let text = range(20000).map(at => `wörd${at}`).join(' ');
        await writer.set('doc', text);
        for (const [at, reader] of readers.entries())
            await reader.subscribe('doc', value => void (latest[at] = value),
                { emitted: at === 2 });
        const exact = () => until(() => readers.every((_, at) => latest[at] === text), 'the text');
        const edit = async at => {
            if (at % 5 === 3) text += ` €${at}`;
            else text = text.replace(`wörd${at * 397} `, `wõrd${at} `); // half of a character
            if (at % 5 === 3) await writer.append('doc', ` €${at}`);
            else if (at % 5 === 1) await writer.emit('doc', text, { retain: true, delivery: 1 });
            else await writer.set('doc', text);
        };
        await exact();
        for (const at of range(15)) await edit(at).then(exact);
        assert.ok(count.bytes < 1.1 * Buffer.byteLength(text), `${count.bytes} bytes`);
        for (const [round, signal] of ['SIGKILL', 'SIGTERM'].entries()) {
            const node = mesh.nodes.find(({ name }) => name === readers[0].node);
            const ended = node.end(signal);
            for (const at of range(5)) await edit(15 + 5 * round + at);
            await ended;
            await exact();
        }
    }));

test('a subscription to many large values turns deltas off', () => withMesh(async mesh => {
    const a = await mesh.start('a'), count = { bytes: 0 }, latest = new Map();
    const writer = await mesh.connect(a), reader = await mesh.connect(a,
        { WebSocket: counting(count) });
    const value = mark => new Uint8Array(2 ** 20 - 2000).fill(mark, 0, 1);
    for (const at of range(LARGE_MIB)) await writer.set(`large/${at}`, value(at));
    await reader.subscribe('large/+', (bytes, { path }) => void latest.set(path, bytes[0]));
    await until(() => latest.size === LARGE_MIB, 'all values');
    await reader.fetch('nothing'); // the node has DELTAS_OFF afterwards
    count.bytes = 0;
    await writer.set('large/0', value(255));
    await until(() => latest.get('large/0') === 255, 'the change');
    assert.ok(count.bytes > 10 ** 6, `the value came in ${count.bytes} bytes`);
}));

test('a page resumes its durable session after a reload, and applies deltas',
    { skip: !existsSync(CHROMIUM) && 'chromium is not installed' }, () => withMesh(async mesh => {
        const site = await openSite(), origins = ['--set', `web.origins=${site.origin}`];
        const [a, b] = [await mesh.start('a', ...origins), await mesh.start('b', ...origins)];
        const writer = await mesh.connect(a), page = await openBrowser(CHROMIUM);
        const load = async ({ url }) => {
            await page.open(`${site.origin}/`);
            await page.until(`location.origin === '${site.origin}'`);
            return page.run(`(async () => {
                const { connect } = await import('/weft.js');
                window.weft = await connect('${url}', { name: 'tab', expiry: '1m' });
                window.got = [];
                await weft.subscribe('mail/+', (value, { headers }) => got.push([value, headers]),
                    { emitted: true, delivery: 2 });
                await (await connect('${url}')).subscribe('doc', text => (window.text = text));
                return weft.resumed;
            })()`);
        };
        try {
            assert.equal(await load(a), false);
            await page.clear();
            await writer.emit('mail/1', 'while away', { delivery: 2, headers: { from: 'åsa' } });
            await writer.set('doc', 'ü'.repeat(5000));
            assert.equal(await load(b), true);
            await page.until('got.length > 0 && window.text');
            await page.run("weft.emit('mail/2', { own: true }, { delivery: 1 })");
            await writer.set('doc', `${'ü'.repeat(5000)}!`);
            await page.until("got.length > 1 && text === 'ü'.repeat(5000) + '!'");
            assert.deepEqual(await page.run('got'),
                [['while away', [['from', 'åsa']]], [{ own: true }, []]]);
            assert.equal(await counter(writer, 'b', 'topic_deltas_sent'), 1);
        } finally {
            await page.close();
            site.close();
        }
    }));
