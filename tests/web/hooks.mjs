// hooks.mjs - the options `aroundRequest` and `aroundHandler`.
import assert from 'node:assert/strict';
import { AsyncLocalStorage } from 'node:async_hooks';
import test from 'node:test';
import { readRequestHeaders } from '../../web/client/headers.js';
import { WeftError } from '../../web/client/weft.js';
import { answer, FakeMesh, sleep, text } from './_fake_node.mjs';
import { HANDLER_ERROR, OK, read, REJECTED, script } from './_streams.mjs';
import { cancel, request } from './_workers.mjs';

const storage = new AsyncLocalStorage();
const headersOf = ({ fields }) => readRequestHeaders(fields.headers);
const refuse = () => {
    throw new WeftError('REJECTED', 'no');
};

async function start(context, hooks, handler) {
    const mesh = new FakeMesh(), client = await mesh.connect(hooks);
    context.after(() => client.close());
    if (handler) await Promise.all([client.handle('a', handler), mesh.done('REGISTER')]);
    return { mesh, client };
}

/** Returns a hook that records how each call ends. */
const recording = (ends, before) => async (call, next) => {
    before?.(call);
    ends.push(await storage.run('span', next).then(() => 'OK', error => error.message));
};

test("every kind of request passes the hook, in its caller's context", async context => {
    const ends = [], headers = [['own', '1']];
    const { mesh, client } = await start(context, { aroundRequest: recording(ends, call =>
        call.headers.push([call.path, `${storage.getStore()} ${call.filter} ${call.isStream}`])) });
    const [value, , stream] = storage.run('ada', () => [client.request('p', 1, { headers }),
        client.requestMatching('all', 'q'), client.stream('r')]);
    const { ended } = read(stream), sent = await mesh.all('REQUEST');
    assert.deepEqual(sent.map(headersOf), [[['own', '1'], ['p', 'ada undefined false']],
        [['q', 'ada all false']], [['r', 'ada undefined true']]]);
    mesh.say(answer(sent[0], 'ok'), answer(sent[1], ''), script(sent[2].correlation, ['a'])[0]);
    await sleep(1);
    assert.deepEqual([await value, ends, headers.length], ['ok', ['OK', 'OK'], 1]);
    await client.close();
    assert.equal((await ended).incomplete, true);
    assert.match(ends[2], /incomplete after 1 pieces/);
});

test('leaving a stream ends the call without an error', async context => {
    const ends = [], { mesh, client } = await start(context, { aroundRequest: recording(ends) });
    const stream = client.stream('p');
    read(stream);
    await mesh.heard('REQUEST');
    await stream.return();
    assert.equal((await mesh.all('CANCEL')).length, 1);
    assert.deepEqual(ends, ['OK']);
});

test('a hook that neither awaits nor returns keeps the outcome', async context => {
    const hook = (_, next) => void next();
    const { mesh, client } = await start(context, { aroundRequest: hook, aroundHandler: hook },
        async value => value === '1' ? 'ok' : refuse());
    mesh.say(request(1), request(2));
    assert.deepEqual((await mesh.all('RESPONSE')).map(({ fields, body }) => [fields.outcome, body]),
        [[OK, text('ok')], [REJECTED, text('')]]);
    await assert.rejects(client.request('p'), { code: 'TIMEOUT' });
});

test('mistakes in a hook fail the call', async context => {
    for (const [hook, message] of [[() => {}, /without calling next/], [refuse, /^no$/],
        [(call, next) => (call.headers.name = 'x', next()), /is a list/]]) {
        const { mesh, client } = await start(context, { aroundRequest: hook });
        await assert.rejects(client.request('p'), { message });
        await assert.rejects(client.stream('p').next(), { message });
        assert.deepEqual(await mesh.all('REQUEST'), []);
    }
    let calls = 0;
    const { mesh } = await start(context,
        { aroundHandler: (_, next) => next().then(next), exposeErrors: true }, () => ++calls);
    mesh.say(request(1));
    assert.match((await mesh.heard('RESPONSE')).fields.message, /next\(\) once/);
    assert.equal(calls, 1);
    await assert.rejects(new FakeMesh().connect({ aroundHandler: 1 }), /must be a function/);
});

test("the handler's hook lasts until the end of its stream", async context => {
    const ends = [], stores = [];
    const { mesh } = await start(context, { aroundHandler: recording(ends) }, async function* () {
        try {
            yield* ['a', 'b'];
        } finally {
            stores.push(storage.getStore());
        }
    });
    mesh.say(request(1, { window: 1 }), request(2, { window: 1 }));
    await sleep(1000);
    assert.deepEqual(ends, []);
    mesh.say({ kind: 'STREAM_ACK', correlation: 1, fields: { consumed: 69 } });
    assert.equal((await mesh.heard('RESPONSE')).fields.outcome, OK);
    mesh.say(cancel(2));
    assert.equal((await mesh.heard('RESPONSE')).fields.outcome, HANDLER_ERROR);
    assert.deepEqual([ends, stores], [['OK', 'the stream was cancelled'], ['span', 'span']]);
});
