// socket.mjs - the WebSocket for Node.js, on a connection that the test plays.
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { Socket } from 'node:net';
import test from 'node:test';
import { turn } from './_fake_node.mjs';
import { decodeFrame, encodeMessage, makeFrame } from '../../web/client/codec.js';
import { NodeSocket } from '../../web/client/socket.js';

const below = count => Math.floor(Math.random() * count); // seeded by _clock.mjs
const noise = size => Uint8Array.from({ length: size }, () => below(256));

/** Keeps what is written, by reference and unfinished until the test ends it. */
class Stream extends Socket {
    written = [];
    isEnded = false;
    unfinished = 0;

    get writableLength() {
        return this.unfinished;
    }

    write(chunk) {
        this.written.push(chunk);
        this.unfinished += chunk.length;
    }

    end() {
        this.isEnded = true;
    }
}

async function start(changed = {}) {
    const stream = new Stream(), events = [];
    const socket = new NodeSocket('ws://a/weft', 'weft.1', async ({ headers }) => ({
        socket: stream,
        headers: {
            upgrade: 'websocket', 'sec-websocket-protocol': 'weft.1',
            'sec-websocket-accept': createHash('sha1').update(headers['sec-websocket-key'])
                .update('258EAFA5-E914-47DA-95CA-C5AB0DC85B11').digest('base64'),
            ...changed,
        },
    }));
    socket.onopen = () => events.push('open');
    socket.onerror = () => events.push('error');
    socket.onclose = ({ code, reason }) => events.push(`${code} ${reason}`.trim());
    await turn();
    return { socket, stream, events, feed: bytes => stream.emit('data', new Uint8Array(bytes)) };
}

function frame(first, payload = []) {
    const { length } = payload, head = length < 126 ? [length] : length < 65536
        ? [126, length >> 8, length] : [127, 0, 0, 0, 0, 0, length >> 16, length >> 8, length];
    return Buffer.concat([Uint8Array.of(first, ...head), Uint8Array.from(payload)]);
}

/** Returns a client's frame as a server would have written it. */
function unmasked(chunk) {
    const keyAt = { 254: 4, 255: 10 }[chunk[1]] ?? 2;
    assert.ok(chunk[1] & 128);
    return Buffer.concat([Uint8Array.of(chunk[0], chunk[1] & 127), chunk.subarray(2, keyAt),
        Uint8Array.from(chunk.subarray(keyAt + 4), (byte, at) => byte ^ chunk[keyAt + at % 4])]);
}

test('messages arrive whole, however they are fragmented and cut', async () => {
    const { socket, stream, feed } = await start(), sent = [], received = [], wire = [];
    socket.onmessage = ({ data }) => {
        const messages = decodeFrame(data);
        socket.freeChunks(messages);
        received.push(...messages);
    };
    const bodies = [0, 3, 125, 300, 9000, 9000, 70000].map(noise);
    for (let count = 0; count < 150; count++) {
        const messages = Array.from({ length: 1 + below(2) }, () => encodeMessage({
            kind: 'DELIVER', body: bodies[below(bodies.length)],
            fields: { path: `p/${count}`, headers: below(4) ? undefined : noise(9) },
        }));
        const whole = makeFrame(messages), cut = below(whole.length);
        sent.push(...decodeFrame(whole));
        wire.push(...count % 3 ? [frame(0x82, whole)] : [frame(2, whole.subarray(0, cut)),
            frame(0x89, [count]), frame(0), frame(0x80, whole.subarray(cut))]);
    }
    const all = Buffer.concat(wire), chunks = [];
    for (const most of [Infinity, 65536, 20000, 100]) {
        for (let at = 0, size; at < all.length; at += size) {
            size = at < 3000 ? 1 + below(3) : Math.min(all.length, 1 + below(most));
            chunks.push(new Uint8Array(all.subarray(at, at + size)));
            stream.emit('data', chunks.at(-1));
        }
        assert.deepEqual(received.splice(0), sent); // also after their chunks were freed
    }
    assert.ok(chunks.some(({ buffer }) => buffer.detached));
    feed(frame(0x8a, [1]));
    assert.deepEqual(stream.written.slice(0, 2).map(unmasked),
        [frame(0x8a, [0]), frame(0x8a, [3])]);
    assert.equal(stream.written.length, 4 * 50);
});

test('a buffer is reused only when the connection has written it', async () => {
    const { socket, stream } = await start();
    const payloads = [0, 1, 125, 126, 991, 993, 65535, 65536, 65537, 7, 7].map(noise);
    const sendAll = () => payloads.forEach(each =>
        socket.sendParts([each.subarray(0, 3), each.subarray(3)]));
    sendAll();
    assert.deepEqual(stream.written.map(unmasked), payloads.map(each => frame(0x82, each)));
    const used = new Set(stream.written.splice(0).map(({ buffer }) => buffer));
    stream.unfinished = 0;
    sendAll();
    assert.deepEqual(stream.written.map(unmasked), payloads.map(each => frame(0x82, each)));
    assert.ok(stream.written.every(({ buffer }) => used.has(buffer)));
    assert.notDeepEqual(stream.written.at(-1), stream.written.at(-2), 'each has its own mask');
});

test('a close frame is answered, and its code and reason are passed on', async () => {
    const { stream, events, feed } = await start();
    feed(Buffer.concat([frame(0x88, [4403 >> 8, 4403 & 255, 110, 111]), frame(0x89)]));
    assert.deepEqual([stream.written.map(unmasked), stream.isEnded], [[frame(0x88)], true]);
    stream.emit('close');
    assert.deepEqual(events, ['open', '4403 no']);
});

test('a violation of the protocol ends the connection', async () => {
    const violations = [frame(0xc2), frame(0x81), frame(0x83), frame(0x80), frame(0x8b), frame(9),
        frame(0x89, noise(126)), [0x82, 0x81, 0, 0, 0, 0, 0], [...frame(2), ...frame(0x82)],
        [0x82, 127, 0, 0, 0, 0, 2, 0, 0, 1], [0x82, 127, 128, 0, 0, 0, 0, 0, 0, 0]];
    for (const bytes of violations) {
        const { socket, events, feed } = await start();
        socket.onmessage = assert.fail;
        feed([...bytes, ...frame(0x82)]);
        await turn();
        assert.match(events.join(), /^open,1006 it sent a/);
    }
});

test('a wrong answer to the handshake opens nothing', async () => {
    for (const name of ['upgrade', 'sec-websocket-accept', 'sec-websocket-protocol',
        'sec-websocket-extensions']) {
        const { stream, events } = await start({ [name]: 'other' });
        assert.deepEqual([events, stream.destroyed], [['error', '1006'], true]);
    }
});
