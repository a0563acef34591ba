// handlers.js - which function answers a request. Registers them again at each new node.
import { readPack } from './codec.js';
import { bindContext } from './context.js';
import { mistake, ProgramError, WeftError } from './errors.js';
import { failureFields, logFailure } from './failures.js';
import { checkList, readRequestHeaders, requestPairs, writeRequestHeaders } from './headers.js';
import { hint } from './hints.js';
import { around } from './hooks.js';
import { AS_PARENT, Parent } from './nested.js';
import { keysOf, readProperties } from './properties.js';
import { readRollout } from './rollout.js';
import { readConcurrency } from './slots.js';
import { restore, sleep, stand } from './standing.js';
import { StreamSender } from './stream.sender.js';
import { trimmed } from './updates.js';
import { fromWire, isStream, toBody, typeName } from './values.js';

const PATH_HANDLER = 1, DIRECT_HANDLER = 4;
const OK = 0, HANDLER_ERROR = 2, MOVED = 96;
const NO_VALUE = { type: 0, body: undefined };
// Pauses before a withdrawn handler is registered again. Jitter adds up to a quarter.
const RETRY_MS = 1000, RETRY_MAX_MS = 4000;

/**
 * @typedef {import('./codec.js').Incoming} Incoming
 * @typedef {import('./weft.js').Answer} Answer
 * @typedef {import('./weft.js').Hooks['aroundHandler']} Hook
 * @typedef {import('./connection.js').Connection} Connection
 * @typedef {{ fields: import('./codec.js').Fields, answer: (...words: any[]) => any,
 *             key: string, concurrency: number, isReady: boolean, blocks?: boolean,
 *             isConfirmed?: boolean, occupied?: number,
 *             withdrawal?: { state: 'absent' | 'pending' | 'restored' } }} Handler
 *     isConfirmed: by the present node. occupied: as it was sent last, once it has not been 0.
 *     withdrawal: the node has ended it, and the library registers it again. It is pending while
 *     the node may have accepted that.
 */

/** @param {string} path */
const streamNotTaken = path => new ProgramError('HANDLER_ERROR', 'the handler of '
    + `${path.slice(0, 200)} streams its response; call it with stream() instead of request()`);
const streamCancelled = () => new WeftError('CANCELLED', 'the stream was cancelled');

/** @param {Handler} handler */
const isAbsent = ({ withdrawal }) => withdrawal?.state === 'absent';
/** @param {Handler} handler */
const isServing = ({ withdrawal }) => !withdrawal || withdrawal.state === 'restored';

/** A request that is being answered. */
class Request {
    /** @type {AbortSignal | undefined} */ #signal;
    /** @type {(() => void) | undefined} */ #abort;
    /** @type {import('./weft.js').RequestHeader[] | undefined} */ #headers;
    /** @type {import('./weft.js').RequestHeader[] | undefined} */ #responseHeaders;
    #isCancelled = false;
    #fields;
    #asParent;

    /** @param {import('./codec.js').Fields} fields @param {Parent} asParent */
    constructor(fields, asParent) {
        this.path = fields.path;
        this.type = typeName(fields.type);
        this.sender = fields.sender ?? '';
        this.properties = readProperties(fields.properties);
        this.affinity = fields.affinity_used ?? '';
        this.#fields = fields;
        this.#asParent = asParent;
    }

    get [AS_PARENT]() {
        return this.#asParent;
    }

    get timeout() {
        return Math.max(Math.floor(this.#asParent.deadline - performance.now()), 0);
    }

    /** Programs may keep their own data under this name, and under the next two. */
    set timeout(value) {
        Object.defineProperty(this, 'timeout', { value, writable: true, enumerable: true });
    }

    get deadline() {
        return Date.now() + Math.floor(this.#asParent.deadline - performance.now());
    }

    set deadline(value) {
        Object.defineProperty(this, 'deadline', { value, writable: true, enumerable: true });
    }

    get headers() {
        return this.#headers ??= readRequestHeaders(this.#fields.headers);
    }

    set headers(headers) {
        this.#headers = headers;
    }

    /** @returns {import('./weft.js').RequestHeader[]} */
    get responseHeaders() {
        return this.#responseHeaders ??= [];
    }

    /** @param {import('./weft.js').RequestHeaders | undefined} headers */
    set responseHeaders(headers) {
        this.#responseHeaders = headers ? requestPairs(headers) : undefined;
    }

    /** Encodes the response's headers, if it has any. Throws if they are invalid.
     *  @param {Request} request */
    static writeHeaders(request) {
        const pairs = request.#responseHeaders;
        return pairs && writeRequestHeaders(checkList(pairs, 'responseHeaders'));
    }

    get signal() {
        if (!this.#signal) {
            const controller = new AbortController();
            this.#signal = controller.signal;
            this.#abort = bindContext(() => controller.abort()); // it runs the handler's listeners
            if (this.#isCancelled) controller.abort();
        }
        return this.#signal;
    }

    cancel() {
        this.#isCancelled = true;
        this.#asParent.cancel();
        this.#abort?.();
    }
}

/** Returns what runs in the context of a request: the hook, the handler, and its stream. Their own
 *  requests are the children of this one.
 *  @param {Answer} answer @param {Hook} hook @returns {(task: RequestTask) => unknown} */
const serveWith = (answer, hook) => task => {
    task.parent.enter();
    return hook ? around('aroundHandler', hook, task.request, () => task.run(answer))
        : task.run(answer);
};

/** Calls the handler of a request, and responds. It is a Task of Jobs. */
class RequestTask {
    /** @type {import('./jobs.js').Job | undefined} */ job;
    /** Present if the handler has returned a stream. @type {StreamSender | undefined} */ #sender;
    /** Why it may not stream any more. @type {(() => Error) | undefined} */ #streamEnd;

    /** @param {Handlers} handlers @param {import('./client.js').Wire} wire
     *  @param {Connection} connection @param {number | bigint} correlation
     *  @param {import('./codec.js').Fields} fields @param {Uint8Array} body */
    constructor(handlers, wire, connection, correlation, fields, body) {
        this.handlers = handlers;
        this.wire = wire;
        this.connection = connection;
        this.correlation = correlation;
        this.fields = fields;
        this.body = body;
        this.parent = new Parent(connection, correlation);
        this.request = new Request(fields, this.parent);
        this.mayHandBack = !!fields.may_hand_back;
        this.handler = handlers.choose(fields);
    }

    choose() {
        return this.handlers.choose(this.fields);
    }

    call() {
        const { handler } = this;
        this.parent.deadline = this.job?.deadline ?? Infinity;
        if (handler) return handler.answer(this);
        throw new ProgramError('REJECTED', 'this client has no handler for the path any more');
    }

    /** Calls the handler, and sends its pieces if it returns a stream. @param {Answer} answer */
    run(answer) {
        /** @type {any} */
        const result = answer(fromWire(this.fields.type, this.body), this.request);
        return typeof result?.then === 'function'
            ? Promise.resolve(result).then(value => this.#sendIfStream(value))
            : this.#sendIfStream(result);
    }

    /** @param {unknown} result */
    #sendIfStream(result) {
        if (!isStream(result)) return result;
        const { window, path } = this.fields;
        this.#sender = new StreamSender(window,
            { send: (fields, body) => this.#sendPieces(fields, body), expect: this.wire.expect });
        return this.#sender.run(result, window ? this.#streamEnd?.() : streamNotTaken(path));
    }

    /** @param {import('./codec.js').Fields} fields @param {Uint8Array} body */
    #sendPieces(fields, body) {
        const { job, parent, correlation } = this, isFirst = fields.offset === 0;
        if (isFirst) fields.headers = Request.writeHeaders(this.request);
        this.wire.reply(this.connection, { kind: 'STREAM_DATA', correlation, fields, body });
        if (!isFirst || !job) return;
        job.deadline = parent.deadline = Infinity;
        job.leaveWindow();
    }

    /** @param {number} consumed */
    acknowledge(consumed) {
        this.#sender?.acknowledge(consumed);
    }

    /** @param {() => Error} why */
    endStream(why) {
        this.#streamEnd ??= why;
        if (!this.#sender) return;
        this.#sender.stop(this.#streamEnd());
        this.request.cancel(); // a generator ends only once what it awaits has
    }

    /** @param {any} result */
    respond(result) {
        try {
            const { type, body } = this.#sender ? NO_VALUE : toBody(result);
            this.#reply({ outcome: OK, type, headers: Request.writeHeaders(this.request) }, body);
        } catch (error) { // the response is too large, for example
            this.fail(error);
        }
    }

    /** @param {unknown} error */
    fail(error) {
        const fields = failureFields(error, this.handlers.exposesErrors);
        this.log(error);
        if (this.#sender?.offset) // REJECTED means "not executed"
            Object.assign(fields, { outcome: HANDLER_ERROR, is_overloaded: false });
        try {
            this.#reply({ ...fields, headers: Request.writeHeaders(this.request) });
        } catch (cause) {
            hint(`an error is sent without headers: ${/** @type {Error} */ (cause).message}`);
            this.#reply(fields);
        }
    }

    /** @param {unknown} error */
    log(error) {
        logFailure(error, this.fields.path, this.job?.state === 'cancelled');
    }

    decline() {
        this.#reply({ outcome: HANDLER_ERROR, message: 'the request ended before it was started' });
    }

    handBack() {
        this.wire.reply(this.connection,
            { kind: 'RESPONSE', correlation: this.correlation, fields: { outcome: MOVED } });
    }

    /** @param {import('./codec.js').Fields} fields
     *  @param {import('./codec.js').Body} [body] */
    #reply(fields, body) {
        const sender = this.#sender;
        if (sender && (sender.offset > 0 || fields.outcome === OK))
            Object.assign(fields, { is_stream: true, offset: sender.offset });
        if (this.handler?.fields.hands_back) Object.assign(fields, this.job?.times());
        this.wire.reply(this.connection,
            { kind: 'RESPONSE', correlation: this.correlation, fields, body });
    }

    abort() {
        this.endStream(streamCancelled);
        this.request.cancel();
    }
}

export class Handlers {
    /** By kind and path. @type {Map<string, Handler>} */ #handlers = new Map();
    /** They serve what is in transit, until the node has confirmed their end.
     *  @type {Map<string, Handler>} */ #stopping = new Map();
    /** UNREGISTER calls in progress. @type {Set<Promise<unknown>>} */ #ends = new Set();
    exposesErrors = false;
    #isShuttingDown = false;
    #wire;
    #jobs;
    #hook;

    /** @param {import('./client.js').Wire} wire @param {import('./jobs.js').Jobs} jobs
     *  @param {Hook} hook */
    constructor(wire, jobs, hook) {
        this.#hook = hook;
        this.#wire = wire;
        this.#jobs = jobs;
        jobs.onUncounted = key => this.#reportOccupied(key);
    }

    /** @param {string} path @param {Answer} answer
     *  @param {import('./weft.js').HandleOptions} [options] */
    async handle(path, answer, options = {}) {
        const isDirect = options.direct ?? options.isDirect;
        return this.add({
            kind: isDirect ? DIRECT_HANDLER : PATH_HANDLER, path,
            is_shared: options.shared ?? options.isShared, keys: keysOf(options),
            is_sticky: options.sticky ?? options.isSticky, concurrency: options.concurrency,
            ...readRollout(options, !!isDirect),
        }, typeof answer === 'function' ? serveWith(answer, this.#hook) : answer, options);
    }

    /** Registers a handler of any kind. @param {import('./codec.js').Fields} wanted
     *  @param {(...words: any[]) => any} answer
     *  @param {import('./weft.js').CallOptions} [options] */
    async add(wanted, answer, options = {}) {
        if (typeof answer !== 'function') throw mistake('the second argument must be a function');
        const isDirect = wanted.kind === DIRECT_HANDLER;
        if (isDirect && wanted.is_sticky)
            throw mistake('a direct handler cannot be sticky, because its callers choose it');
        const concurrency = readConcurrency(wanted.concurrency);
        /** @type {import('./codec.js').Fields} */
        const fields = {
            ...wanted, path: trimmed(wanted.path), concurrency: isDirect ? 0 : concurrency,
            hands_back: wanted.kind === PATH_HANDLER && concurrency > 0,
        };
        const key = `${fields.kind} ${fields.path}`;
        const replaced = this.#handlers.get(key);
        this.#refuseIfShuttingDown();
        if (replaced && !replaced.withdrawal)
            throw new WeftError('HANDLER_CONFLICT',
                `this client already handles "${fields.path}"`);
        // The node would keep the options of the library's registration.
        if (replaced && JSON.stringify(replaced.fields) !== JSON.stringify(fields))
            this.#unregister(key, replaced).catch(() => {});
        /** @type {Handler} */
        const handler = { fields, answer: bindContext(answer), key, concurrency, isReady: false };
        if (concurrency > 0) this.#jobs.answersAll = true;
        this.#handlers.set(key, handler);
        return stand(this.#wire, {
            begin: attempt => this.#register(handler, attempt),
            forget: () => this.#handlers.get(key) === handler && this.#handlers.delete(key),
            end: () => this.#unregister(key, handler),
        }, options).catch(error => {
            // The node may still have the library's registration.
            if (replaced && !this.#handlers.has(key))
                this.#unregister(key, replaced).catch(() => {});
            throw error;
        });
    }

    #refuseIfShuttingDown() {
        if (this.#isShuttingDown)
            throw new WeftError('SESSION_CLOSED', 'the client is shutting down, and accepts no new '
                + 'handlers', { mayHaveRun: false });
    }

    /** Unregisters all handlers for good. Resolves when the node has confirmed that, or cannot. */
    withdrawAll() {
        this.#isShuttingDown = true;
        for (const [key, handler] of this.#handlers) this.#unregister(key, handler).catch(() => {});
        this.#handlers.clear();
        return Promise.allSettled(this.#ends);
    }

    /** @param {string} key @param {Handler} handler */
    async #unregister(key, handler) {
        if (isAbsent(handler)) return;
        if (handler.isReady || this.#isShuttingDown) this.#stopping.set(key, handler);
        const end = this.#wire.unregister(handler.fields);
        this.#ends.add(end);
        if (handler.concurrency > 0) this.#jobs.handBackAll(key, handler);
        try {
            await end;
        } finally {
            this.#ends.delete(end);
            if (this.#stopping.get(key) === handler && !this.#isShuttingDown)
                this.#stopping.delete(key);
        }
    }

    /** @param {string} key */
    #get(key) {
        const handler = this.#handlers.get(key) ?? this.#stopping.get(key);
        return handler && isAbsent(handler) ? undefined : handler;
    }

    /** @param {Handler} handler @param {import('./calls.js').CallOptions} [options] */
    async #register(handler, options) {
        this.#refuseIfShuttingDown();
        const { key, fields } = handler;
        if (fields.hands_back) this.#jobs.markUncounted(key);
        const occupied = fields.hands_back ? this.#jobs.countUncounted(key) : 0;
        // A node may get an older REGISTER first and ignore this one, so an update follows.
        if (occupied > 0 || handler.occupied !== undefined) handler.occupied = NaN;
        handler.isConfirmed = false;
        try {
            await this.#wire.stand('REGISTER', { ...fields, occupied }, options);
        } catch (error) {
            // After a conflict it is there: the answer to the first REGISTER was lost.
            if (/** @type {WeftError} */ (error).code !== 'HANDLER_CONFLICT') throw error;
        }
        handler.isReady = handler.isConfirmed = true;
        this.#reportOccupied(key);
    }

    /** Sends the number of jobs that the node does not count, if that has changed. Nodes up to
     *  0.8.0 take this for a registration, so it is sent only for a handler that they have.
     *  @param {string} key */
    #reportOccupied(key) {
        const handler = this.#handlers.get(key);
        if (!handler?.fields.hands_back || !handler.isConfirmed || isAbsent(handler)) return;
        const occupied = this.#jobs.countUncounted(key);
        if (occupied === (handler.occupied ?? 0)) return;
        handler.occupied = occupied;
        this.#wire.post('REGISTER', { ...handler.fields, occupied, is_update: true });
    }

    /** The node is another one: it knows no handler. */
    renew() {
        for (const [key, handler] of this.#handlers) {
            const isWanted = () => this.#handlers.get(key) === handler && isServing(handler);
            if (handler.isReady && isWanted())
                restore(handler, isWanted, () => this.#register(handler)).catch(error => {
                    if (isWanted()) void this.#retry(key, handler);
                    if (!this.#isShuttingDown)
                        this.#wire.ended('handler', handler.fields.path, error);
                });
        }
    }

    /** The node has ended a registration: the session may not have it any more.
     *  @param {Incoming} message */
    unregistered({ fields }) {
        const key = `${fields.kind} ${trimmed(fields.path)}`, handler = this.#handlers.get(key);
        if (!handler) return;
        const isNews = isServing(handler);
        void this.#retry(key, handler);
        if (isNews) this.#wire.ended('handler', fields.path);
    }

    /** Registers a withdrawn handler until the node accepts it, or the program ends or replaces it.
     *  @param {string} key @param {Handler} handler */
    async #retry(key, handler) {
        /** @type {NonNullable<Handler['withdrawal']>} */
        const withdrawal = handler.withdrawal = { state: 'absent' };
        const done = () => void (withdrawal.state = 'restored');
        for (let pause = RETRY_MS; ; pause = Math.min(2 * pause, RETRY_MAX_MS)) {
            await sleep(pause * (1 + Math.random() / 4));
            if (this.#handlers.get(key)?.withdrawal !== withdrawal || this.#wire.isClosed()) return;
            withdrawal.state = 'pending';
            try {
                return await this.#register(handler, { done }).then(done);
            } catch (error) {
                if (!/** @type {WeftError} */ (error).mayHaveRun) withdrawal.state = 'absent';
            }
        }
    }

    /** @param {Incoming} message @param {Connection} connection that the answer takes, too */
    request(message, connection) {
        if (message.kind === 'REQUEST')
            return this.#serve(connection, message.correlation, message.fields, message.body);
        const { correlation: first, fields } = message, /** @type {string[]} */ paths = [];
        readPack(message, paths).forEach((value, at) => {
            const number = typeof first === 'bigint' ? first + BigInt(at) : first + at;
            this.#serve(connection, number,
                paths.length > 0 ? { ...fields, path: paths[at] } : fields, value);
        });
    }

    /** Finds the most specific handler. One that the node may still refuse is the last choice.
     *  @param {number} kind @param {string} path */
    find(kind, path) {
        let pending;
        for (let at = path; at !== ''; at = at.slice(0, Math.max(0, at.lastIndexOf('/')))) {
            const handler = this.#get(`${kind} ${at}`);
            if (handler && isServing(handler)) return handler;
            pending ??= handler;
        }
        return pending;
    }

    /** @param {import('./codec.js').Fields} fields of a request */
    choose({ path, to }) {
        return (to && this.#get(`${DIRECT_HANDLER} ${path}`)) || this.find(PATH_HANDLER, path);
    }

    /** @param {Connection} connection @param {number | bigint} correlation
     *  @param {import('./codec.js').Fields} fields @param {Uint8Array} body */
    #serve(connection, correlation, fields, body) {
        this.#jobs.add(connection, correlation, fields.timeout_ms,
            new RequestTask(this, this.#wire, connection, correlation, fields, body));
    }
}
