// react.js - the provider and hooks for React. react.watchers.js has what they watch.
import { createContext, createElement, useContext, useEffect, useMemo, useRef,
    useState } from 'react';
import { WeftError } from './errors.js';
import { hint } from './hints.js';
import { warnOptions } from './options.js';
import { claimPresence } from './presence.js';
import { watchMessages } from './react.messages.js';
import { isDenial, keepWatching, severalPaths, watchEmitted, watchEnd, watchRoom, watchTopic,
    watchTopics } from './react.watchers.js';
import { connect } from './weft.js';

const NOBODY = { users: [], count: 0 };
const NO_VALUES = { values: new Map() }, NO_EMITTED = { latest: new Map() };
const NO_MESSAGES = {
    messages: [], missed: 0, hasOlder: false, isLoadingOlder: false, loadOlder: async () => {},
};

/**
 * @typedef {import('./weft.js').Client} Client
 * @typedef {import('./react.watchers.js').Sink} Sink
 * @typedef {import('./react.watchers.js').Watcher} Watcher
 * @typedef {import('./react.js').Connection} Connection
 */

/** Calls `begin` for each source and key, and returns what it reported last.
 *  @template S @param {S | null | undefined} source @param {string} key
 *  @param {(source: S, sink: Sink) => Promise<unknown>} begin
 *  @returns {{ value?: any, error?: any }} */
function useLatest(source, key, begin) {
    const [latest, setLatest] = useState(/** @type {any} */ (undefined));
    useEffect(() => {
        if (!source) return undefined;
        const controller = new AbortController(), { signal } = controller;
        const report = (/** @type {object} */ result) => {
            if (!signal.aborted) setLatest({ source, key, ...result });
        };
        const fail = (/** @type {unknown} */ error) => report({ error });
        begin(source, { set: value => report({ value }), fail, signal }).catch(fail);
        return () => {
            controller.abort();
            setLatest(undefined); // it would be stale if the same key came back
        };
    }, [source, key]);
    return latest && latest.source === source && latest.key === key ? latest : {};
}

/** Returns a reference to the options of the latest render, and a key that changes with them.
 *  Functions are usually new closures in each render, so they do not change the key.
 *  @template T @param {unknown} target @param {T} options @returns {[{ current: T }, string]} */
function useOptions(target, options) {
    const latest = useRef(options);
    useEffect(() => {
        latest.current = options;
    });
    return [latest, JSON.stringify([target, options], (_, value) =>
        typeof value === 'function' ? true : value)];
}

// ---- the provider ----

const Context = createContext(
    /** @type {{ client?: Client, connection: Connection } | undefined} */ (undefined));

/** Opens a client unless the provider was given one. Its value has the client, and the last
 *  failure since it was open. @param {import('./react.js').ProviderProps} props */
function useOwnClient(props) {
    const { urls, options = {} } = props, [latest, key] = useOptions(urls, options);
    return useLatest(!('client' in props), key, async (_, { set, signal }) => {
        const own = /** @type {{ client?: Client }} */ ({});
        const onFailure = (/** @type {WeftError} */ failure) => {
            set({ ...own, failure });
            latest.current.onFailure?.(failure);
        };
        const given = { wait: true, ...options, signal, onFailure };
        for (const name of /** @type {const} */ (['credentials', 'token', 'password']))
            if (typeof options[name] === 'function')
                given[name] = () => /** @type {() => any} */ (latest.current[name])();
        own.client = await connect(urls, given);
        own.client.on('connect', () => set(own));
        set(own);
    });
}

/** @type {typeof import('./react.js').WeftProvider} */
export function WeftProvider(props) {
    const own = useOwnClient(props), client = props.client ?? own.value?.client;
    const failure = own.value?.failure;
    const { value: change } = useLatest(client, '', async (weft, { set, signal }) => {
        signal.addEventListener('abort', weft.on('state', set));
        set({ state: weft.state });
    });
    const value = useMemo(() => ({ client, connection: {
        state: own.error ? 'closed' : client?.state ?? 'connecting',
        error: own.error ?? change?.error, failure, node: client?.node,
        get principal() { // login() changes it without an event
            return client?.principal;
        },
    } }), [client, own.error, failure, change]);
    return createElement(Context.Provider, { value }, props.children);
}

function useProvided() {
    const provided = useContext(Context);
    if (!provided) throw new Error('this hook needs a <WeftProvider> above its component');
    return provided;
}

/** @type {typeof import('./react.js').useWeft} */
export const useWeft = () => useProvided().client;

/** @type {typeof import('./react.js').useConnection} */
export const useConnection = () => useProvided().connection;

// ---- hooks with a status ----

/** Returns the watcher's last value, or `nothing` with a status that explains why there is none.
 *  @param {string} key @param {object} nothing @param {Watcher} watcher */
function useStatus(key, nothing, watcher) {
    const { client, connection } = useProvided(), isClosed = connection.state === 'closed';
    const latest = useLatest(isClosed ? undefined : client, key,
        (weft, sink) => keepWatching(weft, sink, watcher));
    return useMemo(() => {
        const error = !isClosed ? latest.error
            : connection.error ?? new WeftError('SESSION_CLOSED', 'the session is closed');
        if (error) return { ...nothing, status: isDenial(error) ? 'denied' : 'error', error };
        return latest.value ?? { ...nothing, status: 'loading' };
    }, [latest.value, latest.error, isClosed, connection.error]);
}

/** @type {typeof import('./react.js').useTopicState} */
export const useTopicState = path =>
    useStatus(path, {}, (client, sink) => watchTopic(client, path, sink));

/** @type {typeof import('./react.js').useTopics} */
export const useTopics = selector =>
    useStatus(selector, NO_VALUES, (client, sink) => watchTopics(client, selector, sink));

/** @type {typeof import('./react.js').useEmitted} */
export function useEmitted(selector, options = {}) {
    const [latest, key] = useOptions(selector, options);
    return useStatus(key, NO_EMITTED, (client, sink) => watchEmitted(client, selector,
        { ...options, onMessage: (...given) => latest.current.onMessage?.(...given) }, sink));
}

/** @type {typeof import('./react.js').useMessages} */
export function useMessages(path, options = {}) {
    const { pageSize = 50, max = 1000, fetchOlder } = options;
    const [latest, key] = useOptions(path, { pageSize, max, fetchOlder });
    warnOptions('useMessages()', options, ['pageSize', 'max', 'fetchOlder']);
    return useStatus(key, NO_MESSAGES, (client, sink) => watchMessages(client, path, {
        pageSize, max,
        fetchOlder: fetchOlder && (page => (latest.current.fetchOlder ?? fetchOlder)(page)),
    }, sink));
}

/** @type {typeof import('./react.js').useRoomState} */
export function useRoomState(path, data) {
    const entry = useStatus(`${path} ${JSON.stringify(data)}`, NOBODY,
        async (client, { set, fail, signal }) => {
            if (data !== undefined)
                claimPresence(client, path, data, fail, signal, () => set(undefined));
        });
    const room = useStatus(path, NOBODY, (client, sink) => watchRoom(client, path, {
        ...sink, set: list => sink.set({ ...list, status: list.count > 0 ? 'ready' : 'empty' }),
    }));
    return entry.error ? entry : room;
}

// ---- hooks that take the client, and throw errors ----

/** @param {Client | null | undefined} weft @param {string} key @param {Watcher} watcher */
function useValue(weft, key, watcher) {
    const { value, error } = useLatest(weft, key, watcher);
    if (error) throw error;
    return value;
}

/** Makes the end of a watch, or of the session, clear the value. @param {Client} client
 *  @param {Sink} sink @returns {Sink} */
function clearedAtEnd(client, sink) {
    const ended = () => sink.set(undefined);
    sink.signal.addEventListener('abort', client.on('close', ended));
    return { ...sink, ended };
}

/** @type {typeof import('./react.js').useTopic} */
export const useTopic = (weft, path) => useValue(weft, path, async (client, sink) => {
    watchEnd(client, 'subscription', path, clearedAtEnd(client, sink));
    let first = '';
    await client.subscribe(path, (value, update) => {
        if ((first ||= update.path) !== update.path) hint(severalPaths(path));
        sink.set(value);
    }, { signal: sink.signal, timeout: Infinity });
});

/** @type {typeof import('./react.js').useRoom} */
export function useRoom(weft, path, data) {
    useValue(weft, `${path} ${JSON.stringify(data)}`, async (client, { fail, signal }) => {
        if (data !== undefined) claimPresence(client, path, data, fail, signal);
    });
    return useValue(weft, path, (client, sink) =>
        watchRoom(client, path, clearedAtEnd(client, sink))) ?? NOBODY;
}

/** The hooks differ only in their types. @returns {any} */
export function typedHooks() {
    return { useWeft, useTopicState, useTopics, useEmitted, useMessages };
}
