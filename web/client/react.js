// react.js - the provider and hooks for React. react.watchers.js has what they watch.
import { createContext, createElement, useContext, useEffect, useMemo, useRef,
    useState } from 'react';
import { WeftError } from './errors.js';
import { claimPresence } from './presence.js';
import { watchMessages } from './react.messages.js';
import { isDenial, keepWatching, watchEnd, watchRoom, watchTopic } from './react.watchers.js';
import { connect } from './weft.js';

const NOBODY = { users: [], count: 0 };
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

// ---- the provider ----

const Context = createContext(
    /** @type {{ client?: Client, connection: Connection } | undefined} */ (undefined));

/** Opens a client unless the provider was given one. A credentials function is usually a new
 *  closure in each render, so the latest one is called, and a change does not reconnect.
 *  @param {import('./react.js').ProviderProps} props */
function useOwnClient(props) {
    const { urls, options = {} } = props, latest = useRef(options);
    useEffect(() => {
        latest.current = options;
    });
    const key = JSON.stringify([urls, options], (_, value) =>
        typeof value === 'function' ? true : value);
    return useLatest(!('client' in props), key, async (_, { set, signal }) => {
        const given = { wait: true, ...options, signal };
        for (const name of /** @type {const} */ (['credentials', 'token', 'password']))
            if (typeof options[name] === 'function')
                given[name] = () => /** @type {() => any} */ (latest.current[name])();
        set(await connect(urls, given));
    });
}

/** @type {typeof import('./react.js').WeftProvider} */
export function WeftProvider(props) {
    const own = useOwnClient(props), client = props.client ?? own.value;
    const { value: change } = useLatest(client, '', async (weft, { set, signal }) => {
        signal.addEventListener('abort', weft.on('state', set));
        set({ state: weft.state });
    });
    const value = useMemo(() => ({ client, connection: {
        state: own.error ? 'closed' : client?.state ?? 'connecting',
        error: own.error ?? change?.error, node: client?.node,
        get principal() { // login() changes it without an event
            return client?.principal;
        },
    } }), [client, own.error, change]);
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

/** @type {typeof import('./react.js').useMessages} */
export const useMessages = (path, { pageSize = 50, max = 1000 } = {}) =>
    useStatus(`${pageSize} ${max} ${path}`, NO_MESSAGES,
        (client, sink) => watchMessages(client, path, { pageSize, max }, sink));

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
    await client.subscribe(path, sink.set, { signal: sink.signal, timeout: Infinity });
});

/** @type {typeof import('./react.js').useRoom} */
export function useRoom(weft, path, data) {
    useValue(weft, `${path} ${JSON.stringify(data)}`, async (client, { fail, signal }) => {
        if (data !== undefined) claimPresence(client, path, data, fail, signal);
    });
    return useValue(weft, path, (client, sink) =>
        watchRoom(client, path, clearedAtEnd(client, sink))) ?? NOBODY;
}
