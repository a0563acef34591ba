// weft.control.d.ts - the types of `client.control`. weft.d.ts exports them.
import type {
    CallOptions, Duration, FieldsOf, KeysOptions, Registration, RoomsOptions, SessionId,
    TraceOptions, TraceResult, TraceRow,
} from './weft.js';

/** A session's id, or all sessions that match a filter. */
export type Target = SessionId | { filter: string; matching?: undefined }
    | { matching: string; filter?: undefined };
export interface ChangeOptions extends CallOptions {
    /** Counts the matching sessions without changing them. */
    dryRun?: boolean | undefined;
    /** Changes nothing anywhere if more sessions match, or if a node does not answer. */
    expectMax?: number | undefined;
    /** With a filter: repeats the command until every match is reached, or rejects with TIMEOUT.
     *  It excludes `expectMax` and `disconnect()`. A repeated close spares the caller's session. */
    untilComplete?: boolean | undefined;
}
export interface DisconnectOptions extends CloseOptions {
    /** Does not withhold the will until the client has had time to return. */
    fireWill?: boolean | undefined;
}
export interface CloseOptions extends ChangeOptions {
    /** The explanation that the clients receive. */
    text?: string | undefined;
    /** Alias of `text`. */
    reason?: string | undefined;
}
export interface Changed {
    matched: number;
    applied: number;
    failed: number;
    total: number;
    isComplete: boolean;
    /** Recently lost nodes that refuse connections. Behind a firewall, they may have sessions. */
    presumedCrashed?: string[];
    /** Lost nodes that may only be frozen or cut off. Even a complete result has missed them. */
    silentNodes?: string[];
    /** Of `setProperties()` by ID: the earlier values of those that changed; null means absent. */
    previous?: Record<string, string | null>;
    nodes: { node: string; isOk: boolean; text: string; matched: number; applied: number }[];
}
export interface ListOptions extends KeysOptions {
    /** Requests a page: '' for the first, then the result's `next` until that is absent. */
    after?: SessionId | '' | undefined;
    /** The maximum number of rows per node, or per page. Default: 100. */
    limit?: number | undefined;
    /** Sorts by this property. */
    sort?: string | undefined;
}

export interface RoleChange {
    add?: string[] | undefined;
    remove?: string[] | undefined;
}

export interface SessionOptions extends KeysOptions {
    /** Also returns the session's rooms, and up to this many of its subscriptions. */
    subscriptions?: number | undefined;
}

/** Administration: inspects the cluster, and lists and modifies sessions. */
export interface Control {
    sessions(filter?: string, options?: ListOptions):
        Promise<Changed & { rows: SessionRow[]; next?: SessionId }>;
    session(id: SessionId, options?: SessionOptions): Promise<SessionRow>;
    /** Passes batches of events to `then` until `signal` aborts or a poll fails. Needs `trace`. */
    trace(then: (batch: TraceResult) => unknown, options?: TraceOptions): Promise<void>;
    /** Recent disconnects, refusals, drops, and failed and slow requests, the newest first. */
    recentEvents(options?: TraceOptions): Promise<TraceResult>;
    /** The subscriptions that match a path; `reason` has the verdict. */
    subscribers(path: string, options?: TraceOptions): Promise<TraceResult>;
    /** Counts publishes for 3 s, or `duration`, and returns the busiest topics and publishers. */
    top(options?: TraceOptions & { duration?: Duration | undefined }):
        Promise<TraceResult & { duration: number }>;
    close(target: Target, options?: CloseOptions): Promise<Changed>;
    /** Ends the connections of sessions other than the caller's, so that their clients reconnect.
     *  A session continues if it would outlive a lost connection. */
    disconnect(target: Target, options?: DisconnectOptions): Promise<Changed>;
    /** null removes a property. */
    setProperties<P extends FieldsOf<P, string | null>>(target: Target, properties: P,
        options?: ChangeOptions): Promise<Changed>;
    setProperties(target: Target, properties: Record<string, string | null>,
        options?: ChangeOptions): Promise<Changed>;
    changeRoles(target: Target, change: RoleChange, options?: ChangeOptions): Promise<Changed>;
    setConflated(target: Target, isConflated: boolean, options?: ChangeOptions): Promise<Changed>;
    subscribe(target: Target, selector: string, options?: ChangeOptions): Promise<Changed>;
    unsubscribe(target: Target, selector: string, options?: ChangeOptions): Promise<Changed>;

    /** Replaces the grant records of up to 1000 principals on all nodes. It is idempotent: repeat
     *  it after an error with `mayHaveRun`. Requires `modify_grants`. */
    setGrants(records: readonly GrantUpdate[], options?: CallOptions): Promise<GrantsResult>;
    /** Reads one page of grant records, ordered by principal. Requires `view_session`. */
    grants(options?: GrantsOptions): Promise<GrantsPage>;

    /** Lists the nodes. Unless `alsoGone` is false, it includes those that recently left or
     *  failed. */
    members(options?: CallOptions & { alsoGone?: boolean | undefined }): Promise<MemberRow[]>;
    handlers(options?: CallOptions): Promise<HandlerRow[]>;
    /** Returns the workers and queues of each path, summed over all nodes. */
    handlerLoad(options?: CallOptions): Promise<HandlerLoad[]>;
    status(options?: CallOptions): Promise<StatusRow[]>;
    /** Returns the counters by node and name, as totals since each node started. */
    counters(node?: string, options?: CallOptions): Promise<Record<string, Record<string, number>>>;
    /** Returns the nodes' recent log lines, the oldest first. Requires `view_mesh` and
     *  `view_session`. */
    log(options?: LogOptions): Promise<LogRow[]>;
    /** Lists occupied rooms, the largest first, up to `limit` (default: 100). */
    rooms(selector?: string, options?: RoomsOptions): Promise<{ total: number; rooms: RoomRow[] }>;

    /** Calls `then` for each existing session that matches, and then for each session event. */
    onSessions(filter: string, then: (event: SessionEvent) => unknown,
        options?: KeysOptions): Promise<Registration>;
    onMembers(then: (event: MemberEvent) => unknown, options?: CallOptions): Promise<Registration>;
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
    principal?: string | undefined;
    /** The last principal of the previous page. */
    after?: string | undefined;
    /** Default: 100; at most 1000. */
    limit?: number | undefined;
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
    /** The peak per second; 0 if the node does not measure it. */
    peakCalls: number;
    peakBytes: number;
    /** Emitted messages of levels 1 and 2 that are not acknowledged. */
    inboxMessages: number;
    inboxBytes: number;
    /** In ms, if the session is durable: as granted, or the time left while it is disconnected. */
    expiry: number;
    /** This field and the next two require the option `subscriptions`. */
    subscriptions?: string[];
    subscriptionsTotal?: number;
    rooms?: string[];
    subscriptionOptions?: { selector: string; emitted: boolean; delivery: number; group: string }[];
    keepalive?: number;
    will?: Pick<TraceRow, 'path' | 'delivery' | 'payload'> & { retain: boolean; delay: number };
    grants?: [name: string, value: string][];
    grantsTotal?: number;
    /** Messages since the session came to its node. */
    received: number;
    sent: number;
    dropped: number;
    inFlight: number;
    /** In ms since 1970; 0: never on this node. */
    lastActivity: number;
    disconnectReason: string;
    /** The age of the oldest queued message. */
    oldestMs: number;
    /** The limits of its inbox, if it has one. */
    inboxMessagesMax?: number;
    inboxBytesMax?: number;
    /** It has been offline for so long that a full inbox causes no warning. */
    isDormant?: boolean;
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
    /** It is connected, but answers not even a ping. */
    isSilent: boolean;
    /** The share of its path's requests that it has registered with, from 0 to 1. */
    share?: number;
    version: string;
    /** Empty without the permission `view_session`, like `address`. */
    principal: string;
    address: string;
}
export interface HandlerLoad {
    kind: string;
    path: string;
    workers: number;
    /** Workers that at least one node avoids. */
    failing: number;
    /** Workers that answer not even a ping. They count in neither of the next two. */
    silent: number;
    busy: number;
    /** `Infinity` if a worker has no limit. */
    concurrency: number;
    waiting: number;
    queued: number;
    refused: number;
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
    /** The current versions of the shared configuration; several indicate a conflict. */
    configVersions: string[];
    /** The node has rejected the shared configuration, because it conflicts with its own files. */
    isConfigRefused: boolean;
    /** The states that need an operator's attention. */
    conditions: Condition[];
}
export interface Condition {
    /** Such as `inbox-nearly-full`. Unlike the other texts, it is stable. */
    name: string;
    summary: string;
    detail: string;
    remedy: string;
    /** Data or logins are affected already. */
    isCritical: boolean;
    /** It has just begun, and may be a normal failover. */
    isPending: boolean;
}
export interface LogOptions extends CallOptions {
    /** Reads only this node's log. */
    node?: string | undefined;
    /** The maximum age of the lines; 0 means unlimited. */
    age?: Duration | undefined;
    /** The maximum number of lines per node, preferring the newest; 0 means unlimited. */
    limit?: number | undefined;
}
export interface LogRow {
    node: string;
    /** The line's sequence number on its node. */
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
    /** For a closed or unreachable session, these are the last known values. */
    properties: Record<string, string>;
    reason: string;
    /** The event results from a resynchronization, so earlier events of this session may be
     *  missing. */
    isResync: boolean;
}
