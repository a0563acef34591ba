// socket.js - the framing of a WebSocket (RFC 6455) for Node.js, with the part of the standard
// interface that link.js uses.
//
// Node's own class, and the package `ws` without its native add-on, mask byte by byte and copy each
// message several times. Here a message is sent from a reused buffer, and decoded from the
// chunks that were read. The connection still comes from undici's global dispatcher, as that of
// Node's class does, so its settings for proxies and TLS apply.
import { ChunkReader } from './chunks.js';
import { EMPTY, join, LARGE_BYTES, sizeOf } from './codec.js';
import { recycle, takeBuffer } from './pool.js';

const CONNECTING = 0, OPEN = 1, CLOSING = 2, CLOSED = 3;
const CONTINUATION = 0, BINARY = 2, CLOSE = 8, PING = 9, PONG = 10;
const FINAL = 0x80, RESERVED = 0x70, MASKED = 0x80, CONTROL_BYTES_MAX = 125;
const NO_STATUS = 1005, ABNORMAL = 1006;
const ACCEPT_SUFFIX = '258EAFA5-E914-47DA-95CA-C5AB0DC85B11';
const MESSAGE_BYTES_MAX = 32 * 1024 * 1024; // a node's frames have at most 17 MiB
const SMALL_BYTES = 1024; // of the smallest send buffer
// The payload begins here in the send buffer: after the longest header, and aligned for masking.
const PAYLOAD_AT = 16;

const { process, Buffer } = /** @type {any} */ (globalThis);
/** Not imported, because pages that have no bundler load this file too. @param {string} name */
const builtin = name => process.getBuiltinModule(`node:${name}`);

/** @typedef {{ bytes: any, words: Int32Array, end: number }} SendBuffer
 *      end: it is free when its socket has written so many bytes */

/** A small one for all sockets, which is cheaper than the pool. @type {SendBuffer | undefined} */
let spare;
const masks = new Int32Array(1024);
let masksUsed = masks.length;

/** @param {number} size of the payload @returns {SendBuffer} */
function takeSendBuffer(size) {
    const needed = PAYLOAD_AT + size + 16, small = spare; // masking rounds up
    if (small && needed <= SMALL_BYTES) {
        spare = undefined;
        return small;
    }
    const buffer = takeBuffer(Math.max(needed, SMALL_BYTES));
    return { bytes: Buffer.from(buffer), words: new Int32Array(buffer), end: 0 };
}

/** Writes a new masking key, and masks the payload behind it. @param {Int32Array} words
 *  @param {number} size */
function mask(words, size) {
    if (masksUsed === masks.length) {
        crypto.getRandomValues(masks);
        masksUsed = 0;
    }
    const key = masks[masksUsed++], first = PAYLOAD_AT >> 2, end = first + ((size + 3) >> 2);
    words[first - 1] = key;
    if (size >= LARGE_BYTES) return maskLarge(new BigInt64Array(words.buffer), size, key);
    for (let at = first; at < end; at += 4) {
        words[at] ^= key;
        words[at + 1] ^= key;
        words[at + 2] ^= key;
        words[at + 3] ^= key;
    }
    return undefined;
}

/** Masks twice as fast, but only once the compiler has optimized the BigInts away.
 *  @param {BigInt64Array} longs @param {number} size @param {number} key */
function maskLarge(longs, size, key) {
    const [long] = new BigInt64Array(Int32Array.of(key, key).buffer);
    for (let at = PAYLOAD_AT >> 3, end = (PAYLOAD_AT + size + 7) >> 3; at < end; at += 2) {
        longs[at] ^= long;
        longs[at + 1] ^= long;
    }
}

export class NodeSocket {
    readyState = CONNECTING;
    /** @type {(() => void) | undefined} */ onopen;
    /** @type {((event: { data: ChunkReader }) => void) | undefined} */ onmessage;
    /** @type {((event: { message: string }) => void) | undefined} */ onerror;
    /** @type {((event: { code: number, reason: string }) => void) | undefined} */ onclose;
    /** The connection, under the name that it has in the package `ws`. @type {any} */ _socket;
    #dialing = new AbortController();
    #ending = { code: ABNORMAL, reason: '' };
    // A TCP or TLS socket. Other streams may keep the buffers that pass through them.
    #isNative = false;
    /** Those that the connection may still read. @type {SendBuffer[]} */ #sending = [];
    #sentBytes = 0;
    #isReading = true; // until a close frame or a violation
    /** The beginning of a header that the last chunk has cut. @type {Uint8Array} */ #cut = EMPTY;
    /** @type {ArrayBufferLike | undefined} */ #reading; // the buffer of the present chunk
    #first = 0; // the first byte of the present frame
    #missing = -1; // bytes of its payload; -1: a header follows
    /** The chunks of an unfinished message. @type {Uint8Array[] | undefined} */ #message;
    #messageBytes = 0;
    /** Those of a control frame, which may interrupt it. @type {Uint8Array[]} */ #control = [];
    /** The buffers of large chunks to which no message refers so far. @type {any[]} */
    #unviewed = [];

    /** @param {string} url @param {string} protocol
     *  @param {(request: object) => Promise<{ headers: any, socket: any }>} upgrade as undici's */
    constructor(url, protocol, upgrade) {
        this.#dial(new URL(url), protocol, upgrade).catch(error => {
            this.onerror?.({ message: error.message || error.code });
            if (!this._socket) this.#closed();
            else this._socket.destroy();
        });
    }

    get bufferedAmount() {
        return this._socket?.writableLength ?? 0;
    }

    /** Sends a binary message. @param {Uint8Array[]} parts are copied at once */
    sendParts(parts, opcode = BINARY) {
        this.#recycleWritten();
        const size = sizeOf(parts), buffer = takeSendBuffer(size), { bytes, words } = buffer;
        const lengthBytes = size < 126 ? 0 : size < 65536 ? 2 : 8;
        const start = PAYLOAD_AT - 6 - lengthBytes;
        bytes[start] = FINAL | opcode;
        bytes[start + 1] = MASKED | (lengthBytes === 0 ? size : lengthBytes === 2 ? 126 : 127);
        for (let at = lengthBytes, rest = size; at > 0; at--, rest >>>= 8)
            bytes[start + 1 + at] = rest;
        join(parts, bytes, PAYLOAD_AT);
        mask(words, size);
        this._socket.write(bytes.subarray(start, PAYLOAD_AT + size));
        buffer.end = this.#sentBytes += PAYLOAD_AT + size - start;
        if (this.#isNative) this.#sending.push(buffer);
        this.#recycleWritten();
    }

    /** Takes the decoded content of the last message, and frees its chunks unless that has views of
     *  them. Left to the garbage collector, they would double the cost of large messages.
     *  @param {import('./codec.js').Incoming[]} decoded */
    freeChunks(decoded) {
        const unviewed = this.#unviewed;
        if (unviewed.length === 0) return;
        const isViewed = decoded.some(({ body, fields }) => unviewed.includes(body.buffer)
            || Object.values(fields).some(ArrayBuffer.isView));
        if (isViewed) unviewed.length = 0;
        else this.#freeEarlierChunks();
    }

    /** Begins the closing handshake, or gives up dialling. */
    close() {
        if (this.readyState === CONNECTING) this.#dialing.abort();
        else if (this.readyState === OPEN) this.sendParts([], CLOSE);
        this.readyState = Math.max(this.readyState, CLOSING);
    }

    /** @param {URL} url @param {string} protocol
     *  @param {(request: object) => Promise<{ headers: any, socket: any }>} upgrade */
    async #dial({ origin, pathname, search }, protocol, upgrade) {
        const { createHash, randomBytes } = builtin('crypto'), { signal } = this.#dialing;
        const key = randomBytes(16).toString('base64');
        const { headers, socket } = await upgrade({
            origin: origin.replace(/^ws/, 'http'), path: pathname + search, protocol: 'websocket',
            signal, headers: {
                'sec-websocket-key': key, 'sec-websocket-version': '13',
                'sec-websocket-protocol': protocol, 'user-agent': 'node',
            },
        });
        this._socket = socket;
        this.#isNative = socket instanceof builtin('net').Socket;
        socket.on('error', () => {}); // `close` follows, with the code ABNORMAL
        socket.on('close', () => this.#closed());
        signal.throwIfAborted();
        const accept = createHash('sha1').update(key + ACCEPT_SUFFIX).digest('base64');
        if (headers['sec-websocket-accept'] !== accept || !/^websocket$/i.test(headers.upgrade)
            || headers['sec-websocket-protocol'] !== protocol
            || headers['sec-websocket-extensions'])
            throw new Error(`its answer does not accept a WebSocket with the protocol ${protocol}`);
        socket.on('end', () => socket.destroy());
        socket.on('data', (/** @type {Uint8Array} */ chunk) =>
            this.#read(new Uint8Array(chunk.buffer, chunk.byteOffset, chunk.length)));
        this.readyState = OPEN;
        this.onopen?.();
    }

    /** Spares the chunk that is being read, which may hold the beginning of the next message. */
    #freeEarlierChunks() {
        const unviewed = this.#unviewed;
        while (unviewed.length > 0 && unviewed[0] !== this.#reading) unviewed.shift().transfer(0);
    }

    #recycleWritten() {
        const sending = this.#sending;
        while (sending.length > 0 && sending[0].end <= this.#sentBytes - this.bufferedAmount
            && !this._socket.destroyed) {
            const buffer = /** @type {SendBuffer} */ (sending.shift());
            if (!spare && buffer.bytes.length === SMALL_BYTES) spare = buffer;
            else recycle(buffer.words.buffer);
        }
    }

    #closed() {
        this.readyState = CLOSED;
        this.onclose?.(this.#ending);
    }

    /** Drops the connection, because the peer has violated the protocol. @param {string} what */
    #fail(what) {
        this.#isReading = false;
        this.#ending.reason = `it sent ${what}`;
        this.readyState = CLOSING;
        this._socket.destroy();
    }

    /** @param {Uint8Array} received no Buffer, whose slice() would not copy */
    #read(received) {
        const chunk = this.#cut.length > 0 ? join([this.#cut, received]) : received;
        this.#cut = EMPTY;
        this.#reading = chunk.buffer;
        if (!this.#message && this.#missing < 0) this.#freeEarlierChunks();
        if (chunk.length >= LARGE_BYTES && chunk.length === chunk.buffer.byteLength
            && this.#isNative) this.#unviewed.push(chunk.buffer);
        for (let at = 0; at < chunk.length && this.#isReading;) {
            if (this.#missing < 0) at = this.#readHeader(chunk, at);
            if (this.#missing < 0) return;
            const end = Math.min(at + this.#missing, chunk.length);
            const parts = this.#first & CLOSE ? this.#control : this.#message;
            if (end > at) parts?.push(chunk.subarray(at, end));
            this.#missing -= end - at;
            at = end;
            if (this.#missing === 0) this.#endFrame();
        }
    }

    /** Begins a frame, unless its header is cut or invalid. Returns where its payload begins.
     *  @param {Uint8Array} chunk @param {number} from */
    #readHeader(chunk, from) {
        const first = chunk[from], second = from + 1 < chunk.length ? chunk[from + 1] : 0;
        const end = from + (second === 126 ? 4 : second === 127 ? 10 : 2), opcode = first & 15;
        if (end > chunk.length) {
            this.#cut = chunk.slice(from);
            return chunk.length;
        }
        let size = second < 126 ? second : 0;
        for (let at = from + 2; at < end; at++) size = size * 256 + chunk[at];
        const isValid = opcode >= CLOSE
            ? opcode <= PONG && first & FINAL && size <= CONTROL_BYTES_MAX
            : opcode === (this.#message ? CONTINUATION : BINARY);
        if (!isValid || first & RESERVED || second & MASKED) {
            this.#fail(`a WebSocket frame with the invalid header ${first} ${second}`);
        } else if (opcode < CLOSE && (this.#messageBytes += size) > MESSAGE_BYTES_MAX) {
            this.#fail(`a message of more than ${MESSAGE_BYTES_MAX} bytes`);
        } else {
            if (opcode === BINARY) this.#message = [];
            this.#first = first;
            this.#missing = size;
        }
        return end;
    }

    #endFrame() {
        const opcode = this.#first & 15;
        this.#missing = -1;
        if (opcode >= CLOSE) {
            const payload = join(this.#control.splice(0));
            if (opcode === CLOSE) this.#takeClose(payload);
            else if (opcode === PING && this.readyState === OPEN) this.sendParts([payload], PONG);
        } else if (this.#first & FINAL) {
            const data = new ChunkReader(this.#message ?? []);
            this.#message = undefined;
            this.#messageBytes = 0;
            if (this.readyState === OPEN) this.onmessage?.({ data });
        }
    }

    /** @param {Uint8Array} payload of a close frame */
    #takeClose(payload) {
        this.#isReading = false;
        this.#ending = {
            code: payload.length >= 2 ? payload[0] * 256 + payload[1] : NO_STATUS,
            reason: new TextDecoder().decode(payload.subarray(2)),
        };
        this.close();
        this._socket.end();
    }
}
