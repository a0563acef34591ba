// lifetimes.mjs - how subscriptions and registrations begin and end: on a node that has suspended
// its grants, with a signal that outlives the client, and in a loop that is left.
import assert from 'node:assert/strict';
import { getEventListeners } from 'node:events';
import test from 'node:test';
import { ERRORS } from '../../web/client/wire.js';
import { FakeMesh, sleep, text, until } from './_fake_node.mjs';

const NOT_READY = Number(Object.keys(ERRORS).find(code => ERRORS[code] === 'NOT_READY'));
const SUSPENDED = 'this node has suspended grants until it has caught up with writes.min_members';
const ignore = () => {};
const STANDING = [
    ['subscribe', 'SUBSCRIBE', (client, options) => client.subscribe('ch', ignore, options)],
    ['subscribe with emitted', 'SUBSCRIBE',
        (client, options) => client.subscribe('ch', ignore, { emitted: true, ...options })],
    ['handle', 'REGISTER', (client, options) => client.handle('ch', ignore, options)],
    ['watch', 'LISTEN', (client, options) => client.room('ch').watch(ignore, options)],
];

/** Connects to the node a. The node b takes the session over if it is asked. */
async function open(context, options) {
    const mesh = new FakeMesh();
    const client = await mesh.connect({ inOrder: true, ...options }, ['ws://a', 'ws://b']);
    context.after(() => client.close());
    Object.assign(mesh.welcome, { epoch: 1, node: 'b' });
    return { mesh, client };
}

function refuse(mesh, { socket, correlation }) {
    mesh.sayTo(socket,
        { kind: 'ERROR', correlation, fields: { code: NOT_READY, text: SUSPENDED } });
}

for (const [name, kind, call] of [
    ...STANDING, ['enter', 'REGISTER', client => client.room('ch').enter()],
    ['history', 'FETCH', client => client.history('ch')],
    ['publish', 'SET', client => client.publish('ch', 1)],
    ['emit', 'EMIT', client => client.emit('ch', 1, { delivery: 1 })],
])
    test(`with retry, ${name} leaves a node that has suspended its grants`, async context => {
        const { mesh, client } = await open(context, { retry: true }), called = call(client);
        let message;
        while ((message = await mesh.heard(kind)).socket === mesh.sockets[0]) refuse(mesh, message);
        mesh.say({ kind: 'DONE', correlation: message.correlation });
        await called;
        assert.equal(client.node, 'b');
    });

for (const [retry, seconds] of [[false, 0], [true, 5]])
    test(`with retry ${retry}, that refusal is reported after ${seconds} s`, async context => {
        const { mesh, client } = await open(context, { retry }), start = Date.now();
        let error;
        mesh.isDown = () => true;
        client.subscribe('ch', ignore, { timeout: '5s' }).catch(caught => (error = caught));
        while (!error) for (const message of await mesh.all('SUBSCRIBE')) refuse(mesh, message);
        assert.deepEqual([error.code, Math.round((Date.now() - start) / 1000)],
            ['NOT_READY', seconds]);
    });

test('a room that was left meanwhile is not entered by a retry', async context => {
    const { mesh, client } = await open(context, { retry: true });
    const entered = client.room('ch').enter();
    refuse(mesh, await mesh.heard('REGISTER'));
    void client.room('ch').leave();
    await entered;
    assert.deepEqual(await mesh.all('REGISTER'), []);
});

for (const [name, kind, call] of [
    ...STANDING,
    ['onMembers', 'LISTEN', (client, options) => client.control.onMembers(ignore, options)],
    ['a paused loop', 'SUBSCRIBE', (client, options) => client.subscribe('ch', options).next()],
])
    test(`close() releases the signal of ${name}`, async context => {
        const { mesh, client } = await open(context), { signal } = new AbortController();
        const called = call(client, { signal });
        await mesh.done(kind);
        mesh.say({ kind: 'UPDATE', fields: { path: 'ch', type: 2, term: 1, instance: 1, n: 1 },
            body: text('hello') });
        await called;
        await client.close();
        assert.deepEqual(getEventListeners(signal, 'abort'), []);
    });

test('a loop survives a timeout, and return() ends it while next() waits', async context => {
    const { mesh, client } = await open(context), loop = client.subscribe('ch'), next = loop.next();
    await mesh.done('SUBSCRIBE');
    await Promise.race([next, sleep(1000)]);
    assert.deepEqual(await mesh.all('UNSUBSCRIBE'), []);
    const returned = loop.return();
    await mesh.done('UNSUBSCRIBE');
    assert.deepEqual([(await next).done, (await returned).done], [true, true]);
});

test('a handler can await close() while the program does too', async context => {
    const { mesh, client } = await open(context);
    let closed = 0;
    const close = () => client.close().then(() => closed++), handled = client.handle('quit', close);
    await mesh.done('REGISTER');
    await handled;
    mesh.say({ kind: 'REQUEST', correlation: 7,
        fields: { path: 'quit', handler_path: 'quit', type: 2 } });
    void close();
    await until(() => closed === 2, 'both calls');
});
