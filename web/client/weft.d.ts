// weft.d.ts - the public API of the JavaScript client.
/// <reference lib="esnext.disposable" />
import type { Control, GrantValue } from './weft.control.js';
import type { PathMap, TypedClient } from './weft.paths.js';
import type {
    Answer, CallResult, HandleLoginsOptions, HandleOptions, Hooks, Matched, Part, RequestHeader,
    RequestMatchingOptions, RequestOptions, ResponseStream, StreamOptions,
} from './weft.requests.js';

export * from './weft.control.js';
export * from './weft.paths.js';
export * from './weft.requests.js';
export * from './weft.tracing.js';

export type Json = null | boolean | number | string | Json[] | { [key: string]: Json };
/** What can be sent as JSON. Unlike `Json` it accepts interfaces, classes and readonly arrays. */
export type JsonInput = Json | readonly JsonInput[] | JsonObject;
/** Any object except a function, a promise, a Map, a Set or bytes. */
export interface JsonObject {
    readonly [key: string]: any; // only with `any` does an index signature accept an interface
    readonly [Symbol.hasInstance]?: never;
    readonly [Symbol.toStringTag]?: never;
}
/** An object of type P whose fields all have type T. Unlike `Record` it accepts interfaces. */
export type FieldsOf<P, T> = object & { [K in keyof P]: T | undefined };
/** Strings, bigints (int64) and bytes (binary) have their own wire types; anything else is JSON. */
export type Value = JsonInput | bigint | Bytes | Typed;
export type Bytes = ArrayBuffer | ArrayBufferView;
export type Type = 'json' | 'string' | 'binary' | 'int64' | 'double';
export interface Typed<T = any> {
    type: Type;
    value: T;
}
/** Overrides a value's wire type, as in typed('double', 4.2). */
export function typed<T = any>(type: Type, value: NoInfer<T>): Typed<T>;
export type SessionId = string;
/** Ends a handler, subscription or listener. Resolves when the node has confirmed it; a handler
 *  serves the requests that have arrived until then. */
export type Stop = () => Promise<void>;
/** A Stop that `await using` calls at the end of its block. */
export type Registration = Stop & AsyncDisposable;
/** Milliseconds, or a string such as '500ms', '5s', '2m', '1h' or '1d'. */
export type Duration = number | string;

/** Options of every call. Calls that delete or overwrite something reject unknown options. */
export interface CallOptions {
    /** The call rejects with TIMEOUT after this time. */
    timeout?: Duration | undefined;
    /** Aborting rejects the call immediately, with the code CANCELLED and the name of the signal's
     *  reason (`AbortError`). It also ends an established handler, subscription or listener. */
    signal?: AbortSignal | undefined;
}

/** Opens a session at one of the URLs, and reconnects automatically from then on. Without URLs, it
 *  connects to the page's own server, and the options may be the first argument. Rejects on a
 *  timeout, or if a node refuses the session permanently. */
export function connect<P extends FieldsOf<P, string> = Record<string, string>>(
    urls?: string | string[] | Options<P>, options?: Options<P>): Promise<Client>;
/** With a PathMap as its type argument, the compiler checks the client's paths and values. */
export function connect<M extends PathMap<M>, P extends FieldsOf<P, string> = Properties>(
    urls?: string | string[] | Options<P>, options?: Options<P>): Promise<TypedClient<M>>;
export function connect(urls?: string | string[] | Options, options?: Options): Promise<Client>;
/** Those that are undefined are left out. */
export type Properties = Record<string, string | undefined>;

/** Aborting `signal` at any time calls `detach()`. `timeout` is an alias of `connectTimeout`. */
export interface Options<P = Properties> extends CallOptions, Hooks {
    principal?: string | undefined;
    /** A password or token, or a function that returns a fresh one. The function is called before
     *  each connection and before the login expires, and is retried if it throws or takes over 10
     *  s. If a reconnect is denied, it is called three more times, over 13 s, before the client
     *  closes. */
    credentials?: string | Uint8Array | (() => Secret | Promise<Secret>) | undefined;
    /** Alias of `principal`. */
    user?: string | undefined;
    username?: string | undefined;
    /** Alias of `credentials`. */
    token?: Options['credentials'] | undefined;
    password?: Options['credentials'] | undefined;
    /** Session properties, which filters can match. */
    properties?: P | undefined;
    /** How long the session can be resumed after a lost connection. Default: 60 s. */
    reconnect?: Duration | undefined;
    /** The node is pinged after this idle time, and the connection is dropped after half as long
     *  again, rounded up to seconds. Default: 5 s, or 30 s if no other node is known or the page is
     *  hidden; longer after repeated timeouts. */
    silence?: Duration | undefined;
    /** Tries the URLs in order. By default the first one is random, to spread the load. */
    inOrder?: boolean | undefined;
    /** Time limit of connect(). Default: 10 s. */
    connectTimeout?: Duration | undefined;
    /** Keeps trying until a node is reachable, instead of timing out. */
    wait?: boolean | undefined;
    /** Resends `set`, `append`, `publish`, `erase` and `replace` after a lost connection or node,
     *  in order, until the call's timeout. Each is executed at most once. It also resends `emit`
     *  at level 1, which may then be delivered twice, and at level 2 while the node has the
     *  message's key: on the same node, or in a durable session.
     *  The client leaves a node that lacks `writes.min_members` once another one accepts it.
     *  Subscriptions, registrations and reads that such a node refuses are repeated too. */
    retry?: boolean | undefined;
    /** Names the session. It replaces the principal's session of that name on any node, whose
     *  client closes with the reason `replaced`. */
    name?: string | undefined;
    /** With `name`: how long the session outlives its connection, rounded up to seconds. Above 0
     *  it is durable: it keeps its subscriptions with `emitted`, and queues their messages of
     *  levels 1 and 2. */
    expiry?: Duration | undefined;
    /** With `name`: the first connection discards the existing session. */
    fresh?: boolean | undefined;
    /** With `name`: a message that is emitted if the connection is lost, but not after `close` or
     *  `detach`. */
    will?: Will | undefined;
    /** false: the node sends large values whole, and the client keeps no copy of them. */
    deltas?: boolean | undefined;
    /** Flow control: how many messages the node may send ahead of the callbacks. Default: 1,024. */
    window?: number | undefined;
    /** Receives each failed connection attempt that the client retries. If the credentials function
     *  threw, `cause` is that error. */
    onFailure?: ((failure: WeftError) => void) | undefined;
    /** Logs a hint if subscribe(), fetch() or history() finds nothing because the path holds
     *  another kind of data. It takes extra calls and subscriptions. Default: whether NODE_ENV is
     *  'development'. */
    debug?: boolean | undefined;
    /** Sends the text of a handler's unexpected exception to its caller, for development. By
     *  default it is only logged, because it can contain queries, file names or secrets. */
    exposeErrors?: boolean | undefined;
    /** A custom WebSocket implementation, for example one that sends cookies. */
    WebSocket?: typeof WebSocket | undefined;
}
export interface Will extends Omit<EmitOptions, keyof CallOptions> {
    path: string;
    /** At most 32 KiB. */
    value?: Value | undefined;
    /** Delays the will by this time, or until the session ends. Reconnecting cancels it. */
    delay?: Duration | undefined;
}
export type Secret = string | Uint8Array | undefined;

/** `await using` calls `detach`, or waits for a `shutdown` that has begun. */
export interface Client extends AsyncDisposable {
    readonly id: SessionId;
    /** The name of the node that hosts the session. */
    readonly node: string;
    readonly mesh: string;
    /** The session's user as the node authenticated it, also from a token; '' if anonymous. */
    readonly principal: string;
    readonly state: State['state'];
    /** Whether the last connection continued an existing session. */
    readonly resumed: boolean;
    /** Why the last connection failed. Of the latest failures at several addresses, this is the
     *  most informative, such as a refusal before a node that is down. */
    readonly failure: string;
    /** The keys of `properties` that the node did not accept. */
    readonly droppedProperties: string[];
    readonly control: Control;

    /** Adds an event listener, and returns a function that removes it. */
    on(name: 'state', then: (state: State) => void): () => void;
    /** Shorthands for the states `open` and `disconnected`, which can recur, and `closed`. */
    on(name: 'connect' | 'disconnect' | 'close', then: (state: State) => void): () => void;
    /** The session's permissions may have changed, so a denied call may now succeed. Changes during
     *  a disconnection are not reported. */
    on(name: 'permissions', then: () => void): () => void;
    on(name: 'ended', then: (ended: Ended) => void): () => void;
    /** Updates from subscriptions that an operator made for this session, unless one of its own
     *  subscriptions matches. The first listener begins with the current values. */
    on(name: 'pushed', then: (update: Update) => void): () => void;

    /** Sends a request to the handler of a path, and resolves with the response. */
    request<T = any>(path: string, value?: Value, options?: RequestOptions): Promise<T>;
    /** Like `request`, but resolves with the response's value and headers. */
    call<T = any>(path: string, value?: Value, options?: RequestOptions): Promise<CallResult<T>>;
    /** Like `request`, but iterates over the pieces that the handler yields. A plain response is
     *  one piece. The request is sent when the loop begins, and leaving the loop cancels it. */
    stream<T = any>(path: string, value?: Value, options?: StreamOptions): ResponseStream<T>;
    /** Sends a request to all sessions that match a filter. If responses are missing, it rejects,
     *  and the error's `parts` has the others. */
    requestMatching(filter: string, path: string, value?: Value,
        options?: RequestMatchingOptions): Promise<Matched>;
    /** Registers a request handler for a path and its descendants. Resolves with a function that
     *  unregisters it. */
    handle(path: string, answer: Answer, options?: HandleOptions): Promise<Registration>;

    /** Registers an authentication handler for the step `handler:NAME` of `auth.chain`. The login
     *  is denied if `decide` returns anything but a Decision. If it throws, the login is refused
     *  temporarily, and counts toward `auth.failures_per_address`. */
    handleLogins(name: string, decide: (login: Login) => Decision | Promise<Decision>,
        options?: HandleLoginsOptions): Promise<Registration>;
    /** Calls `then` for each subscription at or below the path that matches no topic. If the
     *  callback creates the topic, the subscriber receives it. If it throws, it is retried for
     *  31 s. */
    handleMissing(path: string, then: (missing: Missing) => unknown,
        options?: CallOptions): Promise<Registration>;

    /** Calls `then` with the value of each matching topic, then with each change and message. */
    subscribe(selector: string, then: Watcher, options?: SubscribeOptions): Promise<Registration>;
    /** Subscribes as an async iterator. Leaving the loop ends the subscription, and vice versa. */
    subscribe(selector: string, options?: SubscribeOptions): AsyncGenerator<Update, void, void>;
    /** Ends the subscriptions of a durable session that have no callback, discards their messages,
     *  and resolves with them. Until then their messages are held, and can block all others. Call
     *  it after subscribing to all that the program still wants. */
    dropStaleSubscriptions(options?: CallOptions): Promise<{ selector: string; group: string }[]>;
    /** Sends a message to the subscriptions with `emitted`, through their nodes only. At level 0
     *  without `retain` it resolves once queued, later if the node is behind, and a refusal is only
     *  logged. `dropped` counts subscribers whose inbox was full. */
    emit(path: string, value?: Value, options?: EmitOptions): Promise<{ dropped: number }>;
    /** Returns a handle for the presence room at a path. A room exists while it has users. */
    room(path: string): Room;
    /** Appends to a string or binary value, such as streamed text or a log, and creates a missing
     *  topic. Only the new part is transmitted, but subscribers receive the whole value. */
    append(path: string, piece: string | Uint8Array, options?: AppendOptions): Promise<Version>;
    /** Publishes a message to the path's subscribers, in order. The path must not have a value. */
    publish(path: string, value: Value, options?: PublishOptions): Promise<Version>;
    /** Erases a history entry. Resolves with the version of the amendment. Rejects with
     *  NO_SUCH_TOPIC if the message is not retained or already erased. Requires `modify_topic`. */
    erase(path: string, version: Version | string, options?: AmendOptions): Promise<Version>;
    /** Replaces the value of a history entry, which keeps its version, number, time and author.
     *  Otherwise like `erase`. */
    replace(path: string, version: Version | string, value: Value,
        options?: AmendOptions): Promise<Version>;
    /** Sets a retention rule. If several match a path, the longest selector applies. Without a
     *  rule, no messages are retained. */
    keep(selector: string, rule: Keeping, options?: CallOptions): Promise<void>;
    /** Removes the rule of exactly this selector. */
    unkeep(selector: string, options?: CallOptions): Promise<void>;
    rules(options?: CallOptions): Promise<Rule[]>;
    /** Reads a path's history entries, the oldest first. */
    history(path: string, options?: HistoryOptions): Promise<Update[]>;
    /** Sets a topic's value on all nodes, and creates a missing topic. A number is converted to the
     *  topic's existing type. */
    set(path: string, value: Value, options?: SetOptions): Promise<Version>;
    /** Reads topics once, in the order of their paths. */
    fetch(selector: string, options?: FetchOptions): Promise<{ total: number; topics: Topic[] }>;
    /** Removes the matching topics, and resolves with their count. */
    remove(selector: string, options?: CallOptions): Promise<number>;

    /** Reauthenticates the session, possibly as another principal. A named client uses these
     *  credentials from then on; others open a later new session with the options of connect(). */
    login(principal: string, credentials: string | Uint8Array,
        options?: CallOptions): Promise<void>;
    /** Closes the session, even a durable one. Resolves with true when the node has received all
     *  pending messages. False means that some may be lost: no node has confirmed the close, or an
     *  earlier failover has dropped unconfirmed emits of level 0, both of which are also logged, or
     *  the session had ended for another reason. */
    close(): Promise<boolean>;
    /** Unregisters all handlers, finishes what it holds, and ends as `detach` does, at the latest
     *  after `timeout` (default: 10 s). It holds requests, logins, and the messages of levels 1 and
     *  2 that it has received in a durable session or a group. Resolves with whether all finished.
     *  A handler or callback must not await it, because it would wait for itself. */
    shutdown(options?: ShutdownOptions): Promise<boolean>;
    /** Like `close`, but a durable session remains. Messages whose callbacks have not finished
     *  are delivered again. */
    detach(): Promise<boolean>;
    /** Resolves when the program has closed the client, as with `shutdown`. Rejects if the session
     *  is closed for good in another way, so that a worker ends with an error. */
    serveForever(): Promise<void>;
}

export type ShutdownOptions = Pick<CallOptions, 'timeout'>;

export interface State {
    state: 'connecting' | 'open' | 'disconnected' | 'closed';
    /** With `open`: the previous session was resumed. With `recovered`, it also lost no
     *  messages. */
    resumed?: boolean;
    recovered?: boolean;
    /** With `disconnected`: the cause. */
    why?: string;
    /** With `closed`: the cause; absent after close(). */
    error?: WeftError;
}

/** The cluster has ended a registration, for example because a permission was revoked. The client
 *  keeps trying to register a handler again, until the program stops or replaces it. */
export interface Ended {
    /** `room`: the session was removed from the room. `listener` includes room watchers. */
    what: 'handler' | 'subscription' | 'listener' | 'room';
    path: string;
    error?: WeftError;
}

/** The names in docs/reference/errors.md. The code of a later release is ERROR_ and its number. */
export type ErrorCode = 'REJECTED' | 'HANDLER_ERROR' | 'NO_HANDLER' | 'UNHANDLED'
    | 'NO_SUCH_SESSION' | 'DENIED' | 'OVERLOADED' | 'HANDLER_LOST' | 'TIMEOUT' | 'CANCELLED'
    | 'OFFLINE' | 'SESSION_CLOSED' | 'ACCESS_DENIED' | 'INVALID_ARGUMENT' | 'INVALID_FILTER'
    | 'INVALID_PATH' | 'INVALID_MESSAGE' | 'HANDLER_CONFLICT' | 'TOPIC_EXISTS_MISMATCH'
    | 'NO_SUCH_TOPIC' | 'UNSATISFIED_CONSTRAINT' | 'CLUSTER_ROUTING' | 'CLUSTER_REPARTITION'
    | 'OUTCOME_UNKNOWN' | 'NOT_READY' | 'VERSION_MISMATCH' | 'NAME_IN_USE' | 'LIMIT_REACHED'
    | 'INTERNAL' | 'WRONG_MESH' | 'MOVED' | 'LEAVING' | `ERROR_${number}`;

export interface WeftErrorOptions {
    /** With REJECTED or HANDLER_ERROR: 1 to 64 ASCII letters, digits, `_`, `.` or `-`. */
    appCode?: string | undefined;
    cause?: unknown;
}
export class WeftError extends Error {
    /** A handler throws REJECTED if the request has had no effect, OVERLOADED if that is because it
     *  is too busy, and otherwise HANDLER_ERROR. The caller receives the message. */
    constructor(code: ErrorCode, message?: string, more?: WeftErrorOptions);
    code: ErrorCode;
    /** The application's own code, if the handler gave one, such as OUT_OF_STOCK. */
    appCode: string | undefined;
    /** Whether the call may have been executed despite the error. */
    mayHaveRun: boolean;
    /** Of `stream()`: the handler had begun to send pieces, and the rest is missing. */
    incomplete: boolean;
    /** Milliseconds after which a retry may succeed. With LIMIT_REACHED, the session exceeded its
     *  rate limit. With ACCESS_DENIED, no authentication handler could decide the login. */
    retryAfter: number | undefined;
    /** The position of a syntax error in a filter, from 1. */
    line: number | undefined;
    column: number | undefined;
    /** Why the session was closed. */
    reason: string | undefined;
    /** Of `requestMatching()`: the responses that had arrived. */
    parts?: Part[];
    /** Of `requestMatching()`, as in its result. */
    silentNodes?: string[];
    strandedNodes?: string[];
    strandedSessions?: number;
    /** With REJECTED or HANDLER_ERROR: the response's headers, if it has any. */
    headers?: RequestHeader[];
}

/** Selects the session properties to return. The default is all, or none for handlers. */
export interface KeysOptions extends CallOptions {
    properties?: string[] | undefined;
    /** Alias of `properties`. */
    keys?: string[] | undefined;
}

/** An authentication or reauthentication attempt at any node. */
export interface Login {
    /** The name of the authentication handler. */
    name: string;
    /** The principal that the client claims; not verified. */
    principal: string;
    credentials: Uint8Array;
    /** The credentials as text. */
    secret: string;
    session: SessionId;
    /** Keys that begin with $ are set by the node, and the others by the client. */
    properties: Record<string, string>;
    /** Milliseconds left to decide. */
    timeout: number;
    allow<P extends FieldsOf<P, string> = Record<string, string>>(
        allowance?: Allowance<P>): Decision;
    allow(allowance?: Allowance): Decision;
    deny(): Decision;
    /** Defers to the next step of `auth.chain`. */
    abstain(): Decision;
    /** Refuses the login temporarily, so that a reconnecting client keeps trying. No later step is
     *  consulted. */
    retryLater(): Decision;
}
export interface Allowance<P = Record<string, string>> {
    /** Default: the principal that the client claims. */
    principal?: string | undefined;
    roles?: string[] | undefined;
    properties?: P | undefined;
    /** The values that `*{claim.NAME}` matches in permissions; at most 4 KiB. Numbers must be
     *  integers. A claim that is null or undefined is left out. */
    claims?: Record<string, GrantValue | readonly GrantValue[] | ReadonlySet<GrantValue> | null
        | undefined> | undefined;
    /** The login's lifetime. The client must renew it in time, or its session is closed. Default:
     *  unlimited. */
    lasts?: Duration | undefined;
}
/** The result of allow(), deny(), abstain() or retryLater(). */
export interface Decision {
    code: number;
}
export interface Missing {
    selector: string;
    /** The subscribing session. */
    session: SessionId;
    properties: Record<string, string>;
    /** The names of the nodes that forwarded the notice. */
    nodes: string[];
    /** The number of notices for this selector that were suppressed since the last one. */
    coalesced: number;
}

/** 0: at most once; 1: at least once; 2: exactly once. */
export type Delivery = 0 | 1 | 2;
/** Only the value of `:correlation` is bytes. */
export type Header = [name: string, value: string | Uint8Array];
export interface EmitOptions extends CallOptions {
    /** Pairs may repeat a name. At most 32 KiB, or 3 KiB with `retain`. */
    headers?: Readonly<Record<string, Header[1]>> | Iterable<Readonly<Header>> | undefined;
    /** At levels 1 and 2, the call resolves when all interested nodes have the message. Default:
     *  0. */
    delivery?: Delivery | undefined;
    /** Also stores the value as the path's topic. Without a value, removes the topic. */
    retain?: boolean | undefined;
    /** Subscribers receive this session's authenticated principal as `principal`. */
    withSender?: boolean | undefined;
    /** The message is discarded if undelivered after this time, and a retained value expires; 1 s
     *  to 10 years. */
    ttl?: Duration | undefined;
}

/** A subscription callback. Returning a promise applies backpressure: the node slows down and
 *  conflates queued values. An emitted message of level 1 or 2 is acknowledged when the callback
 *  completes. If it fails, it is retried after 1 s, doubling to 30 s, while later messages
 *  continue. A topic with the policy `always` gets one call at a time, and a slow callback skips to
 *  its latest value, unless the session's conflation is off. All other calls run concurrently. */
export type Watcher<T = any> = (value: T | undefined, update: Update<T>) => unknown;
export interface Update<T = any> {
    /** Undefined with `gone`, `missed` and `isErased`. */
    value?: T | undefined;
    path: string;
    /** The value's wire type. */
    type?: Type;
    /** Absent when the topic is gone, and with `isEmitted`. */
    version?: Version;
    isSnapshot?: boolean;
    /** Values before this one may be missing. */
    isResync?: boolean;
    /** Why the topic is no longer delivered: removed, authorization or back_pressure. The value is
     *  undefined. */
    gone?: string;
    /** A published message's sequence number within its path, from 1. */
    number?: number;
    /** When the message was published, in Unix milliseconds. */
    time?: number;
    /** The authenticated sender, if the path's retention rule has `authors` or the message was
     *  emitted `withSender`. An anonymous publisher has only `session`. */
    principal?: string;
    session?: SessionId;
    /** The number of messages that were lost before the next one; the value is undefined. Reported
     *  only with `last`, or with `isEmitted` for level 0 messages and with `isUnknown`. */
    missed?: number;
    /** `missed` is an estimate, because the cluster lost the end of the path's history. With
     *  `isEmitted`, the session lost its inbox with its node, and `path` is the selector. */
    isUnknown?: boolean;
    /** A message from the other side of a partition, older than one that was already delivered.
     *  Sent only if the subscription has `late`. */
    isLate?: boolean;
    /** This is an amendment: its value replaces that of the message with this version. Sent only
     *  if the subscription has `amendments`. */
    amends?: Version;
    /** With `amends`: that message is erased, and the value is undefined. */
    isErased?: boolean;
    /** In `history`: when the message was last replaced, in ms since 1970. */
    amendedAt?: number;
    /** An emitted message, or with `isSnapshot` a replayed value. Only these have the next five. */
    isEmitted?: boolean;
    headers?: Header[];
    /** The lower of the message's and the subscription's level. */
    delivery?: Delivery;
    /** It was emitted with `retain`. If that removed the topic, `gone` is set. */
    isRetained?: boolean;
    /** The message may have been delivered before, possibly to an earlier process. */
    isRedelivery?: boolean;
    /** The unparsed text of a `json` value, such as `1.10` from an MQTT device. */
    text?: string;
    /** With `manualAck`: acknowledges the message. Only the first `ack` or `nack` counts. */
    ack?(): void;
    /** With `manualAck`: counts as a failed attempt, like an exception in the callback. */
    nack?(error?: unknown): void;
}
export interface SubscribeOptions extends CallOptions {
    /** Replays up to this many history entries per path, from 0 to 10000. It also enables
     *  recovery: after a reconnect, messages are either delivered or counted in `missed`. */
    last?: number | undefined;
    /** After a partition, also delivers the other side's earlier messages, with `isLate`, instead
     *  of counting them in `missed`. */
    late?: boolean | undefined;
    /** Also delivers erasures and replacements of messages, as updates with `amends`. */
    amendments?: boolean | undefined;
    /** Also delivers emitted messages. It excludes the three options above, and all those below
     *  require it. A leading wildcard then does not match a leading `$`. */
    emitted?: boolean | undefined;
    /** The highest delivery level to accept. Default: 1 in a durable session or a group, and
     *  otherwise 0. */
    delivery?: Delivery | undefined;
    /** Each emitted message goes to one member of the group with this name and selector. A group
     *  receives nothing else. */
    group?: string | undefined;
    /** Omits this session's emitted messages, unless an overlapping subscription wants them. */
    skipOwn?: boolean | undefined;
    /** Whether current values are delivered first; with 'if_new', only if the session did not have
     *  the subscription. Default: 'always', with which a durable session that reconnects also
     *  receives the values that have changed meanwhile. */
    replay?: 'always' | 'if_new' | 'never' | undefined;
    /** A slow callback or loop skips to the latest value that was set in a topic with the policy
     *  `always`, as it does without `emitted`. Messages are never skipped. */
    conflate?: boolean | undefined;
    /** Only `update.ack()` acknowledges a message, at any time. A session can hold 896. */
    manualAck?: boolean | undefined;
    /** Passes a message of level 1 or 2 to `deadLetter` after this many failed attempts. */
    maxAttempts?: number | undefined;
    /** Receives the last error too. Its success acknowledges the message; a failure is retried. */
    deadLetter?: ((update: Update, error: unknown) => unknown) | undefined;
}
export interface PublishOptions extends CallOptions {
    /** The principal that a rule with `authors` records instead of this session's. Requires the
     *  permission `publish_as`. */
    author?: string | undefined;
}
export interface AmendOptions extends CallOptions {
    /** Succeeds even if the message is no longer retained, so that subscribers which still show it
     *  receive the amendment. */
    notify?: boolean | undefined;
}
export interface Keeping {
    /** The number of messages to retain per path, at most 10000. 0 without `age` retains none. */
    last?: number | undefined;
    /** The maximum age of history entries. */
    age?: Duration | undefined;
    /** Records each message's author, visible to all its readers. */
    authors?: boolean | undefined;
}
export interface Rule extends Keeping {
    selector: string;
    last: number;
    /** In milliseconds; absent if unlimited. */
    age?: number;
    authors: boolean;
}
export interface HistoryOptions extends CallOptions {
    /** Returns only messages before this version. To page backwards, pass that of the first
     *  result. */
    before?: Version | string | undefined;
    /** The maximum number of results, or Infinity. Default: 100. */
    limit?: number | undefined;
}

/** Cluster-wide presence. A user with several sessions counts once. */
export interface Room {
    readonly path: string;
    /** Enters the room until `leave`, across reconnects. `data` is visible to other users; entering
     *  again updates it. */
    enter(data?: JsonInput): Promise<void>;
    update(data: JsonInput): Promise<void>;
    /** Leaves the room, after reconnecting if necessary. Never rejects. */
    leave(): Promise<void>;
    /** Calls `then` with the list of users, and then with each change. Does not enter the room. */
    watch(then: (event: RoomEvent) => unknown, options?: WatchOptions): Promise<Registration>;
    /** Watches the room as an async iterator. */
    watch(options?: WatchOptions): AsyncGenerator<RoomEvent, void, void>;
    /** Lists the room's users, up to the setting `rooms.users_max`. */
    users(options?: RoomsOptions): Promise<User[]>;
    /** Counts users, not sessions. */
    count(options?: CallOptions): Promise<number>;
}
export interface User {
    /** The authenticated principal; absent for an anonymous user. */
    principal?: string;
    /** Identifies an anonymous user. */
    session?: SessionId;
    /** The number of the user's sessions in the room. */
    sessions: number;
    /** The data of the session that last entered or updated. */
    data: any;
}
export interface RoomEvent {
    /** `list` replaces all earlier state. A room that is too large to list sends a `list` without
     *  users whenever `count` changes. */
    event: 'list' | 'entered' | 'updated' | 'left';
    /** The affected users; with `list`, all of them. */
    users: User[];
    /** The current number of users. */
    count: number;
}
export interface RoomsOptions extends CallOptions {
    limit?: number | undefined;
}
export interface WatchOptions extends CallOptions {
    /** Delays `left` by this time, and omits it if the user returns meanwhile. Default: 0. */
    settle?: Duration | undefined;
}

/** Options also take a version as a string. */
export interface Version {
    /** Returns the string that the HTTP API and weftctl use, such as '3-6731a0c19e02b7d4-17'.
     *  Every version from the client has it. */
    toJSON?(): string;
    term: number | bigint;
    instance: number | bigint;
    n: number | bigint;
}
export interface SetOptions<T = Value> extends CallOptions {
    /** The conflation policy for slow subscribers. Applies when the topic is created. */
    policy?: 'conflate' | 'always' | 'off' | 'unsubscribe' | undefined;
    /** `create` leaves an existing topic unchanged; `update` never creates one. */
    mode?: 'set' | 'create' | 'update' | undefined;
    /** At most one of these three conditions. */
    ifAbsent?: boolean | undefined;
    ifVersion?: Version | string | undefined;
    ifValue?: T | undefined;
    /** The topic is removed when this session ends. */
    removeWithSession?: boolean | undefined;
    /** The topic is removed after this time. Each `set` replaces the TTL; absent or 0: none. */
    ttl?: Duration | undefined;
}
export interface AppendOptions extends CallOptions {
    /** Appends only if the topic has this version, which makes a retry safe. */
    ifVersion?: Version | string | undefined;
    /** The topic is removed after this time. Applies only if this call creates it. */
    ttl?: Duration | undefined;
}
export interface FetchOptions extends CallOptions {
    /** The maximum number of results, or Infinity. Default: 100. */
    limit?: number | undefined;
    /** The last path of the previous page. */
    after?: string | undefined;
    /** false: paths and versions only. */
    values?: boolean | undefined;
    /** Returns only the first topic under each prefix of this many segments, like a directory
     *  listing. Includes paths that have messages. */
    depth?: number | undefined;
}
export interface Topic<T = any> {
    path: string;
    type: Type;
    /** Undefined with `values: false`, and for a path that has only messages. */
    value: T;
    bytes: number;
    version: Version;
    /** The number of the last message, if the path has messages and no value; else 0. Only with
     *  `depth`. */
    messages: number;
    /** Milliseconds until the value expires; absent if it does not. */
    ttl?: number;
}
