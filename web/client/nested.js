// nested.js - passes a request's deadline and cancellation on to the requests that its handler
// makes, through any client. That ends when the handler has returned or thrown, or with its stream.
import { mistake, WeftError } from './errors.js';

// Browsers have none, so their handlers pass the option `parent`.
const Storage = /** @type {any} */ (globalThis).process
    ?.getBuiltinModule?.('node:async_hooks')?.AsyncLocalStorage;
const storage = Storage && new Storage();

/** The key under which an incoming request has its Parent. */
export const AS_PARENT = Symbol('parent');

const ENDED = 'the request that its handler serves was cancelled or has expired';
const ANSWERED = 'the handler that opened it has ended; use parent: null for a lasting stream';

/** @typedef {import('./connection.js').Connection} Connection */

/** An incoming request, as its children see it. It holds no value, because the timers and sockets
 *  that its handler creates keep it alive. */
export class Parent {
    deadline = Infinity; // by performance.now(); none once its handler has sent a piece
    isOpen = true; // its handler has not ended
    #isCancelled = false;
    /** With whether each is a stream. @type {Map<AbortController, boolean> | undefined} */
    #children;
    #connection;
    #correlation;

    /** @param {Connection} connection @param {number | bigint} correlation */
    constructor(connection, correlation) {
        this.#connection = connection;
        this.#correlation = correlation;
    }

    get leftMs() {
        return this.isOpen ? this.deadline - performance.now() : Infinity;
    }

    /** Makes it the parent in the present context, which must be that of a single call. */
    enter() {
        storage?.enterWith(this);
    }

    /** Returns the field `parent` of a child on this connection. @param {Connection} connection */
    correlationAt(connection) {
        return this.isOpen && connection === this.#connection ? this.#correlation : undefined;
    }

    /** Returns the timeout of a child. Throws if it has no time left. @param {number} timeout */
    limit(timeout) {
        const { leftMs } = this;
        if (leftMs <= 0) throw new WeftError('TIMEOUT', ENDED, { mayHaveRun: false });
        return Math.min(timeout, leftMs);
    }

    /** Runs a child with a signal that is aborted with its own, and with this request.
     *  @template T @param {AbortSignal | undefined} own
     *  @param {(signal: AbortSignal) => Promise<T>} run @param {boolean} isStream */
    async adopt(own, run, isStream) {
        const child = new AbortController(), abort = () => child.abort(own?.reason);
        if (own?.aborted) abort();
        else if (this.#isCancelled) child.abort(reason());
        own?.addEventListener('abort', abort);
        (this.#children ??= new Map()).set(child, isStream);
        try {
            return await run(child.signal);
        } finally {
            this.#children.delete(child);
            own?.removeEventListener('abort', abort);
        }
    }

    /** Cancels its children, unless its handler has ended. */
    cancel() {
        if (!this.isOpen) return;
        this.#isCancelled = true;
        for (const child of this.#children?.keys() ?? []) child.abort(reason());
    }

    /** Its handler has ended. Streams are cancelled, because no deadline would end them. */
    close() {
        this.isOpen = false;
        if (!this.#children) return;
        for (const [child, isStream] of this.#children) if (isStream) child.abort(reason(ANSWERED));
    }
}

const reason = (text = ENDED) => Object.assign(new Error(text), { name: 'AbortError' });

/** Returns the unanswered request from which a new one inherits, if any.
 *  @param {any} option `parent` @returns {Parent | undefined} */
export function parentOf(option) {
    if (option === null) return undefined;
    const parent = option === undefined ? storage?.getStore() : option[AS_PARENT];
    if (option !== undefined && !parent)
        throw mistake("parent must be a handler's request, or null");
    return parent?.isOpen ? parent : undefined;
}
