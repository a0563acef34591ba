// react.watchers.js - turns subscriptions into the successive values of a hook, without React.
import { pause } from './durations.js';
import { WeftError } from './errors.js';
import { isOldNode } from './rooms.js';
import { trimmed } from './updates.js';

// Nodes do not announce that a refused subscription has become possible, so it is polled.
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

/** Runs a watcher, and starts it afresh after each failure that can pass. The failure stays
 *  reported until the new attempt has a value.
 *  @param {Client} client @param {Sink} sink @param {Watcher} watcher */
export async function keepWatching(client, sink, watcher) {
    for (let ms = RETRY_MS; !sink.signal.aborted; ms = Math.min(2 * ms, RETRY_MAX_MS)) {
        const attempt = new AbortController(), { signal } = attempt;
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
        await pause(ms, sink.signal);
    }
}

/** Reports when a subscription or listener gets no more updates.
 *  @param {Client} client @param {import('./weft.js').Ended['what']} what @param {string} path
 *  @param {Sink} sink */
export function watchEnd(client, what, path, sink) {
    const own = trimmed(path);
    sink.signal.addEventListener('abort', client.on('ended', ended => {
        if (ended.what !== what || ended.path !== own) return;
        if (what === 'listener' && ended.error && isOldNode(ended.error)) return; // it resumes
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

/** Reports a topic's status and value. @param {Client} client @param {string} path
 *  @param {Sink} sink */
export async function watchTopic(client, path, sink) {
    const options = { signal: sink.signal, timeout: Infinity };
    let isKnown = false;
    watchEnd(client, 'subscription', path, sink);
    await client.subscribe(path, (value, update) => {
        const error = errorOfGone(update);
        isKnown = true;
        if (error) sink.fail(error);
        else sink.set(update.gone ? { status: 'empty' } : { status: 'ready', value });
    }, options);
    // A missing topic causes no update. An existing one can be removed before its snapshot is sent.
    while (!isKnown && !sink.signal.aborted) {
        const { total } = await client.fetch(path, { ...options, limit: 1, values: false });
        if (total === 0 && !isKnown) return sink.set({ status: 'empty' });
        if (!isKnown) await pause(RETRY_MS, sink.signal);
    }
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
