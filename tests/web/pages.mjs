// pages.mjs - the client in a page: its heartbeat timeouts, and the back/forward cache.
/* global Event, EventTarget, setInterval, clearInterval */
import assert from 'node:assert/strict';
import test from 'node:test';

Object.defineProperty(process.versions, 'node', { value: '' }); // the client reads it on import
const { answer, SESSION, sleep } = await import('./_fake_node.mjs');
const { announcement, open } = await import('./_heartbeats.mjs');

/** Opens a client in a new page. One object stands in for the window and the document. */
async function openPage(context, { visibilityState = 'visible', ...more } = {}) {
    const page = globalThis.document = Object.assign(new EventTarget(), { visibilityState });
    globalThis.addEventListener = page.addEventListener.bind(page);
    const fire = (...names) => names.forEach(name => page.dispatchEvent(new Event(name)));
    return { page, fire, ...await open(context, more) };
}

for (const [what, setup, seconds] of [
    ['a visible page', {}, 9], ['a background tab', { visibilityState: 'hidden' }, 47],
    ['a page with one address', { urls: 'ws://a' }, 47],
])
    test(`${what} leaves a hung node after ${seconds} s`, async context => {
        const { client, patience } = await openPage(context, setup);
        const busy = setInterval(() => client.emit('cursor', new Uint8Array(1000)), 100);
        const took = await patience();
        clearInterval(busy);
        assert.equal(took, seconds);
    });

test('an announced frame gets time by its size, until it has arrived', async context => {
    const { mesh, patience } = await openPage(context);
    mesh.say(announcement(600000));
    assert.equal(await patience(), 77);
    mesh.say(announcement(600000));
    mesh.say({ kind: 'DONE', correlation: 99 });
    assert.equal(await patience(), 9);
});

test('an upload gets the long timeout, until a PING behind it is answered', async context => {
    const { mesh, client, patience } = await openPage(context);
    for (const [isConfirmed, seconds] of [[true, 9], [false, 47]]) {
        await mesh.all('PING');
        await client.emit('photo', new Uint8Array(20000));
        const { correlation } = await mesh.heard('PING');
        mesh.say({ kind: 'PONG', correlation: isConfirmed ? correlation : correlation - 1 });
        assert.equal(await patience(), seconds);
    }
});

test('a long task does not make a page miss the PONG that waits for it', async context => {
    const { mesh } = await openPage(context), { now } = Date;
    await sleep(6500);
    await mesh.heard('PING');
    Date.now = () => now() + 2500;
    await sleep(1000);
    Date.now = now;
    assert.equal(mesh.sockets.length, 1);
});

for (const events of [['pagehide'], ['pagehide', 'freeze']])
    test(`after ${events.join(' and ')}, the session waits for pageshow`, async context => {
        const { mesh, client, page, fire } = await openPage(context);
        let asked;
        page.addEventListener('pagehide', () => (asked = client.request('order', 'tea')));
        await mesh.heard('HELLO');
        fire(...events);
        if (events.includes('freeze')) assert.equal(mesh.socket.readyState, 3);
        await sleep(5000);
        assert.deepEqual([client.state, mesh.sockets.length], ['disconnected', 1]);
        assert.deepEqual(await mesh.all('GOODBYE'), []);
        const request = await mesh.heard('REQUEST');
        Object.assign(mesh.welcome, { received_seq: 2, recovered: true });
        fire('pageshow');
        assert.equal((await mesh.heard('HELLO')).fields.session, SESSION);
        assert.deepEqual(await mesh.all('REQUEST'), []);
        mesh.say(answer(request, 'done'));
        assert.equal(await asked, 'done');
        assert.equal(mesh.socket.url, 'ws://a/weft?node=a');
    });

for (const [what, options, event] of [
    ['a named session', { name: 'till' }, 'pagehide'], ['a frozen background tab', {}, 'freeze'],
])
    test(`${what} keeps its connection`, async context => {
        const { mesh, fire } = await openPage(context, { options });
        fire(event);
        await sleep(1000);
        assert.equal(mesh.sockets[0].readyState, 1);
    });

test('a session that is closed for good is logged, unless the page listens', async context => {
    for (const listens of [false, true]) {
        const { mesh, client } = await openPage(context);
        const { mock } = context.mock.method(console, 'error', () => {});
        if (listens) client.on('close', () => {});
        mesh.say({ kind: 'GOODBYE', fields: { reason: 2 } });
        assert.deepEqual([client.state, mock.callCount()], ['closed', listens ? 0 : 1]);
    }
});
