// react.d.ts - hooks for React. Each begins when its component appears, and ends with it.
import type { Client, JsonInput, Options, PathMap, Selector, State, SubscribeOptions, TopicPath,
    TypedClient, Update, User, ValueOf, WeftError } from './weft.js';

type AnyClient = Pick<Client, 'on' | 'state' | 'room' | 'control'>; // with or without a map

/** Connects while it is mounted, and provides the client to the hooks below it. It reconnects when
 *  `urls` or an option other than a function changes. With `client`, it provides that one instead,
 *  and never closes it. */
export function WeftProvider(props: ProviderProps): any;
export type ProviderProps = { children?: unknown } & (
    | { urls?: string | string[] | undefined; options?: Omit<Options, 'signal'> | undefined;
        client?: never }
    | { client: AnyClient | null | undefined; urls?: never; options?: never });

/** Returns the provider's client; undefined until it has connected. */
export function useWeft(): Client | undefined;

export function useConnection(): Connection;
export interface Connection {
    state: State['state'];
    /** Of the session; undefined until it opens. The principal of an anonymous user is ''. */
    node?: string;
    principal?: string;
    /** Why the state is `closed`: ACCESS_DENIED for a refused login. Absent after close(). */
    error?: WeftError;
    /** Why the last connection attempt failed, while the provider's own client keeps trying. If
     *  the credentials function threw, `failure.cause` is that error. */
    failure?: WeftError;
}

/** The statuses without data. `denied` is retried until access is granted. */
export type Pending = { status: 'loading' | 'empty'; error?: undefined }
    | { status: 'denied' | 'error'; error: WeftError };
export type Status = Pending['status'] | 'ready';

/** Follows a topic's value. A selector causes the status `error` once a second path matches. */
export function useTopicState<T = any>(path: string): TopicState<T>;
export type TopicState<T> = { status: 'ready'; value: T; error?: undefined }
    | Pending & { value?: undefined };

/** Follows the values of all readable topics that match a selector, by path. */
export function useTopics<T = any>(selector: string): TopicsState<T>;
export type TopicsState<T> = ({ status: 'ready'; error?: undefined } | Pending)
    & { values: ReadonlyMap<string, T> };

/** Follows emitted messages, including those of MQTT devices. `latest` has the last one of each
 *  path, beginning with retained values. */
export function useEmitted<T = any>(selector: string, options?: EmittedOptions<T>): EmittedState<T>;
export interface EmittedOptions<T = any>
    extends Pick<SubscribeOptions, 'delivery' | 'skipOwn' | 'replay'> {
    /** Receives every message, whereas a render may skip some. */
    onMessage?: ((value: T, update: Update) => unknown) | undefined;
    /** Beyond this many paths, those that appeared first are dropped. Default: 1000. */
    max?: number | undefined;
}
export type EmittedState<T> = ({ status: 'ready'; error?: undefined } | Pending)
    & { latest: ReadonlyMap<string, Omit<Update, 'value'> & { value: T }> };

/** Follows who is in a room. With `data` this user is in it, too, as with useRoom. */
export function useRoomState(path: string, data?: JsonInput): RoomState;
export type RoomState = ({ status: 'ready'; error?: undefined } | Pending)
    & { users: User[]; count: number };

/** Follows the published messages of a path, and applies erasures and replacements. */
export function useMessages<T = any>(path: string, options?: MessagesOptions<T>): MessagesState<T>;
export interface MessagesOptions<T = any> {
    /** Reads from your backend where the message history ends. Return the last `limit` messages
     *  that precede `before`, the oldest first; fewer means that there are no more. Each `id` must
     *  be the version from publish() as a string (toJSON), so that amendments find it. */
    fetchOlder?:
        ((page: OlderPage<T>) => StoredMessage<T>[] | Promise<StoredMessage<T>[]>) | undefined;
    /** How many history entries are loaded at first and by each loadOlder(); 50. */
    pageSize?: number | undefined;
    /** Beyond this many messages, plus those from loadOlder(), the oldest are dropped; 1000. */
    max?: number | undefined;
}
export interface OlderPage<T = any> {
    path: string;
    /** The oldest message that is shown. If there is none, return the newest messages. */
    before: Message<T> | undefined;
    limit: number;
    signal: AbortSignal;
}
export type StoredMessage<T = any> = Omit<Message<T>, 'path'>;
export interface Message<T = any> extends
    Pick<Update, 'path' | 'type' | 'number' | 'time' | 'principal' | 'session' | 'amendedAt'> {
    /** The version as a string: a key for lists, and the argument of erase() and replace(). */
    id: string;
    value: T;
}
export type MessagesState<T> = ({ status: 'ready'; error?: undefined } | Pending) & {
    /** The oldest first. */
    messages: Message<T>[];
    /** How many messages were lost while the client was away. The list is then read again. */
    missed: number;
    hasOlder: boolean;
    isLoadingOlder: boolean;
    /** Why the last loadOlder() failed. */
    olderError?: WeftError;
    /** Loads the previous page, unless that is in progress. Never rejects. */
    loadOlder(): Promise<void>;
};

/** Returns the hooks that take a path, checked against a map as with `connect<Api>()`. Call it once
 *  in a module: `export const { useWeft, useTopicState } = typedHooks<Api>()`. */
export function typedHooks<M extends PathMap<M>>(): TypedHooks<M>;
export interface TypedHooks<M> {
    useWeft(): TypedClient<M> | undefined;
    useTopicState<P extends TopicPath<M>>(path: P): TopicState<ValueOf<M, P>>;
    useTopics<S extends string>(selector: Selector<M, S>): TopicsState<ValueOf<M, S>>;
    useEmitted<S extends string>(selector: Selector<M, S>, options?: EmittedOptions<ValueOf<M, S>>):
        EmittedState<ValueOf<M, S>>;
    useMessages<P extends TopicPath<M>>(path: P, options?: MessagesOptions<ValueOf<M, P>>):
        MessagesState<ValueOf<M, P>>;
}

// These two need no provider. An error, such as ACCESS_DENIED, is thrown for your error boundary.

/** Returns the topic's value, each time it changes; undefined: there is none, or none yet. */
export function useTopic<T = any>(weft: Client | null | undefined, path: string): T | undefined;
export function useTopic<M, P extends TopicPath<M>>(weft: TypedClient<M> | null | undefined,
    path: P): ValueOf<M, P> | undefined;

/** Returns who is in the room. With `data` this user is in it, too, and others see it. Components
 *  share the user's place in a room: the newest `data` counts, and the last to unmount leaves. */
export function useRoom(weft: AnyClient | null | undefined, path: string, data?: JsonInput):
    { users: User[]; count: number };

export {}; // AnyClient is private
