// stream.receiver.js - the caller's end of a streamed response: an async iterator over its pieces.
//
//     new -> open -> ended -> finished          new, open -> finished: the program has left
//
// (V1) The request is sent with the first next(), so a stream that nobody reads holds no worker.
// (V2) Messages wait here undecoded, and do not count against the session's credit. The window
//      bounds them, because STREAM_ACK reports only what the program has taken.
// (V3) The pieces that have arrived precede the error, unless the program aborts its own signal.
import { cancelled, checkSignal } from './calls.js';
import { milliseconds } from './durations.js';
import { mistake, WeftError } from './errors.js';
import { readRequestHeaders } from './headers.js';
import { LENGTH_BYTES, MESSAGE_COST_BYTES } from './stream.sender.js';
import { fromWire } from './values.js';

// As in proto/response_stream.h.
const WINDOW_BYTES = 64 * 1024, WINDOW_BYTES_MAX = 4 * 1024 * 1024;
const TOTAL_MS_MAX = 2 ** 32 - 1;

/**
 * @typedef {import('./calls.js').Answer} Answer
 * @typedef {import('./weft.js').StreamOptions} StreamOptions
 * @typedef {object} Sink what the request of a stream is sent with
 * @property {number} window
 * @property {number} totalMs 0: no limit
 * @property {AbortSignal} signal
 * @property {(message: Answer, acknowledge: (consumed: number) => void) => void} receive
 * @property {() => boolean} isAwaited whether the program waits for a piece
 * @property {(response: Promise<Answer>) => Promise<void>} end rejects unless it is complete
 */

/** Validates the options that only streams have. @param {StreamOptions} options */
function readLimits({ window = WINDOW_BYTES, totalTimeout }) {
    if (!Number.isInteger(window) || window < 1 || window > WINDOW_BYTES_MAX)
        throw mistake(`window is ${typeof window === 'string' ? `the string '${window}'` : window}`
            + `, and must be a number of bytes from 1 to ${WINDOW_BYTES_MAX}`);
    const ms = Math.ceil(milliseconds(totalTimeout ?? 0, 'totalTimeout'));
    return { window, totalMs: ms > TOTAL_MS_MAX ? 0 : ms };
}

/** @param {Uint8Array} body @param {number} at */
const lengthAt = (body, at) =>
    (body[at] | body[at + 1] << 8 | body[at + 2] << 16 | body[at + 3] << 24) >>> 0;

/** Returns the number of pieces in a body, or 0 if it is malformed. @param {Uint8Array} body */
function countPieces(body) {
    let count = 0, at = 0;
    for (; at + LENGTH_BYTES <= body.length; count++) at += LENGTH_BYTES + lengthAt(body, at);
    return at === body.length ? count : 0;
}

/** Returns the error of a stream that had begun. @param {WeftError} error @param {number} pieces */
function incomplete(error, pieces) {
    const { code, message, name, reason, headers, cause, appCode } = /** @type {any} */ (error);
    const text = `the stream is incomplete after ${pieces} pieces: ${message}`;
    return Object.assign(new WeftError(code, text, { mayHaveRun: true, reason, cause }),
        { name, appCode, incomplete: true }, headers && { headers });
}

/** The error for messages that a resumed session has not received. */
export const lostPieces = () =>
    new WeftError('OUTCOME_UNKNOWN', 'messages were lost while the client reconnected');

export class ResponseStream {
    /** @type {import('./weft.js').RequestHeader[]} */ headers = [];
    /** @type {'new' | 'open' | 'ended' | 'finished'} */ #state = 'new';
    /** A plain response is not `isFramed`.
     *  @type {{ type: number, body: Uint8Array, isFramed: boolean }[]} */ #messages = [];
    #at = 0; // of the next piece in the first message
    /** Pending calls of next(). @type {PromiseWithResolvers<IteratorResult<any>>[]} */
    #readers = [];
    #offsets = { received: 0, consumed: 0, acknowledged: 0 };
    #pieces = { received: 0, taken: 0 };
    #hasBegun = false;
    /** @type {{ error: unknown } | undefined} */ #failure;
    /** @type {((consumed: number) => void) | undefined} */ #acknowledge;
    /** @type {(() => void) | undefined} */ #releaseCredit;
    #controller = new AbortController();
    #window = WINDOW_BYTES;
    #send;
    #options;
    #expect;

    /** @param {(sink: Sink) => Promise<unknown>} send @param {StreamOptions} options
     *  @param {import('./client.js').Wire['expect']} expect */
    constructor(send, options, expect) {
        this.#send = send;
        this.#options = options;
        this.#expect = expect;
    }

    [Symbol.asyncIterator]() {
        // A second loop would end normally, as if it had received every piece.
        if (this.#state === 'finished')
            throw mistake('this stream has been read or left; call stream() again');
        return this;
    }

    /** @returns {Promise<IteratorResult<any>>} */
    next() {
        if (this.#state === 'new') void this.#run();
        const step = this.#readers.length === 0 && this.#take();
        if (step) return Promise.resolve(step);
        /** @type {PromiseWithResolvers<IteratorResult<any>>} */
        const reader = Promise.withResolvers();
        this.#readers.push(reader);
        this.#serveReaders();
        return reader.promise;
    }

    /** Leaves the stream, and cancels its handler. @returns {Promise<IteratorResult<any>>} */
    async return() {
        this.#state = 'finished';
        this.#messages = [];
        this.#controller.abort();
        this.#serveReaders();
        return { done: true, value: undefined };
    }

    async [Symbol.asyncDispose]() {
        await this.return();
    }

    async #run() {
        const { signal } = this.#options, abort = () => this.#controller.abort(signal?.reason);
        this.#state = 'open';
        try {
            checkSignal(signal);
            const { window, totalMs } = readLimits(this.#options);
            this.#window = window;
            if (signal?.aborted) abort();
            signal?.addEventListener('abort', abort);
            await this.#send({
                window, totalMs, signal: this.#controller.signal,
                receive: (message, acknowledge) => this.#receive(message, acknowledge),
                isAwaited: () => this.#readers.length > 0,
                end: response => this.#end(response),
            }).finally(() => signal?.removeEventListener('abort', abort));
        } catch (error) {
            this.#failure ??= { error };
        }
        if (this.#state === 'open') this.#state = 'ended';
        this.#serveReaders();
    }

    /** Takes STREAM_DATA. @param {Answer} message
     *  @param {(consumed: number) => void} acknowledge */
    #receive({ fields, body }, acknowledge) {
        const count = countPieces(body), offsets = this.#offsets;
        this.#hasBegun = true;
        if ((fields.offset ?? 0) !== offsets.received) return this.#fail(lostPieces());
        if (count === 0)
            return this.#fail(new WeftError('INVALID_MESSAGE', 'a STREAM_DATA is malformed'));
        if (fields.headers) this.headers = readRequestHeaders(fields.headers);
        this.#acknowledge = acknowledge;
        this.#pieces.received += count;
        offsets.received += body.length + MESSAGE_COST_BYTES;
        // A small message that waits would keep its whole frame in memory.
        const isCopied = this.#readers.length === 0 && 2 * body.length < body.buffer.byteLength;
        this.#messages.push({ type: fields.type, body: isCopied ? body.slice() : body,
            isFramed: true });
        return this.#serveReaders();
    }

    /** @param {Promise<Answer>} response */
    async #end(response) {
        try {
            const { fields, body } = await response;
            this.#hasBegun ||= fields.offset > 0;
            if (this.#hasBegun && (!fields.is_stream || fields.offset !== this.#offsets.received))
                throw lostPieces();
            if (fields.headers) this.headers = readRequestHeaders(fields.headers);
            if (!fields.is_stream && this.#state === 'open')
                this.#messages.push({ type: fields.type, body, isFramed: false });
        } catch (cause) {
            const error = /** @type {WeftError} */ (cause);
            if (this.#state !== 'finished')
                this.#failure ??= {
                    error: this.#hasBegun ? incomplete(error, this.#pieces.received) : error,
                };
        }
        if (this.#failure) throw this.#failure.error;
    }

    /** Ends the stream after the pieces that wait. @param {WeftError} error */
    #fail(error) {
        this.#failure = { error: incomplete(error, this.#pieces.received) };
        this.#controller.abort();
    }

    /** Drops the pieces that wait, and ends the stream. @param {WeftError} error */
    #failNow(error) {
        this.#messages = [];
        this.#pieces.received = this.#pieces.taken;
        this.#fail(error);
    }

    /** Removes the next piece, if one has arrived. @returns {IteratorResult<any> | undefined} */
    #take() {
        const message = this.#messages[0], { signal } = this.#options;
        if (!message) return undefined;
        if (signal?.aborted) return void this.#failNow(cancelled(signal, true));
        const { type, body, isFramed } = message, from = this.#at + LENGTH_BYTES;
        const end = isFramed ? from + lengthAt(body, this.#at) : body.length;
        let value;
        try {
            value = fromWire(type, isFramed ? body.subarray(from, end) : body);
        } catch (cause) {
            return void this.#failNow(new WeftError('INVALID_MESSAGE',
                `a piece can't be decoded: ${/** @type {Error} */ (cause).message}`, { cause }));
        }
        this.#pieces.taken++;
        this.#at = end;
        if (end === body.length) this.#consume(end);
        return { done: false, value };
    }

    /** Removes the first message, and reports each half of the window. @param {number} bytes */
    #consume(bytes) {
        const offsets = this.#offsets;
        this.#messages.shift();
        this.#at = 0;
        offsets.consumed += bytes + MESSAGE_COST_BYTES;
        if (2 * (offsets.consumed - offsets.acknowledged) < this.#window) return;
        offsets.acknowledged = offsets.consumed;
        this.#acknowledge?.(offsets.consumed);
    }

    #serveReaders() {
        for (const readers = this.#readers; readers.length > 0; readers.shift()) {
            const step = this.#take();
            if (!step && this.#state === 'open') break;
            if (step) readers[0].resolve(step);
            else if (this.#state === 'ended' && this.#failure)
                readers[0].reject(this.#failure.error);
            else readers[0].resolve({ done: true, value: undefined });
            if (!step) this.#state = 'finished';
        }
        if (this.#readers.length > 0) {
            this.#releaseCredit ??= this.#expect();
        } else {
            this.#releaseCredit?.();
            this.#releaseCredit = undefined;
        }
    }
}
