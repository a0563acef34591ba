// streams_caller.mjs - stream(): order, flow control, and one end wherever it is interrupted.
import assert from 'node:assert/strict';
import test from 'node:test';
import { writeRequestHeaders } from '../../web/client/headers.js';
import { ERRORS } from '../../web/client/wire.js';
import { answer, SESSION, sleep } from './_fake_node.mjs';
import { cost, data, end, read, reconnect, script } from './_streams.mjs';
import { start } from './_workers.mjs';

const PIECES = ['a', 'b', 'c'], ID = 3; // the first call after HELLO and REGISTER
const outcome = name => Number(Object.keys(ERRORS).find(code => ERRORS[code] === name));
const failure = name => ({ kind: 'RESPONSE', correlation: ID, fields: { outcome: outcome(name) } });

/** Begins to read a stream, of which the node then sends so many messages. */
async function begin(context, sent, options) {
    const { mesh, client } = await start(context), stream = client.stream('p', 1, options);
    const reading = read(stream), { fields } = await mesh.heard('REQUEST');
    const messages = script(ID, PIECES);
    for (const message of messages.splice(0, sent)) mesh.say(message);
    await sleep(1);
    return { mesh, client, stream, fields, rest: messages, ...reading };
}

async function assertCut({ pieces, ended }, count, code) {
    const error = await ended;
    assert.deepEqual([pieces, error?.code], [PIECES.slice(0, count), code]);
    assert.deepEqual([error.incomplete, error.mayHaveRun], [count > 0, true]);
    if (count > 0) assert.match(error.message, RegExp(`^the stream is incomplete after ${count} `));
}

async function assertWhole({ pieces, ended }) {
    assert.deepEqual([await ended, pieces], [undefined, PIECES]);
}

test('the options reach the node', async context => {
    const { fields, ...run } = await begin(context, 4,
        { timeout: '2s', totalTimeout: '1h', window: 100, to: SESSION });
    assert.deepEqual(fields,
        { path: 'p', type: 1, timeout_ms: 2000, to: SESSION, window: 100, total_ms: 3600000 });
    await assertWhole(run);
});

test('nothing is sent for bad options, or for a stream that nobody reads', async context => {
    const { mesh, client } = await start(context);
    for (const options of [{ window: 0 }, { window: 2 ** 22 + 1 }, { window: '1' }, { to: '' },
        { totalTimeout: -1 }, { signal: 1 }, { affinity: 1 }])
        await assert.rejects(client.stream('p', 1, options).next(), { code: 'INVALID_ARGUMENT' });
    await assert.rejects(client.stream('p', 1, { signal: AbortSignal.abort() }).next(),
        { name: 'AbortError', mayHaveRun: false, incomplete: false });
    await assert.rejects(client.request('p', { rows: PIECES.values() }), /rows.*stream/);
    client.stream('p');
    assert.deepEqual(await mesh.all('REQUEST'), []);
});

test('a plain response is one piece, and an empty stream has none', async context => {
    for (const [message, pieces] of [[answer({ correlation: ID }, ''), ['']], [end(ID, 0), []]]) {
        const run = await begin(context, 0);
        run.mesh.say(message);
        assert.deepEqual([await run.ended, run.pieces], [undefined, pieces]);
    }
});

test('headers come with the first piece, and with the end', async context => {
    const { mesh, stream, ended } = await begin(context, 0);
    const first = data(ID, 0, ['a'], { headers: writeRequestHeaders({ a: '1' }) });
    mesh.say(first);
    assert.deepEqual(stream.headers, [['a', '1']]);
    mesh.say(end(ID, cost(first), { headers: writeRequestHeaders({ a: '1', b: '2' }) }));
    await ended;
    assert.deepEqual(stream.headers, [['a', '1'], ['b', '2']]);
});

test('only what the program has taken is acknowledged, and other calls go on', async context => {
    const { mesh, client } = await start(context), stream = client.stream('p', 1, { window: 280 });
    const first = stream.next(), consumed = async () =>
        (await mesh.all('STREAM_ACK')).map(({ fields }) => fields.consumed);
    await mesh.heard('REQUEST');
    mesh.say(data(ID, 0, ['a', 'b']), data(ID, 74, ['c', 'd']), data(ID, 148, ['e']));
    await first;
    await sleep(600000);
    const other = client.request('q');
    mesh.say(answer(await mesh.heard('REQUEST'), 'ok'));
    assert.equal(await other, 'ok');
    await Promise.all([stream.next(), stream.next()]);
    assert.deepEqual(await consumed(), []);
    assert.deepEqual([(await stream.next()).value, await consumed()], ['d', [148]]);
    mesh.say(failure('HANDLER_LOST'));
    await sleep(1);
    assert.equal((await stream.next()).value, 'e');
    await assert.rejects(stream.next(), { incomplete: true, message: /after 5 pieces/ });
    assert.equal((await stream.next()).done, true);
});

test('callbacks that fill the window leave credit only for an awaited piece', async context => {
    const { mesh, client } = await start(context, {}, { window: 1 }), stream = client.stream('p');
    const credit = async () => (await mesh.all('GRANT')).at(-1)?.fields.messages_limit;
    const first = stream.next();
    await mesh.heard('REQUEST');
    mesh.say({ kind: 'REQUEST', correlation: 1, fields: { path: 'a', type: 2 } });
    await credit();
    mesh.say(data(ID, 0, ['a']));
    await first;
    assert.equal(await credit(), undefined);
    stream.next().catch(() => {});
    assert.equal(await credit(), 1);
});

for (let sent = 0; sent <= PIECES.length; sent++) {
    test(`a resumed connection continues after ${sent} pieces`, async context => {
        const run = await begin(context, sent);
        await reconnect(run.mesh, run.client,
            { recovered: true, resumed_seq: 1 + sent, received_seq: 2 });
        run.mesh.say(...run.rest);
        await assertWhole(run);
    });

    test(`a resumption that has lost a message ends it after ${sent} pieces`, async context => {
        const run = await begin(context, sent);
        await reconnect(run.mesh, run.client, { resumed_seq: 2 + sent, received_seq: 2 });
        if (sent === 0) run.mesh.say(run.rest[1]);
        assert.deepEqual([(await run.ended).incomplete, run.pieces], [true, PIECES.slice(0, sent)]);
        await run.mesh.heard('CANCEL');
    });

    test(`a crash after ${sent} pieces is repeated only before the first`, async context => {
        const run = await begin(context, sent, { idempotent: true, wait: '1m' });
        await reconnect(run.mesh, run.client, { epoch: 1 });
        assert.equal((await run.mesh.all('REQUEST')).length, sent === 0 ? 1 : 0);
        run.mesh.say(...run.rest);
        await (sent === 0 ? assertWhole(run) : assertCut(run, sent, 'OUTCOME_UNKNOWN'));
    });

    test(`after ${sent} pieces, a move leaves it at the former node`, async context => {
        const run = await begin(context, sent, { idempotent: true, window: 1 });
        const { mesh } = run, former = mesh.socket;
        mesh.welcome = { ...mesh.welcome, node: 'b', epoch: 1 };
        mesh.say({ kind: 'MOVE' });
        await mesh.done('REGISTER');
        for (const message of run.rest) await sleep(1).then(() => mesh.sayTo(former, message));
        await assertWhole(run);
        assert.deepEqual(await mesh.all('REQUEST'), []);
        assert.deepEqual((await mesh.all('STREAM_ACK')).map(({ socket }) => socket === former),
            [true, true, true]);
    });

    test(`without any node, it times out after ${sent} pieces`, async context => {
        const run = await begin(context, sent);
        run.mesh.isDown = () => true;
        run.mesh.cut();
        await assertCut(run, sent, 'TIMEOUT');
    });

    test(`closing the client ends it after ${sent} pieces`, async context => {
        const run = await begin(context, sent);
        await run.client.close();
        await assertCut(run, sent, 'SESSION_CLOSED');
    });

    test(`its signal cancels it after ${sent} pieces`, async context => {
        const controller = new AbortController();
        const run = await begin(context, sent, { signal: controller.signal });
        controller.abort();
        run.mesh.say(...run.rest);
        await assertCut(run, sent, 'CANCELLED');
        assert.equal((await run.ended).name, 'AbortError');
        assert.equal((await run.mesh.all('CANCEL')).length, 1);
    });

    test(`leaving after ${sent} pieces cancels it, also while one is awaited`, async context => {
        const run = await begin(context, sent);
        await run.stream.return();
        run.mesh.say(...run.rest);
        assert.deepEqual([await run.ended, run.pieces], [undefined, PIECES.slice(0, sent)]);
        assert.equal((await run.mesh.all('CANCEL')).length, 1);
        await assert.rejects(Array.fromAsync(run.stream), /has been read or left/);
    });

    if (sent === 0) continue;
    test(`a wrong message after ${sent} pieces never completes it`, async context => {
        const offset = sent * cost(data(ID, 0, ['a']));
        for (const [message, code] of [
            [data(ID, offset + 1, ['x']), 'OUTCOME_UNKNOWN'],
            [data(ID, 0, ['a']), 'OUTCOME_UNKNOWN'],
            [end(ID, offset + 69), 'OUTCOME_UNKNOWN'], [failure('NO_HANDLER'), 'NO_HANDLER'],
            [answer({ correlation: ID }, 'x'), 'OUTCOME_UNKNOWN'],
            [data(ID, offset, ['{', '1'], { type: 1 }), 'INVALID_MESSAGE'],
            [{ ...data(ID, offset, []), body: Uint8Array.of(9, 0, 0, 0) }, 'INVALID_MESSAGE'],
        ]) {
            const run = await begin(context, sent, { wait: '1m' });
            run.mesh.say(message);
            await assertCut(run, sent, code);
            assert.deepEqual(await run.mesh.all('REQUEST'), []);
        }
    });
}

test('an abort drops the pieces that wait, even those of a whole stream', async context => {
    const { mesh, client } = await start(context), controller = new AbortController();
    const stream = client.stream('p', 1, { signal: controller.signal }), first = stream.next();
    await mesh.heard('REQUEST');
    mesh.say(...script(ID, PIECES));
    await first;
    await sleep(1);
    controller.abort();
    await assert.rejects(stream.next(), { code: 'CANCELLED', message: /after 1 pieces/ });
});

test('after the first piece, the node times the gaps, and the total still holds', async context => {
    const run = await begin(context, 1, { timeout: '1s', totalTimeout: '2m' });
    await sleep(100000);
    run.mesh.say(run.rest[0]);
    await assertCut(run, 2, 'TIMEOUT');
});

test('`wait` repeats it while there is no handler', async context => {
    const run = await begin(context, 0, { wait: '1s' });
    run.mesh.say(failure('NO_HANDLER'));
    run.mesh.say(...script((await run.mesh.heard('REQUEST')).correlation, PIECES));
    await assertWhole(run);
});
