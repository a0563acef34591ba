// requests.js - the requests that a client sends: to a path, a session or a filter, and for a
// response or a stream. All pass the same layers: the hook, the parent's cancellation, the option
// `wait`, and then the call.
import { checkSignal } from './calls.js';
import { ID_ZERO } from './codec.js';
import { bindContext } from './context.js';
import { milliseconds, pause } from './durations.js';
import { errorName, mistake, ProgramError, readUnreached, throwFromCall,
    WeftError } from './errors.js';
import { checkList, readRequestHeaders, requestPairs, writeRequestHeaders } from './headers.js';
import { around } from './hooks.js';
import { parentOf } from './nested.js';
import { CALL_OPTIONS, warnOptions } from './options.js';
import { ResponseStream } from './stream.receiver.js';
import { fromWire, toBody } from './values.js';

const REQUEST_MS = 10000;
// Between two attempts of a request that waits for a handler.
const RETRY_MS = 20, RETRY_MAX_MS = 500;
const OPTIONS = ['wait', 'idempotent', 'isIdempotent', 'to', 'affinity', 'headers', 'parent',
    ...CALL_OPTIONS];
const REQUEST_OPTIONS = [...OPTIONS, 'onPart'];
const STREAM_OPTIONS = [...OPTIONS, 'totalTimeout', 'window'];
const UNSERVED = new Set(['NO_HANDLER', 'UNHANDLED', 'OFFLINE', 'CLUSTER_ROUTING']);

/**
 * @typedef {import('./weft.js').RequestOptions} RequestOptions
 * @typedef {import('./codec.js').Fields} Fields
 * @typedef {import('./codec.js').Incoming} Incoming
 * @typedef {import('./calls.js').Answer} WireAnswer
 * @typedef {import('./nested.js').Parent} Parent
 * @typedef {{ path: string, value: any, to?: string, filter?: string,
 *             part?: (message: Incoming) => void,
 *             sink?: import('./stream.receiver.js').Sink }} Request
 */

/** @param {WireAnswer} response */
export const valueOf = ({ fields, body }) => fromWire(fields.type, body);
/** @param {WireAnswer} response */
export const responseOf = response =>
    ({ value: valueOf(response), headers: readRequestHeaders(response.fields.headers) });

/** Throws unless the key is absent or valid. The codec checks its length.
 *  @param {unknown} affinity @param {Fields} target */
function checkAffinity(affinity, { to, filter }) {
    if (affinity === undefined || affinity === null || affinity === '') return;
    if (typeof affinity !== 'string')
        throw mistake(`affinity is a ${typeof affinity}, and must be a string`);
    if (to || filter)
        throw mistake("affinity chooses among a path's handlers; omit it in a request to a session "
            + 'or a filter');
}

/** A request as `aroundRequest` sees it. */
class OutgoingRequest {
    #headers;

    /** @param {Request} request @param {RequestOptions['headers']} headers */
    constructor({ path, to, filter, sink }, headers) {
        this.path = path;
        this.to = to;
        this.filter = filter;
        this.isStream = sink !== undefined;
        this.#headers = requestPairs(headers ?? []);
    }

    /** @returns {import('./weft.js').RequestHeader[]} */
    get headers() {
        return this.#headers;
    }

    /** @param {import('./weft.js').RequestHeaders} headers */
    set headers(headers) {
        this.#headers = requestPairs(headers ?? []);
    }
}

export class Requests {
    #wire;
    #calls;
    #session;
    #hook;

    /** @param {import('./client.js').Wire} wire @param {import('./calls.js').Calls} calls
     *  @param {import('./session.js').Session} session
     *  @param {import('./weft.js').Hooks['aroundRequest']} hook */
    constructor(wire, calls, session, hook) {
        this.#wire = wire;
        this.#calls = calls;
        this.#session = session;
        this.#hook = hook;
    }

    /** @param {(response: WireAnswer) => any} read @param {string} path @param {any} value
     *  @param {RequestOptions} [options] */
    async request(read, path, value, options = {}) {
        warnOptions('request()', options, REQUEST_OPTIONS);
        const request = { path, value, to: options.to };
        try {
            return read(await (this.#hook
                ? this.#intercept(request, options, own => this.#send(request, own))
                : this.#send(request, options)));
        } catch (error) {
            // It was created where the response was read. Here, the stack has who awaits it.
            if (error instanceof WeftError) /** @type {any} */ (Error).captureStackTrace?.(error);
            throw error;
        }
    }

    /** @param {string} path @param {any} value
     *  @param {import('./weft.js').StreamOptions} [options] */
    stream(path, value, options = {}) {
        warnOptions('stream()', options, STREAM_OPTIONS);
        // The parent and the hook's context are those of this call, whoever reads the stream.
        return new ResponseStream(bindContext(sink => {
            const request = { path, value, to: options.to, sink };
            return this.#intercept(request, { ...options, signal: sink.signal },
                own => sink.end(this.#send(request, own)));
        }), options, this.#wire.expect);
    }

    /** @param {string} filter @param {string} path @param {any} value
     *  @param {import('./weft.js').RequestMatchingOptions} [options] */
    async matching(filter, path, value, options = {}) {
        warnOptions('request()', options, REQUEST_OPTIONS);
        /** @type {import('./weft.js').Part[]} */
        const parts = [];
        if (!filter || filter.length === 0)
            throw Object.assign(new WeftError('INVALID_FILTER',
                'the filter is empty; use all to match every session'), { parts });
        const onPart = bindContext(options.onPart);
        const part = (/** @type {Incoming} */ { kind, fields, body }) => {
            if (kind !== 'PART') return;
            const isOk = fields.outcome === 0;
            const one = {
                session: fields.session, outcome: errorName(fields.outcome),
                value: isOk ? fromWire(fields.type, body) : undefined,
                message: fields.message ?? '', ...(fields.name && { name: fields.name }),
                ...(fields.app_code && { appCode: fields.app_code }),
                ...(fields.principal && { principal: fields.principal }),
                ...(fields.headers && { headers: readRequestHeaders(fields.headers) }),
            };
            if (onPart) this.#wire.tell(onPart, one);
            else parts.push(one);
        };
        const request = { path, value, filter, part };
        const { fields } = await this.#intercept(request, options,
            own => this.#send(request, { ...own, wait: 0 })).catch(error => {
            throw error instanceof ProgramError ? Object.assign(error, { parts }) : error;
        });
        return {
            sent: fields.sent ?? 0, answered: fields.answered ?? 0, parts, ...readUnreached(fields),
        };
    }

    /** Sends a request inside the hook, if there is one, with the headers that this leaves.
     *  @template T @param {Request} request @param {RequestOptions} options
     *  @param {(options: RequestOptions) => Promise<T>} send */
    async #intercept(request, options, send) {
        if (!this.#hook) return send(options);
        const call = new OutgoingRequest(request, options.headers);
        return around('aroundRequest', this.#hook, call,
            () => send({ ...options, headers: checkList(call.headers, 'headers') }))
            .catch(throwFromCall);
    }

    /** Sends a request, which is cancelled with its parent, if it has one.
     *  @param {Request} request @param {RequestOptions} options */
    #send(request, options) {
        const { to } = request, parent = parentOf(options.parent);
        // The wire cannot carry an empty target, so the path's handler would get the request.
        if (to === '' || to === ID_ZERO)
            throw mistake(`to is "${to}", and must be a session id; omit it to reach a handler`);
        if (!parent)
            return options.wait ? this.#askUntilServed(request, options)
                : this.#ask(request, options);
        checkSignal(options.signal);
        return parent.adopt(options.signal,
            signal => this.#askUntilServed(request, { ...options, signal }, parent),
            request.sink !== undefined);
    }

    /** @param {Request} request @param {RequestOptions} options @param {Parent} [parent] */
    async #askUntilServed(request, options, parent) {
        const { signal, wait } = options;
        const end = wait ? Date.now() + milliseconds(wait, 'wait') : 0;
        for (let ms = RETRY_MS; ; ms = Math.min(ms * 2, RETRY_MAX_MS)) {
            try {
                return await this.#ask(request, options, parent);
            } catch (cause) {
                const error = /** @type {WeftError} */ (cause);
                const pauseMs = Math.min(ms, end - Date.now());
                if (pauseMs <= 0 || !UNSERVED.has(error.code) || error.mayHaveRun
                    || (parent && parent.leftMs <= pauseMs)) throw error;
                await pause(pauseMs, signal);
            }
        }
    }

    /** @param {Request} request @param {RequestOptions} options @param {Parent} [parent] */
    #ask(request, options, parent) {
        const { path, to, filter, part, sink } = request;
        if (typeof path !== 'string') throw mistake('the path must be a string');
        const { signal, affinity, headers, idempotent = options.isIdempotent ?? false } = options;
        checkAffinity(affinity, request);
        if (typeof idempotent === 'string') throw mistake('idempotent takes true or false');
        let timeout = milliseconds(options.timeout ?? REQUEST_MS, 'timeout');
        if (parent) timeout = parent.limit(timeout || REQUEST_MS);
        const wire = toBody(request.value);
        const fields = {
            path, type: wire.type, timeout_ms: Math.ceil(timeout), is_idempotent: idempotent,
            affinity, headers: headers && writeRequestHeaders(headers), to, filter,
            parent: parent?.correlationAt(this.#session.here),
            window: sink?.window, total_ms: sink?.totalMs,
        };
        if (sink) timeout ||= REQUEST_MS; // as at the node
        return this.#calls.call('REQUEST', fields, wire.body,
            { timeout, signal, part, sink, isRepeatable: idempotent });
    }
}
