// javascript.mjs - the JavaScript client with three real nodes: what its page promises, a node that
// is killed, one that stops, and a program that is busy.
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { typed, WeftError } from '../../../web/client/weft.js';
import { until, WebSocket, withMesh } from '../helpers/_mesh.mjs';

async function trio(mesh) {
    return [await mesh.start('a'), await mesh.start('b'), await mesh.start('c')];
}

/** Asks until the handler is known everywhere. */
const served = (weft, path) => until(() => weft.request(path, 'ready?').then(() => true,
    error => error.code !== 'NO_HANDLER' && Promise.reject(error)), `${path} is served`);

test('requests, topics and commands reach every node', () => withMesh(async mesh => {
    const [a, b, c] = await trio(mesh);
    const asker = await mesh.connect(a), watcher = await mesh.connect(c), told = [];
    const handler = await mesh.connect(b, { properties: { desk: 'eu' } });
    await handler.handle('sum', values => {
        if (values === 'ready?') return true;
        if (!Array.isArray(values)) throw new WeftError('REJECTED', 'no list');
        return values.reduce((x, y) => x + y, 0);
    });
    await served(asker, 'sum');
    assert.equal(await asker.request('sum/of', [1, 2, 39]), 42);
    await assert.rejects(asker.request('sum', 7), { code: 'REJECTED', message: 'no list' });
    const sums = await Promise.all(Array.from({ length: 2000 }, (_, i) =>
        asker.request('sum', [i, 1])));
    assert.deepEqual(sums, sums.map((_, i) => i + 1));

    const stop = await watcher.subscribe('prices/**', (value, { path, gone }) =>
        told.push([path, gone ?? value]));
    const version = await asker.set('prices/tea', 4.2);
    await handler.set('prices/tea', 4.3, { ifVersion: version });
    await assert.rejects(asker.set('prices/tea', 1, { ifVersion: version }),
        { code: 'UNSATISFIED_CONSTRAINT' });
    await until(() => told.length === 2, 'both prices');
    assert.equal(await asker.remove('prices/**'), 1);
    await until(() => told.length === 3, 'the removal');
    assert.deepEqual(told, [['prices/tea', 4.2], ['prices/tea', 4.3], ['prices/tea', 'removed']]);
    await stop();

    const eu = { filter: "desk is 'eu'" };
    const { matched } = await asker.control.close(eu, { dryRun: true });
    assert.equal(matched, 1);
    const trial = await asker.control.close(handler.id, { dryRun: true });
    assert.deepEqual([trial.matched, trial.applied], [1, 0]);
    await assert.rejects(asker.control.close(handler.id, { expectMax: 0 }),
        { code: 'LIMIT_REACHED' });
    await assert.rejects(asker.control.sessions('desk is'), { code: 'INVALID_FILTER', column: 8 });
    const closed = until(() => handler.state === 'closed', 'the closed session');
    assert.equal((await asker.control.close(eu, { expectMax: 1 })).applied, 1);
    await closed;
}));

test('parts of a program that begin in any order get what they need', () => withMesh(async mesh => {
    const a = await mesh.start('a'), b = await mesh.start('b');
    const weft = await mesh.connect(a), other = await mesh.connect(b), told = [[], [], []];
    const asked = other.request('late', 'ready?', { wait: '20s' });
    await other.set('prices/tea', typed('double', 4.5));
    await until(async () => (await weft.fetch('prices/tea')).total === 1, 'the price');
    for (const [at, selector] of ['prices/tea', 'prices/**', 'prices/tea'].entries())
        await weft.subscribe(selector, value => told[at].push(value));
    await weft.set('prices/tea', 5); // an integer fits a double
    await until(() => told.every(values => values.length === 2), 'two prices for each');
    assert.deepEqual(told, [[4.5, 5], [4.5, 5], [4.5, 5]]);
    const pushed = new Promise(resolve => weft.on('pushed', resolve));
    await other.set('news', 'hi');
    await other.control.subscribe(weft.id, 'news');
    const { path, value } = await pushed;
    assert.deepEqual([path, value], ['news', 'hi']);
    await weft.handle('late', () => 'here');
    assert.equal(await asked, 'here');
}));

test('no message is missed or told twice when a node is killed', () => withMesh(async mesh => {
    const [a, b, c] = await trio(mesh), writer = await mesh.connect(c), COUNT = 600, told = [];
    await writer.keep('chat/**', { last: COUNT, age: '1d', authors: true });
    await writer.publish('chat/7', 0);
    const readers = await Promise.all([1, 2, 3].map(() =>
        mesh.connect([a, b], { inOrder: true })));
    for (const [at, reader] of readers.entries()) {
        told[at] = [];
        await reader.subscribe('chat/**', (value, { missed, gone }) =>
            void told[at].push(missed ? `${missed} missed` : gone ?? value), { last: 1 });
    }
    const loop = (async () => {
        for await (const update of readers[0].subscribe('chat/7', { last: 0 }))
            if (update.value === COUNT) return update;
    })();
    const unknown = new Set(); // the killed node may have had it alone
    for (let i = 1; i <= COUNT; i++) {
        if (i === COUNT / 3) a.signal('SIGKILL');
        await writer.publish('chat/7', i).catch(({ code }) => {
            assert.equal(code, 'OUTCOME_UNKNOWN');
            unknown.add(i);
        });
    }
    const sent = Array.from({ length: COUNT + 1 }, (_, i) => i).filter(i => !unknown.has(i));
    await until(() => told.every(list => list.at(-1) === COUNT), 'the last message');
    for (const list of told) assert.deepEqual(list.filter(i => !unknown.has(i)), sent);
    assert.equal((await loop).session, writer.id);

    const last = await readers[0].history('chat/7', { limit: 50 });
    const before = await writer.history('chat/7', { limit: 50, before: last[0].version });
    assert.deepEqual([...before, ...last].map(({ value }) => value), sent.slice(-100));
    const [stored] = JSON.parse(JSON.stringify(last));
    assert.deepEqual(await writer.history('chat/7', { limit: 50, before: stored.version }), before);
    await assert.rejects(writer.set('chat/7', 1), { code: 'TOPIC_EXISTS_MISMATCH' });
    await writer.unkeep('chat/**');
    assert.deepEqual(await writer.rules(), []);
}));

test('a program decides logins, and sets topics that are missing', () => withMesh(async mesh => {
    const config = join(mesh.folder, 'weftd.json'), PRICE = 4.5;
    writeFileSync(config, JSON.stringify({
        auth: { chain: ['anonymous', 'handler:shop'], anonymous_roles: ['service'] },
        permissions: {
            service: ['authenticate', 'register_handler', 'modify_topic', 'read_topic'],
            buyer: ['read_topic'],
        },
    }));
    const a = await mesh.start('a', '--config', config), weft = await mesh.connect(a), seen = [];
    await weft.handleLogins('shop', async login => {
        seen.push([login.name, login.principal, login.properties.desk]);
        return login.secret === 'tea' ? login.allow({ roles: ['buyer'] }) : login.deny();
    });
    await weft.handleMissing('prices', ({ selector }) => weft.set(selector, PRICE));
    const ada = { principal: 'ada', properties: { desk: 'eu' } };
    await assert.rejects(mesh.connect(a, { ...ada, credentials: 'coffee' }),
        { code: 'ACCESS_DENIED' });
    const buyer = await mesh.connect(a, { ...ada, credentials: () => 'tea' });
    assert.deepEqual(seen, [['shop', 'ada', 'eu'], ['shop', 'ada', 'eu']]);
    assert.equal(await new Promise(resolve => buyer.subscribe('prices/tea', resolve)), PRICE);
}));

test('a list of sessions is right after its node was killed', () => withMesh(async mesh => {
    const [a, b, c] = await trio(mesh), weft = await mesh.connect([a, b], { inOrder: true });
    const there = new Set(), properties = { label: 'x' };
    const crowd = await Promise.all([1, 2, 3].map(() => mesh.connect(c, { properties })));
    await weft.control.onSessions('has label', ({ event, session }) =>
        ['closed', 'left', 'gone'].includes(event) ? there.delete(session) : there.add(session));
    await until(() => there.size === 3, 'all sessions');
    weft.on('state', ({ state }) => {
        if (state === 'disconnected') crowd.slice(1).forEach(one => one.close());
    });
    await a.end('SIGKILL');
    await until(() => weft.node === 'b' && there.size === 1, 'two ends');
    assert.deepEqual([...there], [crowd[0].id]);
}));

/** A network that a test can take away. */
class Network extends WebSocket {
    static isDown = false;
    static last;

    constructor(...words) {
        super(...words);
        Network.last = this;
        if (Network.isDown) this.terminate();
    }

    static cut() {
        Network.isDown = true;
        Network.last.terminate();
    }
}

test('a session that comes back knows whether it missed a request', () => withMesh(async mesh => {
    const a = await mesh.start('a'), other = await mesh.connect(a), heard = [], back = [];
    const weft = await mesh.connect(a, { WebSocket: Network, properties: { user: 'ada' } });
    await weft.handle('push', value => heard.push(value), { direct: true });
    weft.on('state', ({ state, recovered }) => state === 'open' && back.push(recovered));
    const push = value => other.requestMatching("user is 'ada'", 'push', value);
    for (const [value, outcome] of [[1, 'HANDLER_LOST'], [2, 'OK']]) {
        Network.cut();
        await until(async () => (await other.control.session(weft.id)).state === 'disconnected',
            'the node knows');
        const pushed = push(value);
        if (outcome !== 'OK') await pushed; // nobody waits so long for a client that is away
        Network.isDown = false;
        assert.equal((await pushed).parts[0].outcome, outcome);
        await until(() => back.length === value, 'the session again');
    }
    assert.deepEqual([back, heard], [[false, true], [2]]);
}));

test('a session goes on when its node is killed or stops', () => withMesh(async mesh => {
    const [a, b, c] = await trio(mesh), other = await mesh.connect(c);
    for (const [lost, signal, left] of [[a, 'SIGKILL', [b, c]], [b, 'SIGINT', [c]]]) {
        const weft = await mesh.connect([lost, ...left], { inOrder: true });
        const told = [], path = `alive/${lost.name}`, { id } = weft;
        await weft.handle(path, () => weft.node);
        await weft.subscribe(`${path}/+`, value => told.push(value));
        await other.set(`${path}/x`, 1);
        await until(() => told.length === 1, 'the first value');
        await until(async () => { // what has no copy yet would be lost
            const { [lost.name]: counters } = await other.control.counters(lost.name);
            return !counters.copies_due;
        }, 'all have their copies');
        await lost.end(signal);
        await until(() => weft.state === 'open' && weft.node !== lost.name, 'another node');
        assert.equal(weft.id, id);
        await served(other, path);
        assert.equal(await other.request(path), weft.node);
        await until(() => other.set(`${path}/x`, 2).then(() => true, () => false), 'a new value');
        await until(() => told.at(-1) === 2, 'the new value');
        assert.deepEqual(told, [1, 2]);
    }
}));

test('nobody notices a node that drains', () => withMesh(async mesh => {
    const drains = ['--set', 'drain.limit=20s'];
    const a = await mesh.start('a', ...drains), b = await mesh.start('b', ...drains);
    const other = await mesh.connect(b), told = [], states = [], ROUNDS = 300;
    const weft = await mesh.connect([a, b], { inOrder: true });
    weft.on('state', ({ state }) => states.push(state));
    await weft.handle('echo', value => value);
    await other.handle('other', value => value);
    await weft.subscribe('count', value => told.push(value));
    await Promise.all([served(other, 'echo'), served(weft, 'other')]);
    const ended = until(() => weft.node === 'b', 'the move');
    for (let i = 1; i <= ROUNDS; i++) {
        if (i === 20) a.end('SIGTERM');
        const [x, y] = await Promise.all([weft.request('other', i), other.request('echo', i),
            until(() => other.set('count', i).then(() => true,
                error => error.code !== 'CLUSTER_REPARTITION' && Promise.reject(error)), 'a SET')]);
        assert.deepEqual([x, y], [i, i]);
    }
    await ended;
    await a.ended;
    await until(() => told.at(-1) === ROUNDS, 'the last value');
    assert.deepEqual(told, Array.from({ length: ROUNDS }, (_, i) => i + 1));
    assert.ok(!states.includes('disconnected'), states.join(' '));
}));

test('a busy program is sent less, and gets each last value', () => withMesh(async mesh => {
    const node = await mesh.start('a');
    const slow = await mesh.connect(node), fast = await mesh.connect(node);
    const last = new Map(), TOPICS = 1500, ROUNDS = 3;
    let free, heard = 0;
    const isFree = new Promise(resolve => {
        free = resolve;
    });
    await slow.subscribe('busy/**', (value, { path }) => {
        heard++;
        last.set(path, value);
        return isFree;
    });
    for (let round = 1; round <= ROUNDS; round++)
        await Promise.all(Array.from({ length: TOPICS }, (_, i) =>
            fast.set(`busy/${i}`, round, { policy: 'always' })));
    const { conflated, queueMessages } = await fast.control.session(slow.id);
    assert.ok(heard < TOPICS && queueMessages > 0 && conflated > 0,
        `told ${heard}, ${queueMessages} wait, ${conflated} were merged`);
    free();
    await until(() => last.size === TOPICS && [...last.values()].every(value => value === ROUNDS),
        'the last value of each topic');
    assert.ok(heard < TOPICS * ROUNDS);
}));
