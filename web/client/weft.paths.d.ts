// weft.paths.d.ts - checks calls against a program's map from paths to types. weft.d.ts exports it.
// All of it exists only at compile time: no value is validated when it arrives.
import type {
    AmendOptions, AppendOptions, CallResult, Client, EmitOptions, FetchOptions, HandleOptions,
    HistoryOptions, IncomingRequest, Matched, PublishOptions, Registration, RequestMatchingOptions,
    RequestOptions, ResponseStream, SetOptions, StreamOptions, SubscribeOptions, Topic, Typed,
    Update, Version, Watcher,
} from './weft.js';

/** What a map has for a path: a request and its response, a request and the pieces of its stream,
 *  or the value of a topic or of messages. Without `request`, callers send no value. */
export type PathEntry = { request?: unknown; response: unknown; piece?: never }
    | { request?: unknown; piece: unknown; response?: never } | { value: unknown };

/** The constraint of a map, which `connect<Api>()` takes:
 *
 *      interface Api {
 *          'orders/new': { request: NewOrder; response: Order };
 *          [path: `orders/${number}`]: { response: Order };
 *          'orders/export': { request: { since: string }; piece: Order };
 *          [path: `prices/${string}`]: { value: number };
 *      }
 *
 *  No path may match two patterns. To give one path other types than a pattern that it matches,
 *  put it into a second map, and use the intersection of both. */
export type PathMap<M> = object & { [K in keyof M]: PathEntry };

/** The paths and patterns whose entries have one of these fields. */
type PathsWith<M, Field> = string
    & keyof { [K in keyof M as Field & keyof M[K] extends never ? never : K]: never };
export type RequestPath<M> = PathsWith<M, 'response'>;
export type StreamPath<M> = PathsWith<M, 'response' | 'piece'>;
export type TopicPath<M> = PathsWith<M, 'value'>;
/** A handler also serves the paths below its own. */
export type HandlerPath<M> = StreamPath<M> | Ancestors<StreamPath<M>>;
type Ancestors<P> = P extends `${infer Head}/${infer Rest}` ? Head | `${Head}/${Ancestors<Rest>}`
    : never;

// A union of keys loses the paths that its patterns match, so the two kinds are searched apart.
type IsPattern<K extends PropertyKey> = {} extends Record<K, 1> ? true : false;
type Patterns<M> = { [K in keyof M as IsPattern<K> extends true ? K : never]: M[K] };
type Exact<M> = { [K in keyof M as IsPattern<K> extends true ? never : K]: M[K] };

type EntryOf<M, P> = P extends keyof M ? M[P] : never;
type FieldOf<Entry, Field, Absent = never> = Entry extends unknown
    ? Field extends keyof Entry ? Entry[Field] : Absent : never;

export type RequestOf<M, P> = FieldOf<EntryOf<M, P>, 'request', undefined>;
export type ResponseOf<M, P> = FieldOf<EntryOf<M, P>, 'response'>;
/** A plain response is one piece. */
export type PieceOf<M, P> = FieldOf<EntryOf<M, P>, 'piece' | 'response'>;

/** A number may be sent with another wire type, as typed('double', 4.2). */
type Sent<T> = T extends number ? T | Typed<T> : T;
type Arguments<T, Options> = undefined extends T
    ? [value?: Sent<T>, options?: Options] : [value: Sent<T>, options?: Options];

// ---- handlers ----

type Below<M, P extends string> =
    FieldOf<{ [K in keyof M as K extends `${P}/${string}` ? 'found' : never]: M[K] }, 'found'>;
/** The entries that reach a handler. If it has an entry of its own, the exact paths below it are
 *  taken to have their own handlers. */
type Served<M, P extends string> =
    Below<Patterns<M>, P> | (P extends keyof M ? M[P] : Below<Exact<M>, P>);
type Received<Entry> = Entry extends { response: unknown } | { piece: unknown }
    ? NullIfAbsent<FieldOf<Entry, 'request', undefined>> : never;
type NullIfAbsent<T> = T extends void ? null : T;
type Pieces<T> = AsyncIterable<T> | IterableIterator<T> | ReadableStream<T>;
type Result<Entry> = Entry extends { piece: infer T } ? Pieces<Sent<T>>
    : Sent<FieldOf<Entry, 'response'>>;

/** The handler of a path. One that serves several entries has the unions of their types. */
export type HandlerOf<M, P extends string> =
    (value: Received<Served<M, P>>, request: IncomingRequest) =>
        Result<Served<M, P>> | PromiseLike<Result<Served<M, P>>>;

// ---- selectors ----

type IsSegment<S, K> = S extends '+' | K ? true : K extends S ? true : false;
/** Whether a selector can match a path of the key K. A final `${string}` may contain slashes. */
type Selects<S, K> = S extends '**' ? true : string extends K ? true
    : S extends `${infer Head}/${infer Rest}`
        ? K extends `${infer KeyHead}/${infer KeyRest}`
            ? IsSegment<Head, KeyHead> extends true ? Selects<Rest, KeyRest> : false
            : Rest extends '**' ? IsSegment<Head, K> : false
        : K extends `${string}/${string}` ? false : IsSegment<S, K>;
type Matches<M, S> =
    FieldOf<{ [K in keyof M as Selects<S, K> extends true ? 'found' : never]: M[K] }, 'found'>;
type Selected<M, S> = S extends `${string}${'+' | '**'}${string}`
    ? Matches<Patterns<M>, S> | Matches<Exact<M>, S> : EntryOf<M, S>;

/** The values of a path, or of all paths that a selector matches. */
export type ValueOf<M, S> = FieldOf<Selected<M, S>, 'value'>;
/** S, if it selects anything; otherwise the paths that the compiler suggests instead. */
export type Selector<M, S> = [ValueOf<M, S>] extends [never] ? TopicPath<M> : S;

/** The calls of `Client` that take a path and a value. They are documented there. */
export interface TypedCalls<M> {
    request<P extends RequestPath<M>>(path: P,
        ...rest: Arguments<RequestOf<M, P>, RequestOptions>): Promise<ResponseOf<M, P>>;
    call<P extends RequestPath<M>>(path: P,
        ...rest: Arguments<RequestOf<M, P>, RequestOptions>): Promise<CallResult<ResponseOf<M, P>>>;
    stream<P extends StreamPath<M>>(path: P,
        ...rest: Arguments<RequestOf<M, P>, StreamOptions>): ResponseStream<PieceOf<M, P>>;
    requestMatching<P extends RequestPath<M>>(filter: string, path: P,
        ...rest: Arguments<RequestOf<M, P>, RequestMatchingOptions<ResponseOf<M, P>>>):
        Promise<Matched<ResponseOf<M, P>>>;
    handle<P extends HandlerPath<M>>(path: P, answer: NoInfer<HandlerOf<M, P>>,
        options?: HandleOptions): Promise<Registration>;

    subscribe<S extends string>(selector: Selector<M, S>, options?: SubscribeOptions):
        AsyncGenerator<Update<ValueOf<M, S>>, void, void>;
    subscribe<S extends string>(selector: Selector<M, S>, then: Watcher<ValueOf<M, S>>,
        options?: SubscribeOptions): Promise<Registration>;
    fetch<S extends string>(selector: Selector<M, S>, options?: FetchOptions):
        Promise<{ total: number; topics: Topic<ValueOf<M, S>>[] }>;
    history<P extends TopicPath<M>>(path: P, options?: HistoryOptions):
        Promise<Update<ValueOf<M, P>>[]>;
    set<P extends TopicPath<M>>(path: P, value: Sent<ValueOf<M, P>>,
        options?: SetOptions<Sent<ValueOf<M, P>>>): Promise<Version>;
    append<P extends TopicPath<M>>(path: P, piece: Extract<ValueOf<M, P>, string | Uint8Array>,
        options?: AppendOptions): Promise<Version>;
    publish<P extends TopicPath<M>>(path: P, value: Sent<ValueOf<M, P>>, options?: PublishOptions):
        Promise<Version>;
    replace<P extends TopicPath<M>>(path: P, version: Version | string, value: Sent<ValueOf<M, P>>,
        options?: AmendOptions): Promise<Version>;
    /** With `retain`, the value undefined removes the topic. */
    emit<P extends TopicPath<M>>(path: P,
        ...rest: Arguments<ValueOf<M, P>, EmitOptions>
            | [value: undefined, options: EmitOptions & { retain: true }]):
        Promise<{ dropped: number }>;
}

/** A client whose paths and values are checked. `weft as Client` allows any path again. */
export interface TypedClient<M> extends Omit<Client, keyof TypedCalls<M>>, TypedCalls<M> {}

export {}; // the types without `export` are private
