// streams_handler.mjs - handlers that stream: their kinds, the window, and that each ends.
import assert from 'node:assert/strict';
import { AsyncLocalStorage } from 'node:async_hooks';
import { once } from 'node:events';
import { createReadStream } from 'node:fs';
import { Readable } from 'node:stream';
import test from 'node:test';
import { readRequestHeaders } from '../../web/client/headers.js';
import { WeftError } from '../../web/client/weft.js';
import { block } from './_clock.mjs';
import { SESSION, sleep, text, until } from './_fake_node.mjs';
import { cost, data, HANDLER_ERROR, OK, piecesOf, reconnect, REJECTED } from './_streams.mjs';
import { cancel, outcomes, request, start } from './_workers.mjs';

const PIECES = ['a', 'b', 'c'], PIECE_COST = 69;
const ack = (consumed, correlation = 1) =>
    ({ kind: 'STREAM_ACK', correlation, fields: { consumed } });
const sent = async mesh => (await mesh.all('STREAM_DATA')).map(piecesOf);

/** Registers a handler, and sends it a request for a stream. */
async function serve(context, answer, fields, options, window) {
    const run = await start(context, options, { answer, window });
    run.mesh.say(request(1, { window: 65536, gap_ms: 5000, ...fields }));
    return run;
}

/** A handler that counts its pieces and its ends. */
function counting() {
    const counts = { pieces: 0, ends: 0 };
    return Object.assign(counts, { async *answer() {
        try {
            for (const piece of PIECES) yield (counts.pieces++, piece);
        } finally {
            counts.ends++;
        }
    } });
}

const KINDS = {
    'an async generator': counting().answer,
    'a generator': function* () {
        yield* PIECES;
    },
    'an iterator': () => PIECES.values(),
    'a promise of a ReadableStream': async () => ReadableStream.from(PIECES),
    'a Node.js stream': () => Readable.from(PIECES),
};
for (const [kind, answer] of Object.entries(KINDS)) {
    test(`${kind} is streamed`, async context => {
        const { mesh } = await serve(context, answer);
        const { fields, body } = await mesh.heard('RESPONSE');
        const messages = await mesh.all('STREAM_DATA'), offset = cost(messages[0]);
        assert.deepEqual(messages.map(piecesOf), [['a'], ['b', 'c']]);
        assert.deepEqual(messages.map(each => each.fields), [{ type: 2 }, { type: 2, offset }]);
        assert.deepEqual([fields, body.length],
            [{ outcome: OK, is_stream: true, offset: offset + cost(messages[1]) }, 0]);
    });

    test(`${kind} fails for a caller that takes no stream`, async context => {
        const { mesh } = await serve(context, answer, { window: 0 });
        assert.deepEqual((await mesh.heard('RESPONSE')).fields, { outcome: HANDLER_ERROR, message:
            'the handler of a streams its response; call it with stream() instead of request()' });
    });
}

test('collections, and iterables with a JSON form, stay values', async context => {
    for (const value of [PIECES, { toJSON: () => PIECES, async *[Symbol.asyncIterator]() {} }]) {
        const { mesh } = await serve(context, () => value);
        assert.deepEqual((await mesh.heard('RESPONSE')).body, text('["a","b","c"]'));
    }
});

test('a byte stream is split, and a reused buffer is copied', async context => {
    const large = new Uint8Array(1100000);
    for (const stream of [new Blob([large]).stream(),
        Readable.from([large], { objectMode: false })]) {
        const { mesh } = await serve(context, () => stream, { window: 2 ** 22 });
        assert.equal((await mesh.heard('RESPONSE')).fields.outcome, OK);
        assert.equal((await sent(mesh)).flat().join('').length, large.length);
    }
    const buffer = new Uint8Array(1);
    const { mesh } = await serve(context,
        () => [97, 98, 99].values().map(byte => buffer.fill(byte)));
    assert.deepEqual((await sent(mesh)).flat(), PIECES);
});

test('pieces that wait for their windows keep their own text', async context => {
    const { mesh } = await serve(context, value => [value, `${value}é`].values(), { window: 1 });
    mesh.say(request(2, { window: 1 }));
    assert.deepEqual(await sent(mesh), [['1'], ['2']]);
    mesh.say(ack(PIECE_COST, 1), ack(PIECE_COST, 2));
    assert.deepEqual(await sent(mesh), [['1é'], ['2é']]);
});

test('a message has one type, at most 16 KiB, and headers only at first', async context => {
    const { mesh } = await serve(context, function* (_, request) {
        request.responseHeaders = { a: '1' };
        yield* ['a', 1, 2, ...Array(3).fill('x'.repeat(8000))];
        request.responseHeaders.push(['b', '2']);
    });
    assert.equal(readRequestHeaders((await mesh.heard('RESPONSE')).fields.headers).length, 2);
    assert.deepEqual((await mesh.all('STREAM_DATA')).map(each =>
        [each.fields.type, piecesOf(each).length, readRequestHeaders(each.fields.headers)]),
    [[2, 1, [['a', '1']]], [1, 2, []], [2, 2, []], [2, 1, []]]);
});

test('a piece leaves before its handler waits, or works for long', async context => {
    const counts = [], run = await serve(context, async function* () {
        await sleep(1);
        const count = () => counts.push(run.mesh.messages.filter(
            ({ kind }) => kind === 'STREAM_DATA').length);
        for (const step of [() => {}, () => block(50), () => {}]) {
            step();
            yield 'a';
            count();
        }
        await new Promise(resolve => setImmediate(resolve));
        count();
    });
    await run.mesh.heard('RESPONSE');
    assert.deepEqual(counts, [1, 2, 2, 3]);
});

test('the window stops the handler one piece ahead, without a deadline', async context => {
    const counts = counting();
    const { mesh } = await serve(context, counts.answer, { window: 1, timeout_ms: 100 });
    await sleep(600000);
    assert.deepEqual([await sent(mesh), counts.pieces, counts.ends], [[['a']], 2, 0]);
    mesh.say(ack(PIECE_COST), ack(1), ack(10 ** 9, 7));
    assert.deepEqual([await sent(mesh), counts.pieces], [[['b']], 3]);
    mesh.say(ack(2 * PIECE_COST));
    assert.deepEqual([await sent(mesh), await outcomes(mesh)], [[['c']], [[1, OK]]]);
});

test('a generator that never awaits lets other requests run', async context => {
    let isServed = false;
    const { mesh } = await serve(context, value => value === '2' ? isServed = true : (function* () {
        for (let count = 0; !isServed && count < 100; count++) yield block(1);
    })());
    setImmediate(() => mesh.say(request(2)));
    assert.equal((await mesh.heard('RESPONSE')).correlation, 2);
});

test("streams keep their slots, but leave the client's window", async context => {
    const counts = counting();
    const { mesh } = await serve(context, counts.answer, { window: 1 }, { concurrency: 1 });
    mesh.say(request(2, { window: 1000 }));
    await sleep(1000);
    assert.equal(counts.pieces, 2);
    mesh.say(cancel(1));
    assert.ok((await mesh.heard('RESPONSE')).fields.run_us >= 1000000);
    assert.deepEqual(await outcomes(mesh), [[2, OK]]);
    const narrow = await serve(context, async function* () {
        yield* ['a', await sleep(1), await sleep(1000)];
    }, {}, {}, 1);
    await narrow.mesh.heard('STREAM_DATA');
    assert.equal((await narrow.mesh.all('GRANT')).at(-1).fields.received_seq, 2);
});

test('failures follow the earlier pieces, and end the generator', async context => {
    const reject = () => {
        throw new WeftError('REJECTED', 'no');
    };
    for (const [before, last, outcome, message] of [
        [[], reject, REJECTED, /^no$/], [PIECES, reject, HANDLER_ERROR, /^no$/],
        [PIECES, () => new Map(), HANDLER_ERROR, /can't hold Map/],
        [PIECES, () => new Uint8Array(2 ** 20), HANDLER_ERROR, /1048576 bytes is too large/],
    ]) {
        let ends = 0;
        const { mesh } = await serve(context, async function* () {
            try {
                yield* before;
                yield last();
                yield 'never';
            } finally {
                ends++;
            }
        });
        const { fields } = await mesh.heard('RESPONSE');
        assert.deepEqual([fields.outcome, (await sent(mesh)).flat(), ends], [outcome, before, 1]);
        assert.match(fields.message, message);
    }
});

const ENDS = {
    CANCEL: ({ mesh }) => mesh.say(cancel(1)),
    'a crash': ({ mesh, client }) => reconnect(mesh, client, { epoch: 1 }),
    'a lossy resumption': ({ mesh, client }) =>
        reconnect(mesh, client, { resumed_seq: 9, received_seq: 9 }),
    'close()': ({ client }) => client.close(),
    'the timeout of shutdown()': ({ client }) => client.shutdown({ timeout: 10 }),
};
for (let count = 0; count <= PIECES.length; count++) {
    /** Sends so many pieces, and then waits for the window, or for its signal. */
    const begin = async (context, isAwaiting) => {
        const counts = { ends: 0 }, run = await serve(context, async function* (_, { signal }) {
            try {
                yield* PIECES.slice(0, count);
                if (isAwaiting) await once(signal, 'abort');
                yield* PIECES.slice(count);
                yield 'd';
            } finally {
                counts.ends++;
            }
        }, { window: 1 });
        for (let piece = 1; piece < count; piece++)
            run.mesh.say(ack(piece * (await sleep(1), PIECE_COST)));
        assert.deepEqual((await sent(run.mesh)).flat(), PIECES.slice(0, count));
        return { ...run, counts };
    };
    for (const [name, interrupt] of Object.entries(ENDS))
        for (const isAwaiting of count > 0 ? [false, true] : [true])
            test(`${name} ends it at piece ${count}, awaiting: ${isAwaiting}`, async context => {
                const run = await begin(context, isAwaiting);
                await interrupt(run);
                await until(() => run.counts.ends === 1, 'its finally');
                const isAnswered = name === 'CANCEL' || name.includes('lossy');
                assert.deepEqual(await outcomes(run.mesh), isAnswered ? [[1, HANDLER_ERROR]] : []);
                assert.deepEqual(await sent(run.mesh), []);
            });

    if (count === 0) continue;
    test(`after ${count} pieces, a resumption repeats what the node lacks`, async context => {
        const { mesh, client } = await begin(context, false);
        await reconnect(mesh, client,
            { recovered: true, resumed_seq: 1 + count, received_seq: count });
        for (let piece = count; piece <= PIECES.length; piece++)
            mesh.say(ack(piece * (await sleep(1), PIECE_COST)));
        assert.deepEqual((await sent(mesh)).flat(), [...PIECES.slice(count - 1), 'd']);
        assert.deepEqual(await outcomes(mesh), [[1, OK]]);
    });
}

test('a stream is destroyed while it is read, and if it is never read', async context => {
    for (const window of [1000, 0]) {
        const idle = new Readable({ read() {} });
        let isCancelled = false;
        for (const answer of [() => idle, () => createReadStream('/no/such/file'),
            () => new ReadableStream({ cancel: () => void (isCancelled = true) })]) {
            const { mesh } = await serve(context, answer, { window });
            await sleep(1);
            mesh.say(cancel(1));
            assert.equal((await mesh.heard('RESPONSE')).fields.outcome, HANDLER_ERROR);
        }
        assert.ok(idle.destroyed && isCancelled);
    }
});

test('a stream that is returned after the deadline is not started', async context => {
    const counts = counting();
    const { mesh } = await serve(context, () => sleep(1000).then(counts.answer),
        { timeout_ms: 10 });
    assert.deepEqual([(await mesh.heard('RESPONSE')).fields.outcome, counts.pieces],
        [HANDLER_ERROR, 0]);
});

test("a generator has its handler's context, and its children have no deadline", async context => {
    const storage = new AsyncLocalStorage(), stores = [];
    const run = await serve(context, () => {
        storage.enterWith('ada');
        return (async function* () {
            try {
                yield await sleep(1);
                await sleep(1000);
                yield* run.client.stream('inner');
            } finally {
                stores.push(storage.getStore());
            }
        })();
    }, { timeout_ms: 100, to: SESSION });
    const { correlation, fields } = await run.mesh.heard('REQUEST');
    assert.deepEqual([fields.timeout_ms, fields.parent], [10000, 1]);
    run.mesh.say(data(correlation, 0, ['a']));
    assert.deepEqual(await sent(run.mesh), [['null'], ['a']]);
    run.mesh.say(cancel(1));
    assert.equal((await run.mesh.heard('CANCEL')).correlation, correlation);
    await run.mesh.heard('RESPONSE');
    assert.deepEqual(stores, ['ada']);
});

test('a child stream ends with its handler', async context => {
    let inner;
    const run = await serve(context, async () => {
        await sleep(1);
        inner = run.client.stream('inner');
        return (await inner.next()).value;
    });
    const { correlation } = await run.mesh.heard('REQUEST');
    run.mesh.say(data(correlation, 0, ['a']));
    assert.equal((await run.mesh.heard('CANCEL')).correlation, correlation);
    await assert.rejects(inner.next(), { code: 'CANCELLED', incomplete: true });
});
