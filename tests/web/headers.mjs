// headers.mjs - the headers of requests and responses, and affinity keys.
import assert from 'node:assert/strict';
import test from 'node:test';
import { readHeaders, writeHeaders } from '../../web/client/headers.js';
import { WeftError } from '../../web/client/weft.js';
import { answer, FakeMesh, SESSION, text } from './_fake_node.mjs';

const PAIRS = [['trace', '7'], ['tag', 'é'], ['tag', '']], BYTES = writeHeaders(PAIRS, Infinity);
const REJECTED = 1, HANDLER_ERROR = 2;

async function start(context) {
    const mesh = new FakeMesh(), client = await mesh.connect({ exposeErrors: true });
    context.after(() => client.close());
    return { mesh, client };
}

/** Passes one request to a handler, and returns the fields of its response. */
async function serve(context, handler, fields) {
    const { mesh, client } = await start(context);
    await Promise.all([client.handle('a', handler), mesh.done('REGISTER')]);
    mesh.say({ kind: 'REQUEST', correlation: 1, fields: { path: 'a', type: 2, ...fields } });
    const { fields: { outcome, message, headers } } = await mesh.heard('RESPONSE');
    return { outcome, message, headers: readHeaders(headers) };
}

test('call() returns the headers, and request() only the value', async context => {
    const { mesh, client } = await start(context);
    for (const [method, headers, expected] of [['request', BYTES, 'yes'],
        ['call', BYTES, { value: 'yes', headers: PAIRS }],
        ['call', undefined, { value: 'yes', headers: [] }]]) {
        const result = client[method]('a', 1, { affinity: 'ada', headers: PAIRS });
        const sent = await mesh.heard('REQUEST'), response = answer(sent, 'yes');
        assert.deepEqual([sent.fields.affinity, readHeaders(sent.fields.headers)], ['ada', PAIRS]);
        mesh.say({ ...response, fields: { ...response.fields, headers } });
        assert.deepEqual(await result, expected);
    }
});

test('an error and a part carry the headers of their response', async context => {
    const { mesh, client } = await start(context), headers = { trace: '7' };
    const direct = client.request('a', 1, { to: SESSION, headers });
    const matching = client.requestMatching('all', 'a', 1, { headers });
    const [first, second] = await mesh.all('REQUEST'), { correlation } = second;
    for (const { fields } of [first, second])
        assert.deepEqual(readHeaders(fields.headers), [['trace', '7']]);
    const fields = { session: SESSION, outcome: REJECTED, headers: BYTES };
    mesh.say({ kind: 'RESPONSE', correlation: first.correlation, fields },
        { kind: 'PART', correlation, fields }, { kind: 'RESPONSE', correlation });
    await assert.rejects(direct, { code: 'REJECTED', headers: PAIRS });
    assert.deepEqual((await matching).parts[0].headers, PAIRS);
});

test('bad headers and keys are refused before they are sent', async context => {
    const { mesh, client } = await start(context), code = 'INVALID_ARGUMENT';
    for (const [options, message] of [
        [{ headers: { ':correlation': 'x' } }, /reserved/], [{ headers: 'a' }, /pairs/],
        [{ headers: { 'WeFt-id': 'x' } }, /"WeFt-id" is reserved/],
        [{ headers: { a: 1 } }, /pairs/],
        [{ headers: { a: '\0' } }, /pairs/], [{ affinity: 0 }, /must be a string/],
        [{ affinity: 'é'.repeat(129) }, /affinity has 258 bytes/],
        [{ affinity: 'a', to: SESSION }, /omit it/],
    ]) await assert.rejects(client.call('a', 1, options), { code, message });
    await assert.rejects(client.requestMatching('all', 'a', 1, { affinity: 'a' }), { code });
    await assert.rejects(client.request('a', 1, { headers: { a: 'x'.repeat(32768) } }),
        { code: 'LIMIT_REACHED' });
    assert.deepEqual(await mesh.all('REQUEST'), []);
});

test('a handler sees the key and the headers, or empty ones', async context => {
    const seen = [], look = (_, { affinity, headers }) => seen.push([affinity, headers]);
    await serve(context, look, { affinity_used: 'ada', headers: BYTES });
    assert.deepEqual((await serve(context, look)).headers, []);
    assert.deepEqual(seen, [['ada', PAIRS], ['', []]]);
});

test('the requests of a pack do not share their headers', async context => {
    const { mesh, client } = await start(context);
    await Promise.all([mesh.done('REGISTER'), client.handle('a',
        (_, { headers, responseHeaders }) => responseHeaders.push(headers.shift()))]);
    mesh.say({ kind: 'REQUESTS', correlation: 1, fields: { path: 'a', type: 2, headers: BYTES },
        body: Uint8Array.of(1, 0, 0, 0, ...text(1), 1, 0, 0, 0, ...text(2)) });
    assert.deepEqual((await mesh.all('RESPONSE')).map(({ fields }) => readHeaders(fields.headers)),
        [[PAIRS[0]], [PAIRS[0]]]);
});

for (const [outcome, error] of [[0], [REJECTED, new WeftError('REJECTED')], [HANDLER_ERROR, 'no']])
    test(`a response with outcome ${outcome} has the handler's headers`, async context => {
        const response = await serve(context, (_, request) => {
            request.responseHeaders = { trace: '7' };
            request.responseHeaders.push(...PAIRS.slice(1));
            if (error) throw error;
        });
        assert.deepEqual([response.outcome, response.headers], [outcome, PAIRS]);
    });

test("a rethrown error does not pass on another response's headers", async context => {
    const response = await serve(context, () => {
        throw Object.assign(new WeftError('REJECTED'), { headers: PAIRS });
    });
    assert.deepEqual(response.headers, []);
});

test('bad response headers fail a success, and do not hide a rejection', async context => {
    for (const [spoil, pattern] of [
        [headers => headers.push(['weft-id', '1']), /reserved/],
        [headers => headers.push(['a', 'x'.repeat(40000)]), /more than 32768 bytes/],
        [headers => Object.assign(headers, { trace: '7' }), /is a list/],
    ]) {
        const response = await serve(context, (_, request) => spoil(request.responseHeaders));
        assert.deepEqual([response.outcome, response.headers], [HANDLER_ERROR, []]);
        assert.match(response.message, pattern);
    }
    assert.deepEqual(await serve(context, (_, { responseHeaders }) => {
        responseHeaders.push([':a', '1']);
        throw new WeftError('REJECTED', 'sold out');
    }), { outcome: REJECTED, message: 'sold out', headers: [] });
});
