// weft.requests.d.ts - the types of requests and their handlers. weft.d.ts exports them.
import type { CallOptions, Duration, ErrorCode, KeysOptions, SessionId, Type } from './weft.js';

export type RequestHeader = [name: string, value: string];
/** The headers of a request or a response, at most 32 KiB. Pairs may repeat a name. Names that
 *  begin with `:` or `weft-` are reserved. */
export type RequestHeaders = Readonly<Record<string, string>> | Iterable<Readonly<RequestHeader>>;

export interface RequestOptions extends CallOptions {
    /** Default: 10 s; at most 5 minutes. */
    timeout?: Duration | undefined;
    /** How long to retry while the path has no handler, or its client is disconnected. `timeout`
     *  applies to each attempt. Default: 0. */
    wait?: Duration | undefined;
    /** The request is safe to execute twice, so it is retried elsewhere if a node is lost. */
    idempotent?: boolean | undefined;
    isIdempotent?: boolean | undefined;
    /** Sends the request to this session instead of the path's handlers. */
    to?: SessionId | undefined;
    /** Requests with the same key and path reach the same handler while the path's handlers stay
     *  the same. At most 256 bytes; not with `to`. */
    affinity?: string | undefined;
    headers?: RequestHeaders | undefined;
    /** The unanswered request whose deadline and cancellation apply to this one too. In Node.js the
     *  default is the request that the calling handler serves; in a browser, pass it. Pass null for
     *  background work. */
    parent?: IncomingRequest | null | undefined;
}
export interface CallResult<T = any> {
    value: T;
    headers: RequestHeader[];
}
export interface StreamOptions extends RequestOptions {
    /** Limits the wait for the first piece, and then for each next one. Time in which the caller
     *  holds the handler back does not count. Default: 10 s; at most 5 minutes. */
    timeout?: Duration | undefined;
    /** Limits the whole stream. Default: none. */
    totalTimeout?: Duration | undefined;
    /** How many bytes the handler may send ahead of the loop. Default: 64 KiB; at most 4 MiB. */
    window?: number | undefined;
}
/** The pieces of a response, in order and each once. The loop ends normally only if it has had them
 *  all. Otherwise it throws after the pieces that arrived, or at once if `signal` is aborted. A
 *  stream is never retried once a piece has arrived, and its error then has `incomplete`. */
export interface ResponseStream<T = any> extends AsyncIterableIterator<T>, AsyncDisposable {
    /** The response's headers: those that were set before the first piece, and all at the end. */
    readonly headers: RequestHeader[];
    /** Leaves the stream, and cancels its handler. `break` and `await using` call it. */
    return(): Promise<IteratorResult<T>>;
}

/** Options of `connect`, for tracing and metrics. A hook must call `next` once. That starts the
 *  call in the present asynchronous context, and returns a promise for its end, which for a stream
 *  follows the last piece. The call keeps its own result or error, unless the hook throws. */
export interface Hooks {
    /** Wraps each `request`, `call`, `stream` and `requestMatching`, with all its attempts. Leaving
     *  a stream's loop is no error. */
    aroundRequest?: ((call: OutgoingRequest, next: () => Promise<void>) => unknown) | undefined;
    /** Wraps each call of a handler that `handle` has registered. The response follows its end. For
     *  a stream that is cancelled, `next` rejects with CANCELLED. */
    aroundHandler?: ((request: IncomingRequest, next: () => Promise<void>) => unknown) | undefined;
}
export interface OutgoingRequest {
    readonly path: string;
    readonly to: SessionId | undefined;
    readonly filter: string | undefined;
    readonly isStream: boolean;
    /** A copy of the option `headers`, which `next` sends. Push pairs, or assign. */
    get headers(): RequestHeader[];
    set headers(headers: RequestHeaders);
}

export interface RequestMatchingOptions<T = any>
    extends Omit<RequestOptions, 'to' | 'wait' | 'affinity'> {
    /** Receives each response as it arrives; `parts` then stays empty. */
    onPart?: ((part: Part<T>) => unknown) | undefined;
}
export interface Matched<T = any> {
    sent: number;
    answered: number;
    parts: Part<T>[];
    /** Lost nodes that may only be frozen or cut off. Their sessions have no parts. */
    silentNodes?: string[];
    /** Absent nodes that have the only copies of durable sessions, which have no parts. */
    strandedNodes?: string[];
    /** The number of those sessions, whether or not they match. Requires `view_session`. */
    strandedSessions?: number;
}
export interface Part<T = any> {
    session: SessionId;
    /** The name of a named session, such as an MQTT client identifier. Needs view_session. */
    name?: string;
    /** Who the session has logged in as; absent if it is anonymous. Needs view_session. */
    principal?: string;
    /** OK, or the error code for this session. */
    outcome: 'OK' | ErrorCode;
    value?: T | undefined;
    message: string;
    /** The application's own error code, if the handler gave one. */
    appCode?: string;
    /** Absent if the response has none. */
    headers?: RequestHeader[];
}

/** A request handler, whose result is the response. A WeftError that it creates with the code
 *  REJECTED, OVERLOADED or HANDLER_ERROR is passed to the caller. The error of a call that it makes
 *  becomes HANDLER_ERROR, and keeps its text and `appCode` if it has the latter. Any other
 *  exception is logged, and the caller receives HANDLER_ERROR without its text.
 *
 *  The response is streamed if the result is a generator or another iterator, an async iterable, a
 *  ReadableStream or a Node.js stream. Each value that it yields is a piece, and the value that a
 *  generator returns is ignored. Its caller must use `stream`, and every failure after the first
 *  piece is HANDLER_ERROR. If the caller leaves, the generator returns at its next `yield`. */
export type Answer = (value: any, request: IncomingRequest) => unknown;
export interface IncomingRequest {
    path: string;
    /** The value's wire type. */
    type: Type;
    sender: SessionId;
    /** The sender's properties that were requested in `handle`. */
    properties: Record<string, string>;
    /** The caller's affinity key, or else its session ID if the path is sticky; '' if there is
     *  none. The caller chooses it, so it proves no identity. */
    affinity: string;
    headers: RequestHeader[];
    /** The headers of the response, also if the handler throws. Push pairs, or assign. */
    get responseHeaders(): RequestHeader[];
    set responseHeaders(headers: RequestHeaders);
    /** Aborted when the caller no longer waits for the response. */
    signal: AbortSignal;
    /** When the caller stops waiting, as a time of `Date.now()`. Infinity once a stream has sent a
     *  piece, like `timeout`. */
    readonly deadline: number;
    /** The whole milliseconds that are left until the deadline, at least 0. */
    readonly timeout: number;
}
export interface HandleLoginsOptions extends CallOptions {
    /** How many calls of this handler may run at once, up to 65535. Further ones wait, or go to
     *  another handler. A cancelled call counts until it ends, for at most 30 s. Default: 0, which
     *  means no limit. */
    concurrency?: number | undefined;
}
export interface HandleOptions extends KeysOptions, HandleLoginsOptions {
    /** Handles only requests addressed to this session and exactly this path. Requires no
     *  permission. */
    direct?: boolean | undefined;
    isDirect?: boolean | undefined;
    /** Distributes requests among all the path's handlers, instead of preferring the nearest. */
    shared?: boolean | undefined;
    isShared?: boolean | undefined;
    /** Keeps each caller with one of the path's handlers, by making its session ID the default
     *  `affinity`. It applies if any handler of the path sets it. Not with `direct`. */
    sticky?: boolean | undefined;
    isSticky?: boolean | undefined;
    /** The fraction of its path's requests that this handler gets, from 0 to 1: 0.1 is 10%. The
     *  handlers without a share get the rest. It serves everything while it is the only one. Not
     *  with `direct`. */
    share?: number | undefined;
    /** The program's version, which `weftctl handler ls` shows. Handlers of one version divide
     *  their share. At most 64 bytes; not with `direct`. */
    version?: string | undefined;
}
