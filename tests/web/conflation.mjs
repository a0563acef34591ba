// conflation.mjs - slow callbacks and the option `window`, against a node that the test plays.
import assert from 'node:assert/strict';
import test from 'node:test';
import { MERGEABLE } from '../../web/client/codec.js';
import { FakeMesh, sleep, text } from './_fake_node.mjs';

const plain = (path, n, more) => ({ kind: 'UPDATE', body: text(`${path}${n}`),
    fields: { path, type: 2, term: 1, instance: 1, n, ...more } });
const marked = (...words) => ({ ...plain(...words), flags: MERGEABLE });
const removal = path => ({ kind: 'UNSUBSCRIBED', fields: { path, reason: 4 } });
const emitted = (value, fields) =>
    ({ kind: 'DELIVER', body: text(value), fields: { path: 'a', type: 2, origin: 9, ...fields } });
const CONFLATED = { emitted: true, conflate: true };
const series = (make, count) => Array.from({ length: count }, (_, at) => make('a', at + 1));

async function start(context, { work = () => sleep(250), isLoop = false, wanted = {},
    ...options } = {}) {
    const mesh = new FakeMesh(), seen = [];
    const client = await mesh.connect(options);
    const take = ({ value, gone, isResync }) => {
        seen.push(gone ?? value + (isResync ? '!' : ''));
        return work();
    };
    const loop = async () => {
        for await (const update of client.subscribe('**', wanted)) await take(update);
    };
    context.after(() => client.close());
    const stop = isLoop ? loop() : client.subscribe('**', (_, update) => take(update), wanted);
    await mesh.done('SUBSCRIBE');
    const after = ms => sleep(ms).then(() => seen.splice(0).join(' '));
    await after(1);
    return { mesh, client, after, stop };
}

for (const isLoop of [false, true]) {
    const what = isLoop ? 'loop' : 'callback';

    test(`a slow ${what} skips to the latest value, with the marks of all`, async context => {
        const { mesh, after } = await start(context, { isLoop });
        assert.ok((await mesh.heard('HELLO')).fields.takes_mergeable);
        mesh.say(marked('a', 1), marked('a', 2, { is_resync: true }), marked('a', 3));
        assert.equal(await after(100), 'a1');
        mesh.say(marked('a', 4, { grows: true }), marked('a', 5, { from: 2 }));
        assert.equal(await after(1000), 'a4a5!');
    });

    test(`a slow ${what} gets every unmarked update and removal, in order`, async context => {
        const { mesh, after } = await start(context, { isLoop });
        mesh.say(...series(marked, 3), plain('a', 4), plain('a', 5), marked('a', 6), removal('a'),
            marked('a', 8), marked('a', 9));
        assert.equal(await after(3000), 'a1 a3 a4 a5 a6 removed a9');
    });

    test(`a fast ${what} gets every update of a burst`, async context => {
        const { mesh, after } = await start(context, { isLoop, work: async () => {} });
        mesh.say(...series(marked, 500));
        assert.equal((await after(1)).split(' ').length, 500);
    });

    test(`a slow ${what} gets the last value if a controller unsubscribes`, async context => {
        const { mesh, after } = await start(context, { isLoop });
        mesh.say(...series(marked, 3),
            { kind: 'UNSUBSCRIBED', fields: { selector: '**', reason: 1 } });
        assert.equal(await after(1000), 'a1 a3');
    });

    test(`with emitted, a slow ${what} skips values only on request`, async context => {
        for (const [wanted, seen] of [[{ emitted: true }, 'a1 a2 a3'], [CONFLATED, 'a1 a3'],
            [{ ...CONFLATED, manualAck: true }, 'a1 a3']]) {
            const { mesh, after } = await start(context, { isLoop, wanted });
            mesh.say(...series(marked, 3));
            assert.equal(await after(1000), seen);
        }
    });

    test(`with conflate, a slow ${what} gets every message, after older values`, async context => {
        const { mesh, after } = await start(context, { isLoop, wanted: CONFLATED });
        mesh.say(...series(marked, 3), emitted('e1', { seq: 1 }), emitted('e2', { seq: 2 }),
            marked('a', 4), marked('a', 5), emitted('e3', { seq: 3, position: 1, delivery: 1 }),
            marked('a', 6), marked('a', 7));
        assert.equal(await after(3000), 'a1 a3 e1 e2 a5 e3 a7');
    });
}

test('a merged update keeps the position of the oldest', async context => {
    const { mesh, after } = await start(context, { isLoop: true });
    mesh.say(...series(marked, 2), marked('b', 1), plain('c', 1), marked('b', 2), marked('a', 3));
    assert.equal(await after(2000), 'a1 a3 b2 c1');
});

test('a skipped value leaves its turn to a value behind other topics', async context => {
    const { mesh, after } = await start(context, { isLoop: true });
    mesh.say(...series(marked, 3), plain('b', 1), marked('a', 4), plain('b', 2), marked('b', 3),
        marked('c', 1), marked('d', 1), marked('e', 1));
    assert.equal(await after(3000), 'a1 a4 c1 b1 d1 b2 b3 e1');
});

test('an unfinished callback delays only its topic, and leaves the window open', async context => {
    const { mesh, after } = await start(context, { work: () => new Promise(() => {}) });
    mesh.say(marked('a', 1));
    await sleep(100);
    mesh.say(...series(marked, 1000), marked('b', 1), plain('c', 1), plain('c', 2));
    assert.equal(await after(100), 'a1 b1 c1 c2');
    assert.equal((await mesh.all('GRANT')).at(-1).fields.messages_limit, 1024 - 5);
});

test('no callback follows stop() or close()', async context => {
    for (const [isClose, wanted] of [[false], [true], [false, CONFLATED], [true, CONFLATED]]) {
        const { mesh, client, after, stop } = await start(context, { wanted });
        mesh.say(...series(marked, 3));
        await (isClose ? client.close() : Promise.all([(await stop)(), mesh.done('UNSUBSCRIBE')]));
        assert.equal(await after(1000), 'a1');
    }
});

test('the option `window` limits the credit', async context => {
    for (const window of [1, 2, 100]) {
        const { mesh } = await start(context, { window });
        const ends = async () => (await mesh.all('GRANT')).map(({ fields }) =>
            (fields.received_seq ?? 0) + fields.messages_limit);
        assert.equal((await ends())[0], window);
        mesh.say(...series(plain, window));
        assert.deepEqual(await ends(), []);
        await sleep(300);
        assert.ok((await ends()).at(-1) >= 2 * window);
    }
    for (const window of [0, -1, 1.5, '2', NaN, 2 ** 32])
        await assert.rejects(new FakeMesh().connect({ window }), { code: 'INVALID_ARGUMENT' });
    await assert.rejects(new FakeMesh().connect({ window: '8' }), /window is the string '8'/);
});

test('a cancelled request leaves the window once, even if its handler goes on', async context => {
    const { mesh, client } = await start(context, { window: 1 });
    const credits = async () => (await mesh.all('GRANT')).map(each => each.fields.messages_limit);
    await Promise.all([client.handle('a', () => sleep(1000)), mesh.done('REGISTER')]);
    await credits();
    mesh.say({ kind: 'REQUEST', correlation: 7, fields: { path: 'a', type: 2 }, body: text('') });
    assert.deepEqual(await credits(), []);
    mesh.say({ kind: 'CANCEL', correlation: 7 });
    assert.equal((await credits()).at(-1), 1);
    await sleep(2000);
    assert.deepEqual(await credits(), []);
});

test('updates that wait when a loop is left return their share of the window', async context => {
    const { mesh, stop } = await start(context,
        { isLoop: true, window: 4, work: () => sleep(100).then(() => assert.fail('leave')) });
    mesh.say(...[...'abcd'].map(path => marked(path, 1)));
    await Promise.all([assert.rejects(stop, /leave/), mesh.done('UNSUBSCRIBE')]);
    assert.equal((await mesh.all('GRANT')).at(-1).fields.messages_limit, 4);
});
