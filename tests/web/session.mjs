// session.mjs - the JavaScript client keeps its session: one frame a turn, resuming, another node,
// refusals, credit. Against a node that the test plays.
import assert from 'node:assert/strict';
import test from 'node:test';
import { Addresses } from '../../web/client/addresses.js';
import { ERRORS, REASONS } from '../../web/client/wire.js';
import { answer, FakeMesh, SESSION, sleep, text, turn, until } from './_fake_node.mjs';

test('what is said in one turn leaves in one frame', async () => {
    const mesh = new FakeMesh(), client = await mesh.connect();
    const answers = Promise.all(['x', 'y', 'z'].map(path => client.request(path, 1)));
    await turn();
    const frame = mesh.frames.find(messages => messages[0].kind === 'REQUEST');
    assert.deepEqual(frame.map(({ fields }) => fields.path), ['x', 'y', 'z']);
    mesh.say(...frame.map(request => answer(request, request.fields.path)));
    assert.deepEqual(await answers, ['x', 'y', 'z']);
    client.close();
    assert.equal((await mesh.heard('GOODBYE')).fields.reason, 1);
});

test('a lost connection is resumed, and only what the node lacks is said again', async () => {
    const mesh = new FakeMesh(), client = await mesh.connect(), states = [];
    client.on('state', ({ state, resumed, recovered }) => states.push([state, resumed, recovered]));
    const first = client.request('first'), second = client.request('second');
    await mesh.heard('REQUEST');
    mesh.say({ kind: 'UPDATE', fields: { path: 'a', type: 2, term: 1, instance: 1, n: 1 } });
    mesh.messages = [];
    mesh.welcome = { ...mesh.welcome, token: undefined, received_seq: 1, resumed_seq: 1,
        recovered: true };
    mesh.cut();
    const third = client.request('third');
    const hello = await mesh.heard('HELLO');
    assert.equal(hello.fields.session, SESSION);
    assert.equal(hello.fields.received_seq, 1);
    assert.equal(hello.fields.token.length, 32);
    const again = [await mesh.heard('REQUEST'), await mesh.heard('REQUEST')];
    assert.deepEqual(again.map(({ fields }) => fields.path), ['second', 'third']);
    mesh.say(answer({ correlation: again[0].correlation - 1 }, '1'), answer(again[0], '2'),
        answer(again[1], '3'));
    assert.deepEqual(await Promise.all([first, second, third]), ['1', '2', '3']);
    assert.deepEqual(states, [['disconnected', undefined, undefined], ['open', true, true]]);
    client.close();
});

test('another node takes the session over', async () => {
    const mesh = new FakeMesh(), client = await mesh.connect();
    const handling = client.handle('served', () => 1);
    const listening = client.control.onMembers(() => {});
    await mesh.done('REGISTER');
    await mesh.done('LISTEN');
    await Promise.all([handling, listening]);
    const asked = client.request('asked');
    const repeated = client.request('again', 1, { idempotent: true });
    const failed = assert.rejects(asked, { code: 'OUTCOME_UNKNOWN', mayHaveRun: true });
    await mesh.heard('REQUEST');
    mesh.say({ kind: 'GRANT', fields: { received_seq: 4 } }); // it has both
    mesh.welcome = { ...mesh.welcome, token: undefined, epoch: 1, node: 'b' };
    mesh.cut();
    const waiting = client.request('waiting');
    mesh.messages = [];
    mesh.frames = [];
    assert.equal((await mesh.heard('HELLO')).fields.epoch, undefined);
    await mesh.heard('REGISTER');
    await mesh.heard('LISTEN');
    const requests = [await mesh.heard('REQUEST'), await mesh.heard('REQUEST')];
    assert.deepEqual(requests.map(({ fields }) => fields.path), ['again', 'waiting']);
    assert.deepEqual(mesh.frames.map(([{ kind }]) => kind).slice(0, 2), ['HELLO', 'GRANT'],
        'a frame leaves at once: only then the session moves');
    mesh.say(...requests.map(request => answer(request, 'ok')));
    assert.deepEqual(await Promise.all([repeated, waiting]), ['ok', 'ok']);
    await failed;
    assert.deepEqual([client.id, client.node], [SESSION, 'b']);
    mesh.cut();
    assert.equal((await mesh.heard('HELLO')).fields.epoch, 1);
    client.close();
});

test('what a stopping node has not handled goes to the next one', async () => {
    const mesh = new FakeMesh();
    const client = await mesh.connect({}, ['ws://127.0.0.1:1/weft', 'ws://127.0.0.1:2/weft']);
    const handled = client.request('handled'), left = client.request('left');
    const before = mesh.socket.url;
    const failed = assert.rejects(handled, { code: 'OUTCOME_UNKNOWN' });
    await mesh.heard('REQUEST');
    await mesh.heard('REQUEST');
    mesh.welcome = { ...mesh.welcome, epoch: 1 };
    mesh.say({ kind: 'GOODBYE', fields: { reason: 10, received_seq: 1 } });
    const again = await mesh.heard('REQUEST');
    assert.equal(again.fields.path, 'left');
    assert.notEqual(new URL(mesh.socket.url).port, new URL(before).port);
    mesh.say(answer(again, 'ok'));
    assert.equal(await left, 'ok');
    await failed;
    client.close();
});

test('a node that keeps running is not reported as stopping', async () => {
    for (const [fields, expected] of [[{}, / is stopping$/],
        [{ cause: 2 }, / closed the connection$/],
        [{ cause: 1, text: 'rebalancing' }, / closed the connection: rebalancing$/]]) {
        const mesh = new FakeMesh(), client = await mesh.connect(), reasons = [];
        client.on('state', ({ why }) => reasons.push(why));
        mesh.say({ kind: 'GOODBYE', fields: { reason: 10, ...fields } });
        await until(() => reasons.length > 0, 'the connection is lost');
        client.close();
        assert.match(reasons[0], expected);
    }
});

test('a session leaves a node that drains, and nothing is lost', async () => {
    const mesh = new FakeMesh(), urls = ['ws://127.0.0.1:1/weft', 'ws://127.0.0.1:2/weft'];
    const client = await mesh.connect({ inOrder: true }, urls), a = mesh.socket, told = [];
    const handling = client.handle('served', value => value);
    await mesh.done('REGISTER');
    const subscribing = client.subscribe('t', (value, { gone }) => told.push(gone ?? value));
    await mesh.done('SUBSCRIBE');
    await Promise.all([handling, subscribing]);
    const update = (n, value) => ({ kind: 'UPDATE', body: text(value),
        fields: { path: 't', type: 2, term: 1, instance: 1, n } });
    const asked = client.request('slow'), request = await mesh.heard('REQUEST');
    mesh.say(update(1, 'one'));

    mesh.welcome = { ...mesh.welcome, epoch: 1, node: 'b', token: undefined };
    mesh.say({ kind: 'MOVE' });
    await until(() => client.node === 'b', 'the other node');
    const b = mesh.socket;
    assert.notEqual(a, b);
    assert.equal((await mesh.done('REGISTER')).socket, b);
    assert.equal((await mesh.done('SUBSCRIBE')).socket, b);
    const later = client.request('later');
    assert.equal((await mesh.heard('REQUEST')).socket, b, 'what is new goes there');

    mesh.sayTo(b, update(3, 'three'), { kind: 'SNAPSHOTS_SENT' });
    mesh.sayTo(a, update(2, 'two'), update(3, 'three'), update(4, 'four'));
    mesh.sayTo(a, { kind: 'DONE', correlation: (await mesh.heard('ACK')).correlation });
    await turn();
    mesh.sayTo(b, update(4, 'four'), update(5, 'five'));
    assert.deepEqual(told, ['one', 'two', 'three', 'four', 'five'], 'each once, in order');

    mesh.sayTo(a, { kind: 'REQUEST', correlation: 9, fields: { path: 'served', type: 2 } });
    assert.equal((await mesh.heard('RESPONSE')).socket, a, 'answers go where the request was');
    mesh.sayTo(a, answer(request, 'slow answer'));
    assert.equal(await asked, 'slow answer');
    mesh.sayTo(a, { kind: 'GOODBYE', fields: { reason: 11 } });
    await turn();
    assert.deepEqual([a.readyState, b.readyState, client.state], [3, 1, 'open']);
    client.close();
    await assert.rejects(later, { code: 'SESSION_CLOSED' });
});

test('what a draining node has not answered in the end is unknown', async () => {
    const mesh = new FakeMesh(), client = await mesh.connect(), a = mesh.socket;
    const lost = assert.rejects(client.request('lost'), { code: 'OUTCOME_UNKNOWN' });
    const first = client.set('x', 1);
    await mesh.heard('SET');
    mesh.welcome = { ...mesh.welcome, epoch: 1, node: 'b' };
    mesh.say({ kind: 'MOVE' });
    await until(() => client.node === 'b', 'the other node');
    const second = client.set('x', 2);
    await turn();
    assert.ok(!mesh.messages.some(({ kind }) => kind === 'SET'), 'it waits for the first one');
    const set = { kind: 'TOPIC', fields: { code: 0, term: 1, instance: 1, n: 1 } };
    mesh.sayTo(a, { ...set, correlation: 3 });
    await first;
    const { correlation, socket } = await mesh.heard('SET');
    mesh.sayTo(socket, { ...set, correlation });
    await second;
    a.readyState = 3;
    a.onclose({ reason: '' });
    await lost;
    assert.equal(client.state, 'open');
    client.close();
});

test('a session that is over is followed by a new one', async () => {
    const mesh = new FakeMesh(), client = await mesh.connect();
    const other = '3333333333333333-4444444444444444';
    mesh.greet = hello => hello.fields.session
        ? { kind: 'REFUSED', fields: { code: 5, text: 'no such session' } }
        : { kind: 'WELCOME', fields: { ...mesh.welcome, session: other } };
    mesh.cut();
    await until(() => client.id === other, 'the new session');
    client.close();
});

test('a request that is not sent by its deadline is never sent', async () => {
    const mesh = new FakeMesh(), client = await mesh.connect();
    mesh.isDown = () => true;
    mesh.cut();
    const began = Date.now();
    await assert.rejects(client.request('late', null, { timeout: 500 }),
        { code: 'TIMEOUT', mayHaveRun: false });
    assert.ok(Date.now() - began < 1000);
    mesh.isDown = undefined;
    await sleep(10000);
    assert.equal(client.state, 'open');
    assert.ok(!mesh.messages.some(({ kind }) => kind === 'REQUEST'));
    client.close();
});

for (const [epoch, kinds] of [[0, ['UNREGISTER', 'UNSUBSCRIBE']], [1, ['UNSUBSCRIBE']]])
    test(`what is stopped in a long outage ends at the node of epoch ${epoch}`, async context => {
        const mesh = new FakeMesh(), client = await mesh.connect();
        context.after(() => client.close());
        const stops = [client.handle('work', () => {}), client.subscribe('prices', () => {})];
        await mesh.done('REGISTER');
        await mesh.done('SUBSCRIBE');
        Object.assign(mesh.welcome, { epoch, recovered: epoch === 0, received_seq: 2 });
        mesh.isDown = () => true;
        mesh.cut();
        for (const stop of await Promise.all(stops))
            await assert.rejects(stop(), { code: 'TIMEOUT' });
        mesh.isDown = undefined;
        while (client.state !== 'open') await sleep(100);
        for (const kind of kinds) assert.equal((await mesh.all(kind)).length, 1, kind);
    });

test('what is stopped during its restoration does not return at the next node', async context => {
    const mesh = new FakeMesh(), client = await mesh.connect();
    context.after(() => client.close());
    const begun = [client.handle('work', () => {}), client.control.onSessions('all', () => {})];
    await mesh.done('REGISTER');
    await mesh.done('LISTEN');
    const stops = await Promise.all(begun);
    for (const epoch of [1, 2]) {
        mesh.messages = [];
        mesh.welcome.epoch = epoch;
        mesh.cut();
        await sleep(1000);
        for (const stop of stops.splice(0)) stop();
        await sleep(1);
        assert.deepEqual(mesh.messages.map(({ kind }) => kind).filter(kind => /REG|LIS/.test(kind)),
            ['REGISTER', 'LISTEN', 'UNREGISTER', 'UNLISTEN'], `epoch ${epoch}`);
    }
});

test('connect tells why it failed', async () => {
    const mesh = new FakeMesh();
    mesh.greet = () => ({ kind: 'REFUSED', fields: { code: 33, text: 'wrong password' } });
    await assert.rejects(mesh.connect(), { code: 'ACCESS_DENIED', message: 'wrong password' });
    mesh.isDown = () => true;
    await assert.rejects(mesh.connect({ connectTimeout: 50 }),
        /no session within .*nothing answers/);
    await assert.rejects(mesh.connect({}, 'ftp://x'), /begins with neither ws:/);
    mesh.greet = () => ({ kind: 'REFUSED', fields: { code: 45, text: 'not ready' } });
    mesh.isDown = undefined;
    await assert.rejects(mesh.connect({ connectTimeout: 50 }), /NOT_READY: not ready/);
});

test('an address that is down does not hide the refusal at another', () => {
    const addresses = new Addresses(['ws://a', 'ws://b'], true);
    const failNext = why => {
        addresses.current = addresses.next().url;
        return addresses.failed(why);
    };
    assert.equal(failNext('NOT_READY: not ready'), 'NOT_READY: not ready');
    assert.equal(failNext('nothing answers at ws://b'), 'NOT_READY: not ready');
    failNext('nothing answers');
    assert.equal(failNext('nothing answers'), 'nothing answers', 'both are down now');
    assert.match(failNext('nothing answers, or it refuses: certificate has expired'), /expired/);
    assert.match(failNext('NOT_READY: not ready'), /expired/);
});

test('a service leaves a node that hangs, with its session', async () => {
    const mesh = new FakeMesh(), urls = ['ws://127.0.0.1:1/weft', 'ws://127.0.0.1:2/weft'];
    const { now } = Date, client = await mesh.connect({ inOrder: true }, urls);
    let ahead = 6000;
    Date.now = () => now() + ahead;
    try {
        await mesh.heard('PING');
        ahead += 60000; // this program stood still: it asks again
        await mesh.heard('PING');
        assert.equal(client.state, 'open');
        mesh.welcome = { ...mesh.welcome, epoch: 1, node: 'b' };
        ahead += 2700;
        await until(() => client.node === 'b', 'the other node');
        assert.deepEqual([client.id, mesh.socket.url], [SESSION, urls[1]]);
    } finally {
        Date.now = now;
        client.close();
    }
});

test('a page that no node takes is told at once why', async () => {
    const mesh = new FakeMesh(), urls = ['ws://127.0.0.1:1/weft', 'ws://127.0.0.1:2/weft'];
    const refuse = () => setImmediate(() => mesh.cut({ code: 4403, reason: 'see web.origins' }));
    mesh.greet = () => {
        refuse();
        return { kind: 'PING' };
    };
    const { length } = mesh.sockets;
    await assert.rejects(mesh.connect({}, urls),
        { code: 'ACCESS_DENIED', message: /^This page may not connect: .*: see web.origins/ });
    assert.equal(mesh.sockets.length, length + 2, 'each address was tried once');
});

test('credentials that fail or hang delay a session, and end nothing', async () => {
    const mesh = new FakeMesh(), { setTimeout } = globalThis, asked = [];
    globalThis.setTimeout = (then, ms) => setTimeout(then, ms === 10000 ? 20 : ms); // no patience
    const credentials = async () => {
        asked.push(mesh.sockets.length);
        if (asked.length % 3 === 1) throw new TypeError('fetch failed');
        return asked.length % 3 === 2 ? new Promise(() => {}) : 'token';
    };
    try {
        const client = await mesh.connect({ credentials, connectTimeout: '20s' });
        mesh.cut();
        await until(() => client.state === 'open', 'the session again');
        assert.deepEqual(asked, [0, 0, 0, 1, 1, 1]);
        client.close();
        const failing = () => Promise.reject(new TypeError('fetch failed'));
        await assert.rejects(mesh.connect({ credentials: failing, connectTimeout: 50 }),
            { code: 'NOT_READY', message: /the credentials function failed: fetch failed/ });
    } finally {
        globalThis.setTimeout = setTimeout;
    }
});

test('a listener that throws stops nothing', async () => {
    const mesh = new FakeMesh(), client = await mesh.connect(), { queueMicrotask } = globalThis;
    const thrown = [], states = [];
    globalThis.queueMicrotask = then => queueMicrotask(() => {
        try {
            then();
        } catch (error) {
            thrown.push(error.message);
        }
    });
    const stop = client.on('state', ({ state }) => {
        throw new Error(`at ${state}`);
    });
    client.on('state', ({ state }) => states.push(state));
    mesh.cut();
    await until(() => client.state === 'open', 'the session again');
    await turn();
    globalThis.queueMicrotask = queueMicrotask;
    assert.deepEqual([thrown, states],
        [['at disconnected', 'at open'], ['disconnected', 'open']]);
    stop();
    client.close();
});

test('connect() may wait for ever, and close() for the node', async () => {
    const mesh = new FakeMesh(), states = [];
    const client = await mesh.connect({ connectTimeout: Infinity, reconnect: Infinity });
    assert.equal((await mesh.heard('HELLO')).fields.reconnect_ms, 2 ** 32 - 1);
    client.on('state', state => states.push(state));
    client.set('a', 1).catch(() => {});
    await client.close();
    assert.deepEqual(mesh.frames.slice(-2).map(([{ kind }]) => kind), ['SET', 'GOODBYE']);
    assert.equal(mesh.socket.readyState, 3);
    assert.deepEqual(states, [{ state: 'closed' }], 'no error: it was asked for');
    await assert.rejects(mesh.connect({ connectTimeout: 'soon' }),
        { message: "connectTimeout takes milliseconds or a string such as '5s', not \"soon\"" });
    await assert.rejects(mesh.connect({ reconnect: -1 }), { code: 'INVALID_ARGUMENT' });
});

test('a callback that waits for its own session ends with it', async () => {
    const mesh = new FakeMesh(), client = await mesh.connect();
    const subscribing = client.subscribe('a', () => client.set('b', 1));
    await mesh.done('SUBSCRIBE');
    await subscribing;
    mesh.say({ kind: 'UPDATE', fields: { path: 'a', type: 2, term: 1, instance: 1, n: 1 } });
    await mesh.heard('SET');
    await client.close(); // an error that nobody caught would fail the test
    await turn();
});

test('a session that was closed stays closed', async () => {
    const mesh = new FakeMesh(), client = await mesh.connect();
    const asked = assert.rejects(client.request('a'),
        { code: 'SESSION_CLOSED', message: 'go home' });
    mesh.say({ kind: 'GOODBYE', fields: { reason: 2, text: 'go home' } });
    await asked;
    assert.equal(client.state, 'closed');
    await assert.rejects(client.request('a'), { code: 'SESSION_CLOSED' });
});

test('callbacks that take long hold credit back, and answers still come', async () => {
    const mesh = new FakeMesh(), client = await mesh.connect();
    let free;
    const isFree = new Promise(resolve => {
        free = resolve;
    });
    const subscribing = client.subscribe('a/**', () => isFree);
    await mesh.done('SUBSCRIBE');
    await subscribing;
    await mesh.heard('GRANT');
    for (let n = 1; n <= 1024; n++)
        mesh.say({ kind: 'UPDATE', fields: { path: 'a/b', type: 2, term: 1, instance: 1, n } });
    const limit = () => mesh.messages.filter(({ kind }) => kind === 'GRANT').at(-1)?.fields;
    const mayCome = grant => grant.received_seq + grant.messages_limit;
    assert.ok(!limit() || mayCome(limit()) <= 1025, 'busy callbacks give no new credit');
    const asked = client.request('a');
    const request = await mesh.heard('REQUEST');
    assert.ok(mayCome(limit()) > 1025, 'there is credit for the answer');
    mesh.say(answer(request, 'ok'));
    assert.equal(await asked, 'ok');
    free();
    await until(() => limit().messages_limit > 1024 - 64, 'nearly the whole window');
    client.close();
});

test('limits have answers', async () => {
    const mesh = new FakeMesh(), client = await mesh.connect();
    const large = new Uint8Array(1 << 20), smaller = large.subarray(0, 1000000);
    await assert.rejects(client.request('a', large), { code: 'LIMIT_REACHED' });
    const waiting = Array.from({ length: 17 }, () =>
        client.request('a', smaller).catch(error => error.code));
    client.close();
    const codes = await Promise.all(waiting);
    assert.ok(codes.includes('OVERLOADED') && codes.includes('SESSION_CLOSED'));
    await assert.rejects(client.handle('a', 'no function'), { code: 'INVALID_ARGUMENT' });
});

test('a full outbox takes cancellations, responses and the end of a handler', async () => {
    const mesh = new FakeMesh(), client = await mesh.connect(), calls = [];
    const [stop] = await Promise.all([client.handle('a', () => 'ok'), mesh.done('REGISTER')]);
    for (let size = 1 << 19; size >= 1; size /= 2)
        for (let i = 0; i < 33; i++)
            calls.push(client.request('b', new Uint8Array(size)).catch(({ code }) => code));
    assert.deepEqual(new Set(await Promise.all(calls)), new Set(['TIMEOUT', 'OVERLOADED']));
    await mesh.heard('CANCEL');
    const stopped = stop(), request = { kind: 'REQUEST', fields: { path: 'a', type: 2 } };
    mesh.say({ ...request, correlation: 1 });
    assert.equal((await mesh.heard('RESPONSE')).fields.outcome, 0);
    await Promise.all([stopped, mesh.done('UNREGISTER')]);
    mesh.say({ ...request, correlation: 2 });
    assert.equal((await mesh.heard('RESPONSE')).fields.outcome, 1, 'REJECTED: it did not run');
    client.close();
});

test('a call that fails in a callback is logged, and does not end the process', async context => {
    const mesh = new FakeMesh(), client = await mesh.connect();
    const { mock } = context.mock.method(console, 'error', () => {});
    await Promise.all([client.handleMissing('a', () => client.request('b')),
        mesh.done('REGISTER')]);
    mesh.say({ kind: 'MISSING_TOPIC', fields: { selector: 'a', session: SESSION } });
    const { correlation } = await mesh.heard('REQUEST');
    mesh.say({ kind: 'RESPONSE', correlation, fields: { outcome: 7 } });
    await until(() => mock.calls[0]?.arguments[1].code === 'OVERLOADED', 'the log line');
    client.close();
});

test('neither a silent node nor a refusing one displaces a slow one', async () => {
    const mesh = new FakeMesh(), welcome = mesh.greet, began = Date.now();
    mesh.delayOf = url => ({ silent: 60000, slow: 900 })[new URL(url).hostname];
    mesh.greet = ({ socket }) => (socket.url.includes('slow') ? welcome()
        : { kind: 'REFUSED', fields: { code: 45 } });
    const client = await mesh.connect({ inOrder: true }, ['ws://silent', 'ws://slow', 'ws://full']);
    assert.ok(Date.now() - began < 1200, 'on the virtual clock');
    assert.deepEqual(mesh.sockets.filter(({ readyState }) => readyState < 2).map(({ url }) => url),
        ['ws://slow/weft']);
    assert.equal(mesh.sockets.filter(({ url }) => !url.includes('full')).length, 2);
    client.close();
});

test('a first login that no handler decides fails, and reports the delay', async () => {
    const mesh = new FakeMesh();
    mesh.greet = () => ({ kind: 'REFUSED', fields: { code: 33, retry_after_ms: 1000 } });
    await assert.rejects(mesh.connect(), { code: 'ACCESS_DENIED', retryAfter: 1000 });
});

test('a handler stops although its node hangs', async () => {
    const mesh = new FakeMesh(), client = await mesh.connect();
    const [stop] = await Promise.all([client.handle('a', () => 'ok'), mesh.done('REGISTER')]);
    await Promise.all([stop(), mesh.heard('UNREGISTER')]);
    mesh.say({ kind: 'REQUEST', correlation: 1, fields: { path: 'a', type: 2 } });
    assert.equal((await mesh.heard('RESPONSE')).fields.outcome, 1, 'REJECTED: it did not run');
    client.close();
});

test('the frame that commits a move registers the handlers', async () => {
    const mesh = new FakeMesh(), urls = ['ws://127.0.0.1:1/weft', 'ws://127.0.0.1:2/weft'];
    const client = await mesh.connect({ inOrder: true }, urls);
    await Promise.all([client.handle('valve', () => 1, { direct: true }), mesh.done('REGISTER')]);
    mesh.welcome = { ...mesh.welcome, epoch: 1, node: 'b' };
    mesh.say({ kind: 'MOVE' });
    await mesh.done('REGISTER');
    const kinds = mesh.frames.map(([first]) => first.kind);
    client.close();
    assert.equal(kinds[kinds.lastIndexOf('HELLO') + 1], 'REGISTER');
});

test('a named session that ended during a sleep is opened again', async () => {
    const mesh = new FakeMesh(), client = await mesh.connect({ name: 'w' });
    await Promise.all([client.handle('jobs', () => 1), mesh.done('REGISTER')]);
    mesh.welcome.session = '3333333333333333-4444444444444444';
    mesh.say({ kind: 'GOODBYE', fields: { reason: 3 } }); // connection_lost
    await mesh.done('REGISTER');
    assert.equal(client.id, mesh.welcome.session);
    mesh.say({ kind: 'GOODBYE', fields: { reason: 4 } }); // queue_limit_reached
    assert.equal(client.state, 'closed');
});

const DENIED = Number(Object.keys(ERRORS).find(code => ERRORS[code] === 'ACCESS_DENIED'));
const CLOSES = {
    answers: () => {},
    hangs: ({ socket }) => void (socket.send = socket.close = () => {}),
    resets: mesh => void (mesh.socket.send = () => setImmediate(() => mesh.cut({ code: 1006 }))),
    'is gone': mesh => mesh.cut(),
};
for (const [what, fail] of Object.entries(CLOSES))
    for (const options of [{}, { name: 'w' }, { name: 'w', expiry: 1000 }])
        test(`a close of ${JSON.stringify(options)} when the node ${what}`, async context => {
            const mesh = new FakeMesh(), warn = context.mock.method(console, 'warn', () => {});
            mesh.welcome.expiry_s = options.expiry && 1;
            const client = await mesh.connect(options);
            mesh.greet = () => ({ kind: 'REFUSED', fields: { code: DENIED, text: 'revoked' } });
            fail(mesh);
            assert.deepEqual(await Promise.all([client.close(), client.detach()]),
                [what === 'answers', what === 'answers']);
            assert.deepEqual(warn.mock.calls.map(call => call.arguments[0].split(': ')[1]),
                what === 'answers' ? [] : ['no node has confirmed the close']);
        });

const STOPPING = Number(Object.keys(REASONS).find(key => REASONS[key] === 'node_stopping'));
const MOVED = Number(Object.keys(REASONS).find(key => REASONS[key] === 'moved'));

/** Ends the connection, and waits for the next one: to another node, unless `isSame`. */
async function reconnect(mesh, client, end = () => mesh.cut(), isSame = false) {
    const count = mesh.sockets.length;
    if (!isSame) mesh.welcome = { ...mesh.welcome, epoch: count, node: `n${count}` };
    end();
    await until(() => mesh.sockets.length > count && client.state === 'open'
        && client.node === mesh.welcome.node, 'the next connection');
}

/** Moves the session, and ends the former connection with this GOODBYE or without one. */
async function move(mesh, client, fields) {
    const former = mesh.socket;
    await reconnect(mesh, client, () => mesh.say({ kind: 'MOVE' }));
    if (fields) mesh.sayTo(former, { kind: 'GOODBYE', fields });
    else former.onclose({ reason: '' });
}

// What follows an emit of level 0, and the result of close().
const AFTER_EMIT = {
    'two failovers': [false, async (mesh, client) => {
        await reconnect(mesh, client);
        await Promise.all([client.emit('a', 2), turn()]);
        await reconnect(mesh, client);
    }],
    'a failover that drops only calls, and resends what waited': [true, async (mesh, client) => {
        mesh.say({ kind: 'GRANT', fields: { received_seq: 1, messages_limit: 1, bytes_limit: 1 } });
        const failed = assert.rejects(client.emit('a', 2, { delivery: 1 }));
        await mesh.heard('EMIT');
        await reconnect(mesh, client, () => {
            mesh.cut();
            client.emit('a', 3);
        });
        await failed;
    }],
    'a resumption': [true, (mesh, client) => reconnect(mesh, client, undefined, true)],
    'a stop of the node': [true, (mesh, client) => reconnect(mesh, client,
        () => mesh.say({ kind: 'GOODBYE', fields: { reason: STOPPING, received_seq: 1 } }))],
    'a move': [true, (mesh, client) => move(mesh, client, { reason: MOVED })],
    'a stop during a move':
        [true, (mesh, client) => move(mesh, client, { reason: STOPPING, received_seq: 1 })],
    'a crash during a move': [false, (mesh, client) => move(mesh, client)],
};
for (const [what, [expected, run]] of Object.entries(AFTER_EMIT))
    test(`a close after an emit and ${what} is ${expected}`, async context => {
        const mesh = new FakeMesh(), warn = context.mock.method(console, 'warn', () => {});
        const client = await mesh.connect({}, ['ws://127.0.0.1:1/weft', 'ws://127.0.0.1:2/weft']);
        await Promise.all([client.emit('a', 1), mesh.heard('EMIT')]);
        await run(mesh, client);
        assert.equal(await client.close(), expected);
        assert.deepEqual(warn.mock.calls.map(call => call.arguments[0].includes('may be lost')),
            expected ? [] : [true]);
    });
