// react.watchers.js - turns subscriptions into the successive values of a hook, without React.
import { pause } from './durations.js';
import { mistake, WeftError } from './errors.js';
import { selectorPattern } from './paths.js';
import { trimmed } from './updates.js';

// Polling covers other failures than denials, and nodes that do not announce new permissions.
const RETRY_MS = 1000, RETRY_MAX_MS = 15000;
// The connection failed; the client has another by the next attempt.
const INTERRUPTED = new Set(['OUTCOME_UNKNOWN', 'TIMEOUT']);
const PERMANENT = new Set(['INVALID_ARGUMENT', 'INVALID_PATH', 'CANCELLED', 'SESSION_CLOSED']);

/**
 * @typedef {import('./weft.js').Client} Client
 * @typedef {{ set: (value: any) => void, fail: (error: any) => void, ended?: () => void,
 *             signal: AbortSignal }} Sink ended: an operator ended the subscription; without it,
 *     that fails. signal: aborted on unmount, or when the key changes
 * @typedef {(client: Client, sink: Sink) => Promise<unknown>} Watcher
 */

/** @param {WeftError} error */
export function isDenial({ code }) {
    return code === 'ACCESS_DENIED' || code === 'DENIED';
}

/** Calls `then` whenever the session's permissions may have changed, until the signal is aborted.
 *  @param {Client} client @param {() => void} then @param {AbortSignal} signal */
function onPermissions(client, then, signal) {
    signal.addEventListener('abort', client.on('permissions', then));
    signal.addEventListener('abort', client.on('connect', then));
}

/** Fails when a path becomes unreadable. The node itself reports that only if the path has a value
 *  or a history. @param {Client} client @param {string} path @param {Sink} sink
 *  @param {() => boolean} isUnreported */
export function watchAccess(client, path, { fail, signal }, isUnreported) {
    // No message precedes this version, so the call only checks the permission.
    const options = { signal, before: { term: 1, instance: 1, n: 1 } };
    onPermissions(client, () => {
        if (isUnreported() && !selectorPattern(path))
            client.history(path, options).catch(error => isDenial(error) && fail(error));
    }, signal);
}

/** Runs a watcher, and starts it afresh after each failure that can pass. The failure stays
 *  reported until the new attempt has a value.
 *  @param {Client} client @param {Sink} sink @param {Watcher} watcher */
export async function keepWatching(client, sink, watcher) {
    for (let ms = RETRY_MS; !sink.signal.aborted; ms = Math.min(2 * ms, RETRY_MAX_MS)) {
        const attempt = new AbortController(), { signal } = attempt;
        // It listens from the start, because a change can arrive in the same frame as the denial.
        const backoff = new AbortController(), wake = () => backoff.abort();
        onPermissions(client, wake, backoff.signal);
        sink.signal.addEventListener('abort', wake, { signal: backoff.signal });
        /** @type {WeftError | undefined} */
        const error = await new Promise(resolve => {
            const fail = (/** @type {WeftError | undefined} */ why) => {
                attempt.abort();
                resolve(why);
            };
            const set = (/** @type {unknown} */ value) => {
                if (signal.aborted) return;
                ms = RETRY_MS;
                sink.set(value);
            };
            sink.signal.addEventListener('abort', () => fail(undefined), { signal });
            watcher(client, { set, fail, signal }).catch(fail);
        });
        if (!error) return;
        if (!INTERRUPTED.has(error.code)) sink.fail(error);
        if (PERMANENT.has(error.code)) return;
        if (!backoff.signal.aborted) await pause(ms, backoff.signal);
        wake();
    }
}

/** Reports when a subscription or listener gets no more updates.
 *  @param {Client} client @param {import('./weft.js').Ended['what']} what @param {string} path
 *  @param {Sink} sink */
export function watchEnd(client, what, path, sink) {
    const own = trimmed(path);
    sink.signal.addEventListener('abort', client.on('ended', ended => {
        if (ended.what !== what || ended.path !== own) return;
        if (ended.error) sink.fail(ended.error);
        else if (sink.ended) sink.ended();
        else sink.fail(new WeftError('CANCELLED', `an operator ended the subscription to ${own}`));
    }));
}

/** Returns the error for a topic that is gone for another reason than its removal.
 *  @param {import('./weft.js').Update} update */
export function errorOfGone({ path, gone }) {
    if (gone === undefined || gone === 'removed') return undefined;
    return gone === 'authorization'
        ? new WeftError('ACCESS_DENIED', `access to ${path} was revoked`)
        : new WeftError('OVERLOADED', `the subscription to ${path} ended: ${gone}`);
}

/** Returns a function that calls `then` once for all updates of a frame, so that a large snapshot
 *  is not copied for each of its topics. @param {() => void} then */
function batched(then) {
    let isDue = false;
    return () => {
        if (!isDue)
            queueMicrotask(() => {
                isDue = false;
                then();
            });
        isDue = true;
    };
}

/** Keeps a selector's values in a map, and calls `changed` once they are known and on each change.
 *  @param {Client} client @param {string} selector @param {Sink} sink
 *  @param {Map<string, unknown>} values @param {() => void} changed */
async function followValues(client, selector, sink, values, changed) {
    const options = { signal: sink.signal, timeout: Infinity }, own = trimmed(selector);
    let isKnown = false;
    watchEnd(client, 'subscription', selector, sink);
    watchAccess(client, own, sink, () => values.size === 0);
    await client.subscribe(selector, (value, update) => {
        const error = errorOfGone(update), { path, gone } = update;
        isKnown = true;
        // A wildcard yields the readable topics, so losing one of them is like its removal.
        if (error && (path === own || !isDenial(error))) return sink.fail(error);
        if (gone) values.delete(path);
        else values.set(path, value);
        return changed();
    }, options);
    // A missing topic causes no update. An existing one can be removed before its snapshot is sent.
    while (!isKnown && !sink.signal.aborted) {
        const { total } = await client.fetch(selector, { ...options, limit: 1, values: false });
        if (total === 0 && !isKnown) return changed();
        if (!isKnown) await pause(RETRY_MS, sink.signal);
    }
}

/** @param {string} selector */
export const severalPaths = selector => `"${selector}" matches several paths. Use useTopics()`;

/** Reports a topic's status and value. @param {Client} client @param {string} path
 *  @param {Sink} sink */
export function watchTopic(client, path, sink) {
    const values = new Map();
    return followValues(client, path, sink, values, () => {
        const [value] = values.values();
        if (values.size > 1) sink.fail(mistake(severalPaths(path)));
        else sink.set(values.size > 0 ? { status: 'ready', value } : { status: 'empty' });
    });
}

/** Reports the values of a selector by path. @param {Client} client @param {string} selector
 *  @param {Sink} sink */
export function watchTopics(client, selector, sink) {
    const values = new Map();
    return followValues(client, selector, sink, values, batched(() =>
        sink.set({ status: values.size > 0 ? 'ready' : 'empty', values: new Map(values) })));
}

/** Reports the latest emitted message of each path. @param {Client} client
 *  @param {string} selector @param {import('./react.js').EmittedOptions} options
 *  @param {Sink} sink */
export async function watchEmitted(client, selector, { onMessage, max = 1000, ...options }, sink) {
    const latest = new Map(), changed = batched(() =>
        sink.set({ status: latest.size > 0 ? 'ready' : 'empty', latest: new Map(latest) }));
    watchEnd(client, 'subscription', selector, sink);
    watchAccess(client, selector, sink, () => true);
    await client.subscribe(selector, (value, update) => {
        if (update.missed) return undefined;
        if (update.gone) latest.delete(update.path);
        else latest.set(update.path, update);
        if (latest.size > max) latest.delete(latest.keys().next().value);
        changed();
        return update.gone ? undefined : onMessage?.(value, update);
    }, { ...options, emitted: true, signal: sink.signal, timeout: Infinity });
    changed();
}

/** Reports a room's users and their count. @param {Client} client @param {string} path
 *  @param {Sink} sink */
export async function watchRoom(client, path, sink) {
    const inside = new Map();
    watchEnd(client, 'listener', path, sink);
    await client.room(path).watch(({ event, users, count }) => {
        if (event === 'list') inside.clear();
        for (const user of users) {
            const key = user.session ?? `=${user.principal}`;
            if (event === 'left') inside.delete(key);
            else inside.set(key, user);
        }
        sink.set({ users: [...inside.values()], count });
    }, { signal: sink.signal, timeout: Infinity });
}
