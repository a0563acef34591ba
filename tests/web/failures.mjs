// failures.mjs - what callers and the log learn of a handler's exception, and how a worker ends.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import test from 'node:test';
import { format } from 'node:util';
import { connect, WeftError } from '../../web/client/weft.js';
import { ERRORS } from '../../web/client/wire.js';
import { FakeMesh, sleep } from './_fake_node.mjs';
import { HANDLER_ERROR, REJECTED } from './_streams.mjs';
import { cancel, request } from './_workers.mjs';

const HIDDEN = 'the handler failed; see its log', NO_HANDLER = 3, OVERLOADED = 7;
const CLOSED_BY_CONTROLLER = 2;

async function serve(context, answer, options) {
    const mesh = new FakeMesh(), client = await mesh.connect(options), logged = [];
    context.after(() => client.close());
    context.mock.method(console, 'error', (...words) => logged.push(format(...words)));
    const [stop] = await Promise.all([client.handle('a', answer), mesh.done('REGISTER')]);
    const ask = async fields => {
        mesh.say(request(1, fields));
        return (await mesh.heard('RESPONSE')).fields;
    };
    return { mesh, client, logged, stop, ask };
}

const throwing = error => () => {
    throw error;
};

test('an exception is logged with its stack and path, and its text is hidden', async context => {
    const { ask, logged } = await serve(context, function priceOf(order) {
        return order.legs[0];
    });
    assert.deepEqual(await ask({ path: 'a/%c\n' }), { outcome: HANDLER_ERROR, message: HIDDEN });
    assert.equal(logged.length, 1);
    assert.match(logged[0], /^weft: the handler of "a\/%c\\n" failed: TypeError.*\n.*priceOf/);
});

test('only a WeftError for callers is deliberate', async context => {
    for (const error of [Object.assign(new Error('secret'), { code: 'REJECTED', appCode: 'A' }),
        new WeftError('NO_HANDLER', 'secret'), 'secret', null, Object.create(null)]) {
        const { ask, logged } = await serve(context, throwing(error));
        assert.deepEqual(await ask(), { outcome: HANDLER_ERROR, message: HIDDEN });
        assert.equal(logged.length, 1);
    }
});

test('exposeErrors sends the text, and still logs it', async context => {
    for (const [error, message] of [[new Error('secret'), 'secret'],
        [Object.create(null), HIDDEN]]) {
        const { ask, logged } = await serve(context, throwing(error), { exposeErrors: true });
        assert.deepEqual(await ask(), { outcome: HANDLER_ERROR, message });
        assert.equal(logged.length, 1);
    }
});

test('deliberate errors reach the caller, and are not logged', async context => {
    const other = (await import('../../web/client/errors.js?copy')).ProgramError;
    for (const [error, fields] of [
        [new WeftError('REJECTED', 'no', { appCode: 'A.b-1_' }), { app_code: 'A.b-1_' }],
        [new other('REJECTED', 'no'), {}],
        [new WeftError('OVERLOADED', 'no'), { is_overloaded: true }],
        [new WeftError('HANDLER_ERROR', 'no', { appCode: 'A' }),
            { outcome: HANDLER_ERROR, app_code: 'A' }],
    ]) {
        const { ask, logged } = await serve(context, throwing(error));
        assert.deepEqual(await ask(), { outcome: REJECTED, message: 'no', ...fields });
        assert.deepEqual(logged, []);
    }
});

test('an invalid application code is an error where it is created', () => {
    for (const appCode of ['', 'out of stock', 'ä', 'a\n', 'x'.repeat(65), 404, null])
        assert.throws(() => new WeftError('REJECTED', 'no', { appCode }),
            { code: 'INVALID_ARGUMENT', message: /1 to 64/ });
    assert.throws(() => new WeftError('OVERLOADED', 'no', { appCode: 'A' }), /requires the code/);
    assert.throws(() => new WeftError('REJECTED', 'no', { app_code: 'A' }), /as appCode/);
});

test('the type ErrorCode has every code of the wire', () => {
    const types = readFileSync(new URL('../../web/client/weft.d.ts', import.meta.url), 'utf8');
    const names = /type ErrorCode =[^;]*/.exec(types)[0].match(/(?<=')\w+(?=')/g);
    assert.deepEqual(['OK', ...names], Object.values(ERRORS));
});

test('the error of an inner call never claims that the outer one had no effect', async context => {
    for (const [inner, outer, lines] of [
        [{ outcome: REJECTED }, { message: `${HIDDEN} (REJECTED)` }, 1],
        [{ outcome: OVERLOADED }, { message: `${HIDDEN} (OVERLOADED)` }, 1],
        [{ outcome: NO_HANDLER }, { message: `${HIDDEN} (NO_HANDLER)` }, 1],
        [{ outcome: HANDLER_ERROR }, { message: `${HIDDEN} (HANDLER_ERROR)` }, 1],
        [{ outcome: REJECTED, app_code: 'A' }, { message: 'inner', app_code: 'A' }, 0],
    ]) {
        const { mesh, client, ask, logged } = await serve(context, () => client.request('b'));
        const asked = ask(), { correlation } = await mesh.heard('REQUEST');
        mesh.say({ kind: 'RESPONSE', correlation, fields: { ...inner, message: 'inner' } });
        assert.deepEqual(await asked, { outcome: HANDLER_ERROR, ...outer });
        assert.equal(logged.length, lines);
    }
});

test('neither does the error with which a hook refuses an inner call', async context => {
    const { client, ask } = await serve(context, () => client.request('b'),
        { aroundRequest: throwing(new WeftError('OVERLOADED', 'the circuit is open')) });
    assert.deepEqual(await ask(), { outcome: HANDLER_ERROR, message: `${HIDDEN} (OVERLOADED)` });
});

test('a stream that has begun is neither rejected nor overloaded', async context => {
    for (const [code, appCode] of [['REJECTED', 'A'], ['OVERLOADED']]) {
        const { ask } = await serve(context, function* () {
            yield 1;
            throw new WeftError(code, 'no', { appCode });
        });
        const { outcome, app_code: sent, is_overloaded: isBusy } = await ask({ window: 65536 });
        assert.deepEqual([outcome, sent, isBusy], [HANDLER_ERROR, appCode, undefined]);
    }
});

test('a cancelled handler may abort silently, but its other errors are logged', async context => {
    for (const [errorOf, lines] of [[signal => signal.reason, 0], [() => new TypeError(), 1]])
        for (const isNodeLost of [false, true]) {
            const { mesh, logged } = await serve(context, async (_, { signal }) => {
                await once(signal, 'abort');
                throw errorOf(signal);
            });
            mesh.say(request(1));
            mesh.welcome = { ...mesh.welcome, epoch: 1 };
            if (isNodeLost) mesh.cut();
            else mesh.say(cancel(1));
            await sleep(2000);
            assert.equal(logged.length, lines);
        }
});

test('a handler reads its deadline', async context => {
    const seen = [];
    const { ask } = await serve(context, async (_, incoming) => {
        const start = Date.now();
        await sleep(300);
        seen.push(incoming.timeout, incoming.deadline - start);
        Object.assign(incoming, { deadline: 'own', timeout: 'data' });
        seen.push(incoming.deadline, incoming.timeout);
    });
    await ask({ timeout_ms: 2000 });
    assert.deepEqual(seen, [1700, 2000, 'own', 'data']);
});

test('a session that is closed for good is logged, and fails serveForever()', async context => {
    const { mesh, client, logged } = await serve(context, () => 1);
    const serving = client.serveForever();
    mesh.say({ kind: 'GOODBYE', fields: { reason: CLOSED_BY_CONTROLLER, text: 'maintenance' } });
    for (const promise of [serving, client.serveForever()])
        await assert.rejects(promise, { code: 'SESSION_CLOSED', reason: 'closed_by_controller' });
    assert.match(logged.join(), /^weft: the session is closed.*closed_by_controller.*maintenance$/);
});

test('serveForever() returns when the program has closed the client', async context => {
    for (const end of ['close', 'detach', 'shutdown', Symbol.asyncDispose]) {
        const { mesh, client, logged } = await serve(context, () => 1);
        const serving = client.serveForever();
        void client[end]();
        if (end === 'shutdown') await mesh.done('UNREGISTER');
        await serving;
        assert.deepEqual([client.state, mesh.socket.readyState, logged], ['closed', 3, []]);
    }
});

test('disposing of a client lets its shutdown finish', async context => {
    const { mesh, client, ask } = await serve(context, () => sleep(1000));
    const asked = ask(), isComplete = client.shutdown();
    await Promise.all([client[Symbol.asyncDispose](), mesh.done('UNREGISTER')]);
    assert.deepEqual([(await asked).outcome, await isComplete], [0, true]);
});

test('arguments in the form of other libraries are explained', async context => {
    const { mesh, client } = await serve(context, () => {});
    const warn = context.mock.method(console, 'warn', () => {});
    await assert.rejects(client.request('a', 1, { idempotent: 'false' }), /true or false/);
    await assert.rejects(connect('ws://a/weft,ws://b/weft'), /as an array/);
    client.request('a', 1, 5000).catch(() => {});
    await mesh.heard('REQUEST');
    assert.match(warn.mock.calls[0].arguments[0], /request\(\) ignores its last argument/);
});

test('the stack of a failed call has the function that awaits it', async context => {
    const { mesh, client } = await serve(context, () => {});
    async function lookUpUser() {
        await client.request('users/1');
    }
    const failure = lookUpUser().catch(error => error);
    const { correlation } = await mesh.heard('REQUEST');
    mesh.say({ kind: 'RESPONSE', correlation, fields: { outcome: NO_HANDLER } });
    assert.match((await failure).stack, /lookUpUser/);
});
