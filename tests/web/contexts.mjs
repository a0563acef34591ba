// contexts.mjs - each call into the program starts with the AsyncLocalStorage values that its
// callback was registered with, and its own values reach no other call.
import assert from 'node:assert/strict';
import { AsyncLocalStorage } from 'node:async_hooks';
import test from 'node:test';
import { FakeMesh, SESSION, sleep } from './_fake_node.mjs';

const user = new AsyncLocalStorage(), CALLS = [1, 2, 3];
const request = correlation => ({ kind: 'REQUEST', correlation, fields: { path: 'a', type: 2 } });
const login = correlation =>
    ({ kind: 'AUTHENTICATE', correlation, fields: { name: 'a', timeout_ms: 10000 } });
const update = n => ({ kind: 'UPDATE', fields: { path: 'a', type: 2, term: 1, instance: 9, n } });
const job = seq => ({ kind: 'DELIVER',
    fields: { path: 'a', type: 2, origin: 9, position: seq, seq, delivery: 1 } });
const EMITTED = { emitted: true, delivery: 1 };

/** Kinds of callbacks. Each calls enter(), and then check() wherever it continues. */
const CALLBACKS = {
    plain: enter => void enter(),
    async: async enter => {
        const check = enter();
        await sleep(1);
        check();
    },
    thenable: enter => {
        const check = enter();
        return { then: resolve => resolve(check()) };
    },
};

/** Returns a callback, and the users that its calls have started as. */
function record(run) {
    const seen = [];
    const enter = () => {
        const own = `call ${seen.push(user.getStore())}`;
        user.enterWith(own);
        return () => void (user.getStore() !== own && seen.push(`${own} lost its user`));
    };
    return { seen, callback: () => run(enter) };
}

async function start(context, options, opener = 'opener') {
    const mesh = new FakeMesh(), client = await user.run(opener, () => mesh.connect(options));
    context.after(() => client.close());
    return { mesh, client };
}

function fail() {
    user.enterWith('failed attempt');
    throw new Error('no');
}

for (const [what, kind, register, message] of [
    ['requests', 'REGISTER', (client, then) => client.handle('a', then), request],
    ['requests with concurrency', 'REGISTER',
        (client, then) => client.handle('a', then, { concurrency: 1 }), request],
    ['logins', 'REGISTER', (client, then) => client.handleLogins('a', then), login],
    ['missing topics', 'REGISTER', (client, then) => client.handleMissing('a', then),
        n => ({ kind: 'MISSING_TOPIC', fields: { selector: `a/${n}`, session: SESSION } })],
    ['topics', 'SUBSCRIBE', (client, then) => client.subscribe('a', then), update],
    ['emitted messages', 'SUBSCRIBE', (client, then) => client.subscribe('a', then, EMITTED), job],
    ['dead letters', 'SUBSCRIBE', (client, deadLetter) =>
        client.subscribe('a', fail, { ...EMITTED, maxAttempts: 1, deadLetter }), job],
    ['members', 'LISTEN', (client, then) => client.control.onMembers(then), (n, correlation) =>
        ({ kind: 'EVENT', correlation, fields: { what: 2, event: 1, node: `n${n}` } })],
    ['sessions', 'LISTEN', (client, then) => client.control.onSessions('all', then),
        (n, correlation) => ({ kind: 'EVENT', correlation,
            fields: { what: 1, event: 1, session: SESSION.replaceAll('2', n) } })],
    ['rooms', 'LISTEN', (client, then) => client.room('a').watch(then),
        n => ({ kind: 'EVENT', fields: { what: 4, event: 3, room: 'a', users: 1000 + n } })],
    ['parts', 'REQUEST',
        (client, onPart) => void client.requestMatching('all', 'a', 1, { onPart }).catch(() => {}),
        (_, correlation) =>
            ({ kind: 'PART', correlation, fields: { session: SESSION, outcome: 1 } })],
    ['events', '', (client, then) => client.on('permissions', then),
        () => ({ kind: 'PERMISSIONS_CHANGED' })],
    ['pushed topics', '', (client, then) => client.on('pushed', then), update],
])
    for (const [name, run] of Object.entries(CALLBACKS))
        test(`${what} do not share a context: ${name} callback`, async context => {
            context.mock.method(console, 'error', () => {});
            const { mesh, client } = await start(context), { seen, callback } = record(run);
            const registered = user.run('registrar', () => register(client, callback));
            const sent = kind && await (kind === 'REQUEST' ? mesh.heard(kind) : mesh.done(kind));
            await registered;
            user.run('reader', () => {
                mesh.say(...CALLS.map(n => message(n, sent.correlation)));
                assert.equal(user.getStore(), 'reader');
            });
            await sleep(1000);
            assert.deepEqual(seen, CALLS.map(() => 'registrar'));
        });

for (const name of ['credentials', 'onFailure'])
    test(`${name} starts from the context of connect()`, async context => {
        const { seen, callback } = record(CALLBACKS.async);
        const waited = user.run('clock', () => sleep(10000)); // virtual timers share its context
        const { mesh } = await start(context, { [name]: callback }, name);
        mesh.isDown = () => true;
        user.run('reader', () => mesh.cut());
        await waited;
        assert.ok(seen.length > 1);
        assert.deepEqual(new Set(seen), new Set([name]));
    });

test('the batches of a trace do not share a context', async context => {
    const { mesh, client } = await start(context), { seen, callback } = record(CALLBACKS.plain);
    user.run('registrar', () => client.control.trace(callback)).catch(() => {});
    for (let count = 0; count < CALLS.length; count++) {
        const { correlation } = await mesh.heard('COMMAND');
        mesh.say({ kind: 'RESULT', correlation, fields: { code: 0 } });
    }
    await sleep(1);
    assert.deepEqual(seen, CALLS.map(() => 'registrar'));
});

test("the listeners of a request's signal run in the context of that request", async context => {
    const { mesh, client } = await start(context), seen = [];
    let count = 0;
    await Promise.all([mesh.done('REGISTER'), client.handle('a', (_, incoming) => {
        user.enterWith(`call ${++count}`);
        incoming.signal.addEventListener('abort', () => seen.push(user.getStore()));
        return new Promise(() => {});
    })]);
    mesh.say(...CALLS.map(request));
    await sleep(1);
    mesh.say(...CALLS.map(correlation => ({ kind: 'CANCEL', correlation })));
    assert.deepEqual(seen, CALLS.map(n => `call ${n}`));
});
