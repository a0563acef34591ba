// stream.sender.js - sends the pieces of a handler's stream, as fast as the caller takes them. The
// section Streams of docs/reference/protocol/requests.md defines offsets and the window.
//
// (W1) The next piece is taken before there is room for it, so the handler works during the round
//      trip of STREAM_ACK.
// (W2) Pieces share a message until the handler awaits something, or the time slice is over. So the
//      first piece, and each one that took long, leaves before the handler runs again.
// (W3) A stream that was cancelled always fails, so that a cut one never looks complete.
import { nextTurn } from './backlog.js';
import { WeftError } from './errors.js';
import { isService } from './heartbeat.js';
import { openSource } from './stream.source.js';
import { toWire } from './values.js';

export const MESSAGE_COST_BYTES = 64, LENGTH_BYTES = 4; // as in proto/response_stream.h
const BATCH_BYTES_MAX = 16 * 1024;
const SLICE_MS = 2; // how long a generator that never awaits keeps the event loop

/** Calls a function once no promise is left that is ready to continue.
 *  @type {(then: () => void) => void} */
const whenIdle = isService ? /** @type {any} */ (globalThis).process.nextTick : nextTurn;

const encoder = new TextEncoder(), shared = new Uint8Array(BATCH_BYTES_MAX);
/** Encodes short texts into one buffer for all streams, because a buffer of their own would cost
 *  more than all else in a piece. The result is valid until the next call. */
const sharedUtf8 = {
    /** @param {string} text */
    encode(text) {
        if (3 * text.length > shared.length) return encoder.encode(text);
        return shared.subarray(0, encoder.encodeInto(text, shared).written);
    },
};

/**
 * @typedef {object} Channel
 * @property {(fields: import('./codec.js').Fields, body: Uint8Array) => void} send sends
 *     STREAM_DATA, and keeps no reference to the body
 * @property {import('./client.js').Wire['expect']} expect
 */

export class StreamSender {
    offset = 0; // after the last message
    #limit; // no piece begins here or later
    #window;
    #channel;
    #batch = new Uint8Array(0); // the body of the next message; it grows as needed
    #batchBytes = 0;
    #type = 0;
    #isFlushDue = false;
    #isStopped = false;
    /** @type {(error: unknown) => void} */ #fail = () => {};
    /** Present while the window is full. @type {(() => void) | undefined} */ #wake;

    /** @param {number} window @param {Channel} channel */
    constructor(window, channel) {
        this.#limit = this.#window = window;
        this.#channel = channel;
    }

    /** Sends all pieces. Settles only when the stream has ended, including a generator's `finally`.
     *  @param {unknown} stream @param {Error} [refusal] ends the stream before its first piece */
    async run(stream, refusal) {
        const source = openSource(stream);
        try {
            if (refusal) throw refusal;
            await new Promise((resolve, reject) => {
                this.#fail = reject;
                this.#pump(source).then(resolve, reject);
            });
        } catch (error) {
            try {
                await source.stop();
            } catch (cause) {
                if (cause !== error) console.error('weft: a stream failed while it ended:', cause);
            }
            throw error;
        }
    }

    /** Drops the unsent pieces, and makes run() fail (W3). @param {unknown} error */
    stop(error) {
        this.#isStopped = true;
        this.#batchBytes = 0;
        this.#fail(error);
        this.#wake?.();
    }

    /** Takes STREAM_ACK. @param {number} consumed */
    acknowledge(consumed) {
        this.#limit = Math.max(this.#limit, Math.min(consumed, this.offset) + this.#window);
        if (this.offset < this.#limit) this.#wake?.();
    }

    /** @param {import('./stream.source.js').Source} source */
    async #pump(source) {
        try {
            for (let sliceEnd = -Infinity; !this.#isStopped;) {
                const next = source.next(), step = 'then' in next ? await next : next;
                if (step.done || this.#isStopped) return;
                const piece = toWire(step.value, sharedUtf8);
                const bytes = this.#batchBytes + LENGTH_BYTES + piece.body.length;
                if (piece.type !== this.#type || bytes > BATCH_BYTES_MAX
                    || this.offset + this.#batchBytes >= this.#limit) this.#flush();
                if (this.offset >= this.#limit && !this.#isStopped) {
                    if (piece.body.buffer === shared.buffer) piece.body = piece.body.slice();
                    await this.#waitForRoom();
                }
                if (this.#isStopped) return;
                this.#add(piece.type, piece.body);
                if (performance.now() < sliceEnd) continue;
                this.#flush();
                await new Promise(resolve => nextTurn(() => resolve(undefined)));
                sliceEnd = performance.now() + SLICE_MS;
            }
        } finally {
            this.#flush(); // the caller gets all pieces before an error too
        }
    }

    async #waitForRoom() {
        const { promise, resolve } = Promise.withResolvers(), release = this.#channel.expect();
        this.#wake = () => resolve(undefined);
        await promise;
        this.#wake = undefined;
        release();
    }

    /** Copies a piece, because the handler may reuse its buffer.
     *  @param {number} type @param {Uint8Array} piece */
    #add(type, piece) {
        const at = this.#batchBytes, { length } = piece, end = at + LENGTH_BYTES + length;
        if (end > this.#batch.length) {
            const larger = new Uint8Array(Math.max(end, Math.min(4 * end, BATCH_BYTES_MAX)));
            larger.set(this.#batch.subarray(0, at));
            this.#batch = larger;
        }
        const batch = this.#batch;
        for (let byte = 0; byte < LENGTH_BYTES; byte++) batch[at + byte] = length >>> 8 * byte;
        batch.set(piece, at + LENGTH_BYTES);
        this.#type = type;
        this.#batchBytes = end;
        if (end >= BATCH_BYTES_MAX) {
            this.#flush();
        } else if (!this.#isFlushDue) {
            this.#isFlushDue = true;
            whenIdle(() => {
                this.#isFlushDue = false;
                this.#flush();
            });
        }
    }

    /** Sends the batch, or else stops the stream. */
    #flush() {
        const bytes = this.#batchBytes;
        if (bytes === 0) return;
        this.#batchBytes = 0;
        try {
            this.#channel.send({ type: this.#type, offset: this.offset },
                this.#batch.subarray(0, bytes));
            this.offset += bytes + MESSAGE_COST_BYTES;
        } catch (error) {
            const { code, message } = /** @type {WeftError} */ (error);
            this.stop(code === 'LIMIT_REACHED' && bytes > BATCH_BYTES_MAX ? new WeftError(code,
                `a piece of ${bytes - LENGTH_BYTES} bytes is too large (${message}); yield `
                + 'smaller pieces') : error);
        }
    }
}
