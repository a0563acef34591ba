// workers.mjs - handlers that block, hang or lose their permission, and graceful shutdown.
import assert from 'node:assert/strict';
import test from 'node:test';
import { block } from './_clock.mjs';
import { FakeMesh, sleep, text, turn, until } from './_fake_node.mjs';

const DENIED = { code: 33 }, CONFLICT = { code: 38 };
const URLS = ['ws://127.0.0.1:1/weft', 'ws://127.0.0.1:2/weft'];
const WITHDRAWAL = { kind: 'UNREGISTER', fields: { kind: 1, path: 'a/b' } };
const never = () => new Promise(() => {});
const request = (correlation, ms = 60000, path = 'a/b') => ({ kind: 'REQUEST', correlation,
    fields: { path, type: 2, timeout_ms: ms }, body: text(correlation) });
const login = (correlation, ms) =>
    ({ kind: 'AUTHENTICATE', correlation, fields: { name: 'db', timeout_ms: ms } });
const numbers = messages => messages.map(({ correlation }) => Number(correlation));
const sent = (mesh, kind) => mesh.messages.filter(message => message.kind === kind);

async function start(context, answer, options = {}) {
    const mesh = new FakeMesh(), ended = [];
    const { send } = mesh.WebSocket.prototype;
    mesh.WebSocket.prototype.send = function (frame) {
        send.call(this, frame);
        if (mesh.messages.at(-1).kind === 'PING') mesh.sayTo(this, { kind: 'PONG' });
    };
    const client = await mesh.connect({ inOrder: true, ...options }, URLS);
    context.after(() => client.close());
    client.on('ended', ({ path }) => ended.push(path));
    const [stop] = await Promise.all([client.handle('a/b', answer), mesh.done('REGISTER')]);
    return { mesh, client, stop, ended };
}

/** Returns a handler that blocks for 100 ms and records its values. */
const blocking = started => value => {
    started.push(value);
    block(100);
};

function gate() {
    let open;
    return Object.assign(new Promise(resolve => void (open = resolve)), { open });
}

async function refuse(mesh, fields) {
    const registrations = await mesh.all('REGISTER');
    for (const { correlation } of registrations) mesh.say({ kind: 'ERROR', correlation, fields });
    return registrations.length;
}

// ---- blocking and hung handlers ----

test('a request that expires behind a blocking handler is not started', async context => {
    const started = [], { mesh } = await start(context, blocking(started));
    mesh.say(request(1, 150), request(2, 150), request(3, 150), request(4));
    assert.deepEqual(numbers(await mesh.all('RESPONSE')), [1, 2, 4]);
    assert.deepEqual(started, ['1', '2', '4']);
});

for (const platform of ['Node.js', 'a hidden page'])
    test(`a CANCEL deep in the socket is read before the next start, in ${platform}`, async t => {
        const started = [], { mesh } = await start(t, blocking(started));
        const { setImmediate: immediate, MessageChannel: Channel } = globalThis;
        t.after(() => Object.assign(globalThis,
            { setImmediate: immediate, MessageChannel: Channel }));
        if (platform !== 'Node.js') {
            globalThis.setImmediate = undefined;
            globalThis.MessageChannel = class {
                port1 = { close() {} };
                port2 = { postMessage: () => immediate(() => this.port1.onmessage()) };
            };
        }
        const began = Date.now();
        for (const number of [1, 2, 3]) mesh.say(request(number));
        for (const correlation of [9, 9, 9, 9, 2, 9, 9, 9, 9, 9]) {
            mesh.say({ kind: 'CANCEL', correlation });
            await new Promise(immediate);
        }
        for (let turns = 0; turns < 5; turns++) await new Promise(immediate);
        globalThis.setImmediate = immediate;
        assert.deepEqual([started, Date.now() - began], [['1', '3'], 200], 'without any timer');
    });

test('a CANCEL is also read first if a handler has blocked after an await', async context => {
    const started = [], { mesh } = await start(context, async value => {
        started.push(value);
        await null;
        block(500);
    });
    mesh.say(request(1));
    await turn();
    mesh.say(request(2));
    mesh.say({ kind: 'CANCEL', correlation: 2 });
    await sleep(1);
    assert.deepEqual(started, ['1']);
});

test('each response leaves before the next blocking handler starts', async context => {
    const seen = [], { mesh, client } = await start(context, async () => {
        seen.push(sent(mesh, 'RESPONSE').length);
        block(100);
    });
    await Promise.all([client.handle('fast', () => 1), mesh.done('REGISTER')]);
    mesh.say(request(1), request(2), request(3, 60000, 'fast'), request(4));
    await sleep(1);
    assert.deepEqual(seen, [0, 1, 3]);
});

test('fast handlers start at once, and their responses share a frame', async context => {
    let count = 0;
    const { mesh } = await start(context, () => ++count);
    mesh.say(request(1), request(2), request(3));
    assert.equal(count, 3);
    await turn();
    assert.deepEqual(numbers(mesh.frames.at(-1)), [1, 2, 3]);
});

test('logins wait and expire too, and see the time that is left', async context => {
    const left = [], { mesh, client } = await start(context, blocking([]));
    const decide = each => left.push(each.timeout) && each.allow();
    await Promise.all([client.handleLogins('db', decide), mesh.done('REGISTER')]);
    mesh.say(request(1), login(1, 50), login(2, 1000));
    assert.deepEqual([numbers(await mesh.all('DECISION')), left], [[2], [900]]);
});

test('other callbacks keep their place among waiting requests', async context => {
    const order = [], { mesh, client, stop } = await start(context, blocking(order));
    client.on('permissions', () => order.push('event'));
    const stopped = stop().then(() => order.push('stopped'));
    const { correlation } = await mesh.heard('UNREGISTER');
    mesh.say(request(1), request(2), { kind: 'PERMISSIONS_CHANGED' }, request(3),
        { kind: 'DONE', correlation });
    await stopped;
    assert.deepEqual(order, ['1', '2', 'event', '3', 'stopped']);
});

test('a close drops waiting requests, but not the replies behind them', async context => {
    const started = [], { mesh, client } = await start(context, blocking(started));
    const call = client.request('x'), { correlation } = await mesh.heard('REQUEST');
    mesh.say(request(1), request(2),
        { kind: 'RESPONSE', correlation, fields: { outcome: 0, type: 2 }, body: text('yes') },
        { kind: 'GOODBYE', fields: { reason: 1 } });
    assert.equal(await call, 'yes');
    await sleep(1);
    assert.deepEqual([started, client.state], [['1'], 'closed']);
});

for (const [what, epoch] of [['are answered after a resumption', 0], ['end with their node', 1]])
    test(`waiting requests ${what}`, async context => {
        const started = [], { mesh } = await start(context, blocking(started));
        mesh.welcome = { ...mesh.welcome, epoch };
        mesh.say(...Array.from({ length: 20 }, (_, at) => request(at + 1)));
        mesh.cut();
        await sleep(5000);
        const responses = sent(mesh, 'RESPONSE').filter(({ socket }) => socket === mesh.socket);
        assert.equal(responses.length, epoch ? 0 : 20);
    });

test('in a move, waiting requests are answered over their own connection', async context => {
    const { mesh, client } = await start(context, () => block(3)), former = mesh.socket;
    mesh.welcome = { ...mesh.welcome, epoch: 1, node: 'b' };
    mesh.say({ kind: 'MOVE' }, ...Array.from({ length: 20 }, (_, at) => request(at + 1)));
    await until(() => client.node === 'b', 'the move');
    assert.deepEqual((await mesh.all('RESPONSE')).map(({ socket }) => socket === former),
        Array(20).fill(true));
});

test('a hung request leaves the window at its deadline, without a CANCEL', async context => {
    let signal;
    const { mesh } = await start(context, (_, each) => (signal = each.signal) && never(),
        { window: 1 });
    await mesh.all('GRANT');
    mesh.say(request(1, 2000));
    await sleep(1900);
    assert.deepEqual([await mesh.all('GRANT'), signal.aborted], [[], false]);
    assert.equal((await mesh.heard('GRANT')).fields.messages_limit, 1);
    assert.ok(signal.aborted);
});

test('a pending call adds no credit while requests wait, but does afterwards', async context => {
    const limits = async () => (await mesh.all('GRANT')).map(each => each.fields.messages_limit);
    const started = [], { mesh, client } = await start(context, value => {
        blocking(started)(value);
        return never();
    }, { window: 4 });
    client.request('x', 1, { timeout: 60000 }).catch(() => {});
    await limits();
    mesh.say(request(1), request(2), request(3), request(4));
    assert.deepEqual([started, sent(mesh, 'GRANT')], [['1'], []]);
    assert.deepEqual([await limits(), started.length], [[1], 4]);
});

test('no request of a pack starts after a handler has closed the client', async context => {
    const started = [], { mesh, client } = await start(context, value => {
        blocking(started)(value);
        void client.close();
    });
    const body = Uint8Array.of(1, 0, 0, 0, ...text(1), 1, 0, 0, 0, ...text(2));
    mesh.say({ ...request(1), kind: 'REQUESTS', body });
    await sleep(1000);
    assert.deepEqual(started, ['1']);
});

// ---- shutdown ----

test('shutdown serves until the node confirms, and finishes what it holds', async context => {
    const work = gate(), decision = gate();
    const { mesh, client } = await start(context, () => work);
    await Promise.all([client.handleLogins('db', () => decision), mesh.done('REGISTER'),
        client.handleMissing('m', () => {}), mesh.done('REGISTER')]);
    const results = Promise.all([client.shutdown(), client.shutdown()]);
    await assert.rejects(client.handle('new', never), { code: 'SESSION_CLOSED' });
    await sleep(100);
    mesh.say(request(1), login(2, 9000));
    for (let count = 0; count < 3; count++) await mesh.done('UNREGISTER');
    for (const each of [work, decision]) {
        await sleep(100);
        assert.equal(client.state, 'open');
        each.open('done');
    }
    assert.deepEqual(await results, [true, true]);
    assert.deepEqual(mesh.messages.map(({ kind }) => kind).filter(kind => kind !== 'GRANT'),
        ['HELLO', 'RESPONSE', 'DECISION', 'GOODBYE']);
    assert.equal(await client.shutdown(), true);
});

for (const [what, ms] of [['its time limit', 3000], ['close()', 0]])
    test(`${what} ends a shutdown, and cancels the rest`, async context => {
        let signal;
        const { mesh, client } = await start(context, (_, it) => (signal = it.signal) && never());
        mesh.say(request(1));
        const began = Date.now(), result = client.shutdown({ timeout: '3s' });
        await mesh.done('UNREGISTER');
        if (!ms) await client.close();
        assert.deepEqual([await result, signal.aborted, client.state], [false, true, 'closed']);
        assert.ok(Math.abs(Date.now() - began - ms) < 100);
    });

test('shutdown returns at once after close, and without a connection', async context => {
    for (const end of [(_, client) => client.close(), mesh => mesh.cut()]) {
        const { mesh, client } = await start(context, never), began = Date.now();
        await assert.rejects(client.shutdown({ timeout: 'soon' }), { code: 'INVALID_ARGUMENT' });
        mesh.isDown = () => true;
        await end(mesh, client);
        assert.deepEqual([await client.shutdown(), Date.now() - began], [true, 0]);
    }
});

for (const epoch of [0, 1])
    test(`shutdown reconnects for a response, and restores nothing (${epoch})`, async context => {
        const work = gate(), { mesh, client } = await start(context, () => work);
        mesh.say(request(1));
        const result = client.shutdown();
        await mesh.done('UNREGISTER');
        mesh.say({ kind: 'GRANT', fields: { received_seq: 2 } });
        Object.assign(mesh, { isDown: () => true, welcome: { ...mesh.welcome, epoch } }).cut();
        work.open();
        await sleep(500);
        mesh.isDown = undefined;
        await result;
        assert.deepEqual([sent(mesh, 'RESPONSE').length, sent(mesh, 'REGISTER')], [1 - epoch, []]);
    });

for (const awaits of [true, false])
    test(`a handler ${awaits ? 'awaits' : 'starts'} the shutdown`, async context => {
        let signal;
        const result = gate(), { mesh, client } = await start(context, async (value, each) => {
            if (value === '1') return sleep(500);
            signal = each.signal;
            const stopping = client.shutdown({ timeout: 3000 }).then(result.open);
            return await (awaits ? stopping : sleep(1000));
        });
        const began = Date.now();
        mesh.say(request(1), request(2));
        await mesh.done('UNREGISTER');
        assert.deepEqual([await result, signal.aborted, client.state], [!awaits, awaits, 'closed']);
        assert.deepEqual(numbers(sent(mesh, 'RESPONSE')), awaits ? [1] : [1, 2]);
        assert.ok(Math.abs(Date.now() - began - (awaits ? 3000 : 1000)) < 100);
    });

test('work that is lost with its node has not finished', async context => {
    const { mesh, client } = await start(context, never);
    mesh.say(request(1));
    const result = client.shutdown();
    await mesh.done('UNREGISTER');
    Object.assign(mesh, { welcome: { ...mesh.welcome, epoch: 1 } }).cut();
    assert.equal(await result, false);
});

test('in a move, shutdown closes only after the former node has the responses', async context => {
    const work = gate(), { mesh, client } = await start(context, () => work), former = mesh.socket;
    mesh.say(request(1));
    const result = client.shutdown(), began = Date.now();
    await mesh.done('UNREGISTER');
    mesh.welcome = { ...mesh.welcome, epoch: 1, node: 'b' };
    mesh.say({ kind: 'MOVE' });
    await until(() => client.node === 'b', 'the move');
    work.open();
    await mesh.heard('RESPONSE');
    assert.deepEqual(await mesh.all('GOODBYE'), []);
    mesh.sayTo(former, { kind: 'GOODBYE', fields: { reason: 1, is_drained: true } });
    assert.deepEqual([await result, Date.now() - began < 2000], [true, true]);
});

// ---- withdrawn handlers ----

test('a withdrawn handler is registered again with backoff, and reported once', async context => {
    const { mesh, ended } = await start(context, () => 'ok');
    mesh.say(WITHDRAWAL);
    for (const least of [1000, 2000, 4000, 4000]) {
        const began = Date.now();
        while (await refuse(mesh, DENIED) === 0) assert.ok(Date.now() - began <= least * 1.25);
        assert.ok(Date.now() - began >= least);
    }
    await sleep(3000);
    await mesh.done('REGISTER');
    mesh.say(request(1));
    assert.equal((await mesh.heard('RESPONSE')).fields.outcome, 0);
    await sleep(20000);
    assert.deepEqual([ended, await mesh.all('REGISTER')], [['a/b'], []]);
});

test('a handler that the next node denies is registered again too', async context => {
    const { mesh, ended } = await start(context, never);
    Object.assign(mesh, { welcome: { ...mesh.welcome, epoch: 1 } }).cut();
    await sleep(1000);
    assert.equal(await refuse(mesh, DENIED), 1);
    await mesh.done('REGISTER');
    assert.deepEqual(ended, ['a/b']);
});

test('the parent path serves for a withdrawn handler, and stop ends the attempts', async t => {
    const served = [], { mesh, client, stop } = await start(t, () => served.push('child'));
    await Promise.all([client.handle('a', () => served.push('parent')), mesh.done('REGISTER')]);
    mesh.say(WITHDRAWAL, request(1));
    await sleep(1300);
    mesh.say(request(2));
    assert.equal(await refuse(mesh, DENIED), 1);
    await turn();
    await stop();
    await sleep(20000);
    assert.deepEqual([served, await mesh.all('REGISTER')], [['parent', 'parent'], []]);
});

for (const state of ['absent', 'pending', 'restored'])
    test(`the program replaces a withdrawn handler that is ${state}`, async context => {
        const { mesh, client, stop } = await start(context, () => 'old');
        mesh.say(WITHDRAWAL);
        if (state !== 'absent') await mesh[state === 'pending' ? 'heard' : 'done']('REGISTER');
        await Promise.all([client.handle('a/b', () => 'new'),
            state === 'absent' ? mesh.done('REGISTER') : refuse(mesh, CONFLICT)]);
        await stop();
        mesh.say(request(1));
        assert.deepEqual([...(await mesh.heard('RESPONSE')).body], [...text('new')]);
        await sleep(6000);
        assert.deepEqual([sent(mesh, 'REGISTER'), sent(mesh, 'UNREGISTER')], [[], []]);
        await assert.rejects(client.handle('a/b', never), { code: 'HANDLER_CONFLICT' });
    });

test('a failed replacement ends the attempts, and leaves no registration', async context => {
    const { mesh, client } = await start(context, never);
    mesh.say(WITHDRAWAL);
    await mesh.done('REGISTER');
    await Promise.all([assert.rejects(client.handle('a/b', never)), refuse(mesh, DENIED)]);
    await mesh.done('UNREGISTER');
    await sleep(20000);
    assert.deepEqual(await mesh.all('REGISTER'), []);
});

test('the options of a replacement take effect', async context => {
    const { mesh, client } = await start(context, never);
    mesh.say(WITHDRAWAL);
    await mesh.done('REGISTER');
    const replacing = client.handle('a/b', never, { shared: true });
    await mesh.done('UNREGISTER');
    assert.ok((await mesh.done('REGISTER')).fields.is_shared);
    await replacing;
});
