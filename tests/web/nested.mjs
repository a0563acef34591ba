// nested.mjs - requests that a handler makes inherit the deadline and cancellation of its own.
import assert from 'node:assert/strict';
import test from 'node:test';
import { answer, FakeMesh, sleep, text } from './_fake_node.mjs';

const NO_HANDLER = 3, CLUSTER_ROUTING = 42;

async function open(context) {
    const mesh = new FakeMesh(), client = await mesh.connect();
    context.after(() => client.close());
    return { mesh, client };
}

/** Registers a handler, and sends it the request 7, which has 3 s. */
async function serve({ mesh, client }, handler) {
    await Promise.all([client.handle('job', handler), mesh.done('REGISTER')]);
    mesh.say({ kind: 'REQUEST', correlation: 7, body: text('x'),
        fields: { path: 'job', type: 2, timeout_ms: 3000 } });
}

/** Returns the timeout, in tenths of a second, and the parent of each new request. */
const children = async mesh => (await mesh.all('REQUEST')).map(({ fields }) =>
    [Math.round(fields.timeout_ms / 100), fields.parent]);
const failure = call => call.catch(({ code, mayHaveRun }) => [code, mayHaveRun]);
const refuse = (mesh, { correlation }, outcome) =>
    mesh.say({ kind: 'RESPONSE', correlation, fields: { outcome } });

test('a child has the remaining time, and names its parent', async context => {
    const own = await open(context), other = await open(context), { client } = own;
    await serve(own, async () => {
        await sleep(1000);
        await Promise.allSettled([client.request('a'), client.call('a', 1, { timeout: 500 }),
            client.requestMatching('all', 'a'), client.request('a', 1, { parent: null }),
            other.client.request('a')]);
    });
    await sleep(1000);
    assert.deepEqual(await children(own.mesh), [[20, 7], [5, 7], [20, 7], [100, undefined]]);
    assert.deepEqual(await children(other.mesh), [[20, undefined]]);
});

test('a parent can be given, as browsers must', async context => {
    const own = await open(context), { client } = own;
    let parent;
    await serve(own, (_, request) => new Promise(() => void (parent = request)));
    void Promise.allSettled([client.request('a'), client.request('a', 1, { parent })]);
    assert.deepEqual(await children(own.mesh), [[100, undefined], [30, 7]]);
    await assert.rejects(client.request('a', 1, { parent: 7 }), { code: 'INVALID_ARGUMENT' });
});

test('children are cancelled with their parent, and by their own signal', async context => {
    const own = await open(context), { mesh, client } = own, controller = new AbortController();
    const { promise: ends, resolve } = Promise.withResolvers();
    await serve(own, async () => {
        void failure(client.request('a', 1, { parent: null }));
        const calls = [client.request('a', 1, { signal: controller.signal }), client.request('a'),
            client.requestMatching('all', 'a')];
        resolve([...await Promise.all(calls.map(failure)), await failure(client.request('late'))]);
    });
    const numbers = (await mesh.all('REQUEST')).map(each => each.correlation);
    const cancelled = async () => (await mesh.all('CANCEL')).map(each => each.correlation);
    controller.abort();
    assert.deepEqual(await cancelled(), [numbers[1]]);
    mesh.say({ kind: 'CANCEL', correlation: 7 });
    assert.deepEqual(await cancelled(), numbers.slice(2));
    assert.deepEqual(await ends, [true, true, true, false].map(ran => ['CANCELLED', ran]));
    assert.deepEqual(await children(mesh), []);
});

test('an answered parent has no effect', async context => {
    const own = await open(context), { mesh, client } = own;
    await serve(own, () => {
        void failure(client.request('a'));
        setTimeout(() => failure(client.request('a')), 1000);
    });
    await mesh.heard('RESPONSE');
    mesh.say({ kind: 'CANCEL', correlation: 7 });
    await sleep(1000);
    assert.deepEqual(await children(mesh), [[30, 7], [100, undefined]]);
    assert.deepEqual(await mesh.all('CANCEL'), []);
});

test('wait ends with the parent', async context => {
    const own = await open(context), { mesh, client } = own, began = performance.now();
    let end;
    await serve(own, async () => {
        end = await failure(client.request('a', 1, { wait: '1m' }));
    });
    while (!end) for (const each of await mesh.all('REQUEST')) refuse(mesh, each, NO_HANDLER);
    assert.deepEqual(end, ['NO_HANDLER', false]);
    assert.ok(performance.now() - began < 3100);
});

test('wait covers a disconnected handler', async context => {
    const { mesh, client } = await open(context), call = client.request('a', 1, { wait: '20s' });
    refuse(mesh, await mesh.heard('REQUEST'), CLUSTER_ROUTING);
    mesh.say(answer(await mesh.heard('REQUEST'), 'paid'));
    assert.equal(await call, 'paid');
});
