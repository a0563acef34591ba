// weft.d.ts - all that the JavaScript client offers.

export type Json = null | boolean | number | string | Json[] | { [key: string]: Json };
/** What can be sent as JSON. Unlike `Json` it accepts interfaces, classes and readonly arrays. */
export type JsonInput = Json | readonly JsonInput[] | JsonObject;
/** Any object except a function, a promise, a Map, a Set or bytes. */
interface JsonObject {
    readonly [key: string]: any; // only with `any` does an index signature accept an interface
    readonly [Symbol.hasInstance]?: never;
    readonly [Symbol.toStringTag]?: never;
}
/** An object of type P whose fields all have type T. Unlike `Record` it accepts interfaces. */
type FieldsOf<P, T> = object & { [K in keyof P]: T };
/** string, bigint (int64) and bytes (binary) have types of their own; all else is JSON. */
export type Value = JsonInput | bigint | Bytes | Typed;
export type Bytes = ArrayBuffer | ArrayBufferView;
export type Type = 'json' | 'string' | 'binary' | 'int64' | 'double';
export interface Typed {
    type: Type;
    value: any;
}
/** Gives a value another type than its own, for example typed('double', 4.2). */
export function typed(type: Type, value: any): Typed;
export type SessionId = string;
/** Ends a handler, subscription or listener. Resolves when the node has confirmed it; a handler
 *  serves until then. */
export type Stop = () => Promise<void>;
/** Milliseconds, or a text such as '500ms', '5s', '2m', '1h' or '1d'. */
export type Duration = number | string;

/** Every call takes these. Calls that delete or overwrite something reject unknown options. */
export interface CallOptions {
    /** The call then rejects with TIMEOUT. */
    timeout?: Duration;
    /** When it is aborted the call rejects at once, with CANCELLED and the name of the signal's
     *  reason (`AbortError`). A handler, subscription or listener ends then, also later. */
    signal?: AbortSignal;
}

/**
 * Opens a session at one of these addresses. Without one, at the server of the page: options may
 * then come first. Afterwards the client reconnects by itself. Rejects if there is no session in
 * time, or if a node refuses it for a reason that will not change.
 */
export function connect<P extends FieldsOf<P, string> = Record<string, string>>(
    urls?: string | string[] | Options<P>, options?: Options<P>): Promise<Client>;
export function connect(urls?: string | string[] | Options, options?: Options): Promise<Client>;

/** An aborted `signal` calls `detach()`, also later. `timeout` is `connectTimeout`. */
export interface Options<P = Record<string, string>> extends CallOptions {
    principal?: string;
    /** A secret, or a function that gets a fresh one: before each connection, and before the login
     *  ends. If it fails, or takes more than 10 s, it is asked again later. If a reconnect is
     *  denied, it is asked three more times, over 13 s, before the client closes. */
    credentials?: string | Uint8Array | (() => Secret | Promise<Secret>);
    /** The same as `principal`. */
    user?: string;
    username?: string;
    /** The same as `credentials`. */
    token?: Options['credentials'];
    password?: Options['credentials'];
    /** What others may select this session by. */
    properties?: P;
    /** For how long the session waits for this client when the connection is lost; 60000 ms. */
    reconnect?: Duration;
    /** Begins with the first address. Otherwise with any, so that clients spread. */
    inOrder?: boolean;
    /** How long connect() may take; 10000 ms. */
    connectTimeout?: Duration;
    /** Goes on until a node is there. */
    wait?: boolean;
    /** Resends `set`, `append`, `publish`, `erase` and `replace` after a lost connection or node,
     *  in order, until the call's timeout. Each is executed at most once. Requires weft 0.4.0 on
     *  all nodes. It also resends `emit` at level 1, which may then be delivered twice, and at
     *  level 2 while the node has the message's key: on the same node, or in a durable session. */
    retry?: boolean;
    /** Names the session. It replaces the principal's session of that name on any node, whose
     *  client closes with the reason `replaced`. Requires weft 0.4.0. */
    name?: string;
    /** With `name`: how long the session outlives its connection, rounded up to seconds. Above 0
     *  it is durable: it keeps its subscriptions with `emitted`, and queues their messages of
     *  levels 1 and 2. */
    expiry?: Duration;
    /** With `name`: the first connection discards the existing session. */
    fresh?: boolean;
    /** With `name`: is emitted if the connection is lost, but not after `close` or `detach`. */
    will?: Will;
    /** false: the node sends large values whole, and the client keeps no copy of them. */
    deltas?: boolean;
    /** Another WebSocket class, for example one that sends cookies. */
    WebSocket?: typeof WebSocket;
}
export interface Will extends Omit<EmitOptions, keyof CallOptions> {
    path: string;
    /** At most 32 KiB. */
    value?: Value;
    /** It waits this long, or until the session ends. Returning meanwhile cancels it. */
    delay?: Duration;
}
export type Secret = string | Uint8Array | undefined;

export interface Client {
    readonly id: SessionId;
    /** The name of the node that has the session. */
    readonly node: string;
    readonly mesh: string;
    /** The session's user as the node authenticated it, also from a token; '' if anonymous. With a
     *  node older than 0.4.0, it is the name that the client gave. */
    readonly principal: string;
    readonly state: State['state'];
    /** Whether the last connection continued an existing session. */
    readonly resumed: boolean;
    /** Why the last connection failed. */
    readonly failure: string;
    /** Offered properties that the node did not take. */
    readonly droppedProperties: string[];
    readonly control: Control;

    /** Calls `then` with each event; returns a function that ends that. */
    on(name: 'state', then: (state: State) => void): () => void;
    /** The states `open` and `disconnected`, which come again and again, and `closed`. */
    on(name: 'connect' | 'disconnect' | 'close', then: (state: State) => void): () => void;
    on(name: 'ended', then: (ended: Ended) => void): () => void;
    /** Topics that operators subscribe this session to, unless its own subscriptions have them. */
    on(name: 'pushed', then: (update: Update) => void): () => void;

    /** Sends a request to the handler of a path, and resolves with its answer. */
    request<T = any>(path: string, value?: Value, options?: RequestOptions): Promise<T>;
    /** Sends a request to all sessions that match a filter. */
    requestMatching(filter: string, path: string, value?: Value,
        options?: RequestMatchingOptions): Promise<Matched>;
    /** Serves a path and all below it. Resolves with a function that ends that. */
    handle(path: string, answer: Answer, options?: HandleOptions): Promise<Stop>;

    /** Decides the step `handler:NAME` of the nodes' setting `auth.chain`. Whatever is no decision
     *  denies, so does an error. */
    handleLogins(name: string, decide: (login: Login) => Decision | Promise<Decision>,
        options?: CallOptions): Promise<Stop>;
    /** Calls `then` for each subscription to the path or below it that matches no topic. What is
     *  set now is delivered. */
    handleMissing(path: string, then: (missing: Missing) => unknown,
        options?: CallOptions): Promise<Stop>;

    /** Calls `then` with the value of each matching topic, then with each change and message. */
    subscribe(selector: string, then: Watcher, options?: SubscribeOptions): Promise<Stop>;
    /** The same for `for await`. Leaving the loop ends the subscription. If the subscription ends,
     *  so does the loop. */
    subscribe(selector: string, options?: SubscribeOptions): AsyncGenerator<Update, void, void>;
    /** Ends the subscriptions of a durable session that have no callback, discards their messages,
     *  and resolves with them. Until then their messages are held, and can block all others. Call
     *  it after subscribing to all that the program still wants. */
    dropStaleSubscriptions(options?: CallOptions): Promise<{ selector: string; group: string }[]>;
    /** Sends a message to the subscriptions with `emitted`, through their nodes only. At level 0
     *  without `retain` it resolves once queued, later if the node is behind, and a refusal is only
     *  logged. `dropped` counts subscribers whose inbox was full. Requires weft 0.4.0. */
    emit(path: string, value?: Value, options?: EmitOptions): Promise<{ dropped: number }>;
    /** A room is a path. It is there while somebody is in it. */
    room(path: string): Room;
    /** Adds to the end of a value: a text that is written while people read it, a log. Creates a
     *  missing topic. Subscribers get what is new, and see the whole value. */
    append(path: string, piece: string | Uint8Array, options?: AppendOptions): Promise<Version>;
    /** Sends a message to all that subscribe to the path: each gets it once. Needs a path without
     *  a value. */
    publish(path: string, value: Value, options?: CallOptions): Promise<Version>;
    /** Erases a retained message. Resolves with the version of the amendment. Rejects with
     *  NO_SUCH_TOPIC if the message is not retained or already erased. Requires `modify_topic`. */
    erase(path: string, version: Version | string, options?: CallOptions): Promise<Version>;
    /** Replaces the value of a retained message, which keeps its version, number, time and author.
     *  Otherwise like `erase`. */
    replace(path: string, version: Version | string, value: Value,
        options?: CallOptions): Promise<Version>;
    /** Says which messages stay for later. Of several rules for a path the longest selector holds.
     *  Without a rule none stays. */
    keep(selector: string, rule: Keeping, options?: CallOptions): Promise<void>;
    /** Removes the rule of exactly this selector. */
    unkeep(selector: string, options?: CallOptions): Promise<void>;
    rules(options?: CallOptions): Promise<Rule[]>;
    /** Reads messages that were kept, the oldest first. */
    history(path: string, options?: HistoryOptions): Promise<Update[]>;
    /** Sets a topic on all nodes, and creates it if it is not there. A number gets the type that
     *  the topic has. */
    set(path: string, value: Value, options?: SetOptions): Promise<Version>;
    /** Reads topics once, in the order of their paths. */
    fetch(selector: string, options?: FetchOptions): Promise<{ total: number; topics: Topic[] }>;
    /** Removes topics. Resolves with their number. */
    remove(selector: string, options?: CallOptions): Promise<number>;

    /** Goes on under another name. */
    login(principal: string, credentials: string | Uint8Array,
        options?: CallOptions): Promise<void>;
    /** Ends the session. Resolves when the node has all that was said, or does not answer. */
    close(): Promise<void>;
    /** Like `close`, but a durable session remains. Messages whose callbacks have not finished
     *  are delivered again. */
    detach(): Promise<void>;
}

export interface State {
    state: 'connecting' | 'open' | 'disconnected' | 'closed';
    /** open: it is the same session as before; and it misses nothing that was meant for it. */
    resumed?: boolean;
    recovered?: boolean;
    /** disconnected: what happened. */
    why?: string;
    /** closed: the reason; absent after close(). */
    error?: WeftError;
}

/** Something that stood was ended by the mesh, for example because a right was withdrawn. */
export interface Ended {
    /** room: the session is not in it any more. listener: also one to a room. */
    what: 'handler' | 'subscription' | 'listener' | 'room';
    path: string;
    error?: WeftError;
}

export class WeftError extends Error {
    constructor(code: string, message?: string, more?: { cause?: unknown });
    /** A name from docs/reference/errors.md, for example NO_HANDLER or TIMEOUT. */
    code: string;
    /** Whether the call was perhaps carried out. */
    mayHaveRun: boolean;
    /** With LIMIT_REACHED: the session asks for more than it may, until so many ms have passed.
     *  With ACCESS_DENIED: no handler could decide the login, which may succeed after that time. */
    retryAfter: number | undefined;
    /** Where the mistake in a filter is, from 1. */
    line: number | undefined;
    column: number | undefined;
    /** Why the session was closed. */
    reason: string | undefined;
}

export interface RequestOptions extends CallOptions {
    /** 10000 ms; at most 300000. */
    timeout?: Duration;
    /** For how long to try again while nobody handles the path; 0. `timeout` is for each try. */
    wait?: Duration;
    /** May be carried out twice. If a node is lost, another one is asked. */
    idempotent?: boolean;
    isIdempotent?: boolean;
    /** Asks this session, whichever handlers serve the path. */
    to?: SessionId;
}
export interface RequestMatchingOptions extends Omit<RequestOptions, 'to' | 'wait'> {
    /** Gets each answer as it comes; `parts` then stays empty. */
    onPart?: (part: Part) => unknown;
}
export interface Matched {
    sent: number;
    answered: number;
    parts: Part[];
}
export interface Part {
    session: SessionId;
    /** OK, or why this session has no answer. */
    outcome: string;
    value?: any;
    message: string;
}

/**
 * Its result is the answer. If it throws a WeftError with the code REJECTED, the caller gets that;
 * any other error is HANDLER_ERROR there.
 */
export type Answer = (value: any, request: IncomingRequest) => unknown;
export interface IncomingRequest {
    path: string;
    /** Of the value. */
    type: Type;
    sender: SessionId;
    /** Those of the sender that `handle` asked for. */
    properties: Record<string, string>;
    /** Aborted when nobody waits for the answer any more. */
    signal: AbortSignal;
}
export interface HandleOptions extends KeysOptions {
    /** Only requests to this session, by exactly this path. Needs no permission. */
    direct?: boolean;
    isDirect?: boolean;
    /** Requests go to all handlers of the path in turn, not to the nearest. */
    shared?: boolean;
    isShared?: boolean;
}
/** Which properties of sessions to read; none: all, but for handlers none. */
export interface KeysOptions extends CallOptions {
    properties?: string[];
    /** The same. */
    keys?: string[];
}

/** A client wants to open a session on any node, or logs in again. */
export interface Login {
    /** Of the handler. */
    name: string;
    /** As the client claims. */
    principal: string;
    credentials: Uint8Array;
    /** The credentials as text. */
    secret: string;
    session: SessionId;
    /** Those with $ are set by the node, the others the client offers. */
    properties: Record<string, string>;
    /** Milliseconds left to decide. */
    timeout: number;
    allow<P extends FieldsOf<P, string> = Record<string, string>>(
        allowance?: Allowance<P>): Decision;
    allow(allowance?: Allowance): Decision;
    deny(): Decision;
    /** Leaves it to the next step of `auth.chain`. */
    abstain(): Decision;
}
export interface Allowance<P = Record<string, string>> {
    /** As claimed, if it is absent. */
    principal?: string;
    roles?: string[];
    properties?: P;
    /** The values that `*{claim.NAME}` matches in permissions; at most 4 KiB. Numbers must be
     *  integers. A claim that is null or undefined is left out. */
    claims?: Record<string, GrantValue | readonly GrantValue[] | ReadonlySet<GrantValue> | null
        | undefined>;
    /** For how long the login holds. The client is asked to renew it in time; without an answer it
     *  is logged out. Absent: for ever. */
    lasts?: Duration;
}
/** Made by allow(), deny() and abstain(). */
export interface Decision {
    code: number;
}
export interface Missing {
    selector: string;
    /** That subscribed, and its properties. */
    session: SessionId;
    properties: Record<string, string>;
    /** Names of the nodes that passed it on. */
    nodes: string[];
    /** How many notices of this selector were left out since the last one. */
    coalesced: number;
}

/** 0: at most once; 1: at least once; 2: exactly once. */
export type Delivery = 0 | 1 | 2;
/** Only the value of `:correlation` is bytes. */
export type Header = [name: string, value: string | Uint8Array];
export interface EmitOptions extends CallOptions {
    /** Pairs may repeat a name. At most 32 KiB, or 3 KiB with `retain`. */
    headers?: Readonly<Record<string, Header[1]>> | Iterable<Readonly<Header>>;
    /** 0. At 1 and 2 the call resolves when all interested nodes have the message. */
    delivery?: Delivery;
    /** Also stores the value as the path's topic. Without a value, removes the topic. */
    retain?: boolean;
    /** The message is discarded if undelivered after this time, and a retained value expires; 1 s
     *  to 10 years. */
    ttl?: Duration;
}

/** While a promise that it returned is pending, the node sends less, and merges what waits. An
 *  emitted message of level 1 or 2 is acknowledged when it returns or its promise resolves. If it
 *  fails, it gets the message again after 1 s, doubling to 30 s, while later messages continue. */
export type Watcher = (value: any, update: Update) => unknown;
export interface Update {
    value?: any;
    path: string;
    /** Of the value. */
    type?: Type;
    /** Absent when the topic is gone, and with `isEmitted`. */
    version?: Version;
    isSnapshot?: boolean;
    /** Values before this one may be missing. */
    isResync?: boolean;
    /** The value is undefined, because of this: removed, authorization or back_pressure. */
    gone?: string;
    /** Of a message, as the next four: counts those of its path, from 1. */
    number?: number;
    /** When it was published, in ms since 1970. */
    time?: number;
    /** Who published it, as their node knows them, if the path's rule says `authors`. Users without
     *  a name have a session only. */
    principal?: string;
    session?: SessionId;
    /** The value is undefined, and so many messages before the next one are lost. Comes only if the
     *  subscription has `last`, or with `isEmitted` for level 0 messages. */
    missed?: number;
    /** `missed` is a guess, because the cluster lost the end of the path's history. */
    isUnknown?: boolean;
    /** A message from the other side of a partition, older than one that was already delivered.
     *  Comes only if the subscription has `late`. */
    isLate?: boolean;
    /** This is an amendment: its value replaces that of the message with this version. Comes only
     *  if the subscription has `amendments`. */
    amends?: Version;
    /** With `amends`: that message is erased, and the value is undefined. */
    isErased?: boolean;
    /** In `history`: when the message was last replaced, in ms since 1970. */
    amendedAt?: number;
    /** An emitted message, or with `isSnapshot` a replayed value. Only these have the next four. */
    isEmitted?: boolean;
    headers?: Header[];
    /** The lower of the message's and the subscription's level. */
    delivery?: Delivery;
    /** It was emitted with `retain`. If that removed the topic, `gone` is set. */
    isRetained?: boolean;
    /** A callback, perhaps of an earlier process, may have had it. */
    isRedelivery?: boolean;
}
export interface SubscribeOptions extends CallOptions {
    /** First tells so many past messages of each path; 0 to 10000. Then no message is missed, also
     *  after a time away, unless `missed` says so. */
    last?: number;
    /** After a partition, also delivers the other side's earlier messages, with `isLate`, instead
     *  of counting them in `missed`. */
    late?: boolean;
    /** Also delivers erasures and replacements of messages, as updates with `amends`. */
    amendments?: boolean;
    /** Also delivers emitted messages. It excludes the three options above, and the four below
     *  require it. A leading wildcard then does not match a leading `$`. */
    emitted?: boolean;
    /** The highest level that is accepted; 0. */
    delivery?: Delivery;
    /** Each emitted message goes to one member of the group with this name and selector. A group
     *  receives nothing else. */
    group?: string;
    /** Omits this session's emitted messages, unless an overlapping subscription wants them. */
    skipOwn?: boolean;
    /** Whether current values come first; 'always'. if_new: unless the session has the
     *  subscription already. */
    replay?: 'always' | 'if_new' | 'never';
}
export interface Keeping {
    /** How many messages of each path stay; 10000 at most. 0 without `age`: none. */
    last?: number;
    /** For how long they stay. */
    age?: Duration;
    /** Messages say who published them, to all that may read them. */
    authors?: boolean;
}
export interface Rule extends Keeping {
    selector: string;
    last: number;
    /** In ms; absent: for ever. */
    age?: number;
    authors: boolean;
}
export interface HistoryOptions extends CallOptions {
    /** Only messages before this one. For the page before: the version of the first one here. */
    before?: Version | string;
    /** 100; Infinity: all. */
    limit?: number;
}

/** Who is there, on all nodes. A user with several sessions is one user. */
export interface Room {
    readonly path: string;
    /** Is in the room until `leave`, also after a lost connection. Others see `data` beside the
     *  user's name. Again: an update. */
    enter(data?: JsonInput): Promise<void>;
    update(data: JsonInput): Promise<void>;
    /** Never fails. Without a connection it waits for one. */
    leave(): Promise<void>;
    /** Calls `then` with a list of all users, then with what changes. Does not enter the room. */
    watch(then: (event: RoomEvent) => unknown, options?: WatchOptions): Promise<Stop>;
    /** The same for `for await`. */
    watch(options?: WatchOptions): AsyncGenerator<RoomEvent, void, void>;
    /** All, or as many as the nodes name of a large room. */
    users(options?: RoomsOptions): Promise<User[]>;
    /** Counts users, not sessions. */
    count(options?: CallOptions): Promise<number>;
}
export interface User {
    /** As the node knows it: nobody can use another one's. Absent: a session without a name. */
    principal?: string;
    /** Only of a user without a name. */
    session?: SessionId;
    /** How many the user has in the room. */
    sessions: number;
    /** From the session that spoke last. */
    data: any;
}
export interface RoomEvent {
    /** list: forget what you knew. A room that is too large for names tells a list without users,
     *  again whenever `count` changes. */
    event: 'list' | 'entered' | 'updated' | 'left';
    /** Whom it is about: all, or one and more. */
    users: User[];
    /** How many are in the room now. */
    count: number;
}
export interface RoomsOptions extends CallOptions {
    limit?: number;
}
export interface WatchOptions extends CallOptions {
    /** For so long users may be gone until `left` is told. Who comes back was never away; 0. */
    settle?: Duration;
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
export interface SetOptions extends CallOptions {
    /** What may be left out for slow subscribers. Counts when the topic is created. */
    policy?: 'conflate' | 'always' | 'off' | 'unsubscribe';
    /** create: leaves a topic as it is; update: does not create one. */
    mode?: 'set' | 'create' | 'update';
    /** At most one of these three conditions. */
    ifAbsent?: boolean;
    ifVersion?: Version | string;
    ifValue?: Value;
    /** The topic is removed when this session is over. */
    removeWithSession?: boolean;
    /** The topic is removed after this time. Each `set` replaces the TTL; absent or 0: none. */
    ttl?: Duration;
}
export interface AppendOptions extends CallOptions {
    /** Only if the topic has this version. So an append can be repeated, and is added once. */
    ifVersion?: Version | string;
    /** The topic is removed after this time. Applies only if this call creates it. */
    ttl?: Duration;
}
export interface FetchOptions extends CallOptions {
    /** 100; Infinity: all. */
    limit?: number;
    /** The last path of the page before. */
    after?: string;
    /** false: paths and versions only. */
    values?: boolean;
    /** Shows topics as folders: of all below the same path of so many segments only the first one
     *  comes. Also tells of paths that have messages. */
    depth?: number;
}
export interface Topic {
    path: string;
    type: Type;
    value: any;
    bytes: number;
    version: Version;
    /** The number of the last message, if the path has messages and no value; else 0. Only with
     *  `depth`. */
    messages: number;
    /** Milliseconds until the value expires; absent if it does not. */
    ttl?: number;
}

/** A session's id, or all sessions that match a filter. */
export type Target = SessionId | { filter: string; matching?: undefined }
    | { matching: string; filter?: undefined };
export interface ChangeOptions extends CallOptions {
    /** Counts what matches, and changes nothing. */
    dryRun?: boolean;
    /** Changes nothing anywhere if more sessions match, or if a node does not answer. */
    expectMax?: number;
}
export interface CloseOptions extends ChangeOptions {
    /** What the sessions are told. */
    text?: string;
    /** The same. */
    reason?: string;
}
export interface Changed {
    matched: number;
    applied: number;
    failed: number;
    total: number;
    isComplete: boolean;
    nodes: { node: string; isOk: boolean; text: string; matched: number; applied: number }[];
}
export interface ListOptions extends KeysOptions {
    /** Requests a page: '' for the first, then the result's `next` until that is absent. */
    after?: SessionId | '';
    /** Rows of each node, or of a page; 100. */
    limit?: number;
    /** Sorts by this property. */
    sort?: string;
}

export interface SessionOptions extends KeysOptions {
    /** Also tells its rooms, and so many of the selectors that it subscribes to. */
    subscriptions?: number;
}

/** For operators: looks at the mesh and at all sessions, and changes them. */
export interface Control {
    sessions(filter?: string, options?: ListOptions):
        Promise<Changed & { rows: SessionRow[]; next?: SessionId }>;
    session(id: SessionId, options?: SessionOptions): Promise<SessionRow>;
    close(target: Target, options?: CloseOptions): Promise<Changed>;
    /** null removes a property. */
    setProperties<P extends FieldsOf<P, string | null>>(target: Target, properties: P,
        options?: ChangeOptions): Promise<Changed>;
    setProperties(target: Target, properties: Record<string, string | null>,
        options?: ChangeOptions): Promise<Changed>;
    changeRoles(target: Target, change: { add?: string[]; remove?: string[] },
        options?: ChangeOptions): Promise<Changed>;
    setConflated(target: Target, isConflated: boolean, options?: ChangeOptions): Promise<Changed>;
    subscribe(target: Target, selector: string, options?: ChangeOptions): Promise<Changed>;
    unsubscribe(target: Target, selector: string, options?: ChangeOptions): Promise<Changed>;

    /** Replaces the grant records of up to 1000 principals on all nodes. It is idempotent: repeat
     *  it after an error with `mayHaveRun`. Requires `modify_grants`. */
    setGrants(records: readonly GrantUpdate[], options?: CallOptions): Promise<GrantsResult>;
    /** Reads one page of grant records, ordered by principal. Requires `view_session`. */
    grants(options?: GrantsOptions): Promise<GrantsPage>;

    /** alsoGone: with those that left or died lately; true. */
    members(options?: CallOptions & { alsoGone?: boolean }): Promise<MemberRow[]>;
    handlers(options?: CallOptions): Promise<HandlerRow[]>;
    status(options?: CallOptions): Promise<StatusRow[]>;
    /** By node, then by name: sums since the node started. */
    counters(node?: string, options?: CallOptions): Promise<Record<string, Record<string, number>>>;
    /** What nodes have logged lately, the oldest line first: lost nodes, failed logins, who closed
     *  sessions. Needs the rights `view_mesh` and `view_session`. */
    log(options?: LogOptions): Promise<LogRow[]>;
    /** Those that somebody is in, the fullest first; 100, or as many as `limit` says. Without a
     *  selector all. */
    rooms(selector?: string, options?: RoomsOptions): Promise<{ total: number; rooms: RoomRow[] }>;

    /** First tells of each session that matches, then of what happens to it. */
    onSessions(filter: string, then: (event: SessionEvent) => unknown,
        options?: KeysOptions): Promise<Stop>;
    onMembers(then: (event: MemberEvent) => unknown, options?: CallOptions): Promise<Stop>;
}
/** The values that `*{grant.NAME}` matches in one principal's permissions. */
export interface GrantUpdate {
    principal: string;
    /** 1 to 2^52; the highest one wins. */
    revision: number | bigint;
    /** Numbers must be integers. An empty object revokes everything. */
    grants: Record<string, readonly GrantValue[] | ReadonlySet<GrantValue>>;
}
export type GrantValue = string | number | bigint;
export interface GrantRecord extends GrantUpdate {
    revision: number;
    grants: Record<string, string[]>;
}
export interface GrantsResult {
    /** Includes records that were already stored. */
    applied: number;
    /** Records that were not written, each with the higher revision that is stored. */
    stale: { principal: string; revision: number }[];
}
export interface GrantsOptions extends CallOptions {
    /** Only this record. */
    principal?: string;
    /** The last principal of the page before. */
    after?: string;
    /** 100; at most 1000. */
    limit?: number;
}
export interface GrantsPage {
    records: GrantRecord[];
    /** All records that the node has. */
    total: number;
    more: boolean;
}
export interface SessionRow {
    id: SessionId;
    state: string;
    node: string;
    properties: Record<string, string>;
    isConflated: boolean;
    queueMessages: number;
    queueBytes: number;
    conflated: number;
    lagMs: number;
    copies: number;
    /** In its busiest second; 0: its node does not count them. */
    peakCalls: number;
    peakBytes: number;
    /** Emitted messages of levels 1 and 2 that are not acknowledged. */
    inboxMessages: number;
    inboxBytes: number;
    /** In ms, if the session is durable: as granted, or the time left while it is disconnected. */
    expiry: number;
    /** Only if session() was asked for `subscriptions`, as the next two. Nodes up to 0.2.0 tell
     *  none. */
    subscriptions?: string[];
    subscriptionsTotal?: number;
    rooms?: string[];
}
export interface MemberRow {
    name: string;
    zone: string;
    version: string;
    address: string;
    state: string;
    sessions: number;
    lagUs: number;
    rttUs: number;
    isSelf: boolean;
    isLinkFailed: boolean;
}
export interface HandlerRow {
    kind: string;
    path: string;
    node: string;
    session: SessionId;
    inFlight: number;
    requests: number;
    errors: number;
    meanUs: number;
    p99Us: number;
    lastError: string;
}
export interface RoomRow {
    path: string;
    users: number;
}
export interface StatusRow {
    node: string;
    isReady: boolean;
    members: number;
    sessions: number;
    sessionsHere: number;
    handlers: number;
    topics: number;
    topicsFull: number;
    behind: number;
    /** Of the shared configuration: those that are current. Several: they conflict. */
    configVersions: string[];
    /** They are not in force on this node: its own files do not fit. */
    isConfigRefused: boolean;
}
export interface LogOptions extends CallOptions {
    /** Only of this node. */
    node?: string;
    /** Only lines that are not older; 0: all that nodes keep. */
    age?: Duration;
    /** So many lines of each node, the newest; 0: all. */
    limit?: number;
}
export interface LogRow {
    node: string;
    /** Counts the node's lines. */
    number: number;
    /** In ms since 1970, by the node's clock. */
    time: number;
    level: 'error' | 'warn' | 'info';
    event: string;
    fields: Record<string, any>;
}
export interface MemberEvent {
    event: string;
    node: string;
    zone: string;
}
export interface SessionEvent extends MemberEvent {
    session: SessionId;
    /** Of a session that has ended, or whose node is lost: as they were last. */
    properties: Record<string, string>;
    reason: string;
    /** Found by a comparison: events of this session before this one may be missing. */
    isResync: boolean;
}
