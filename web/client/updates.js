// updates.js - what a program gets of a topic: as an object, and one after the other in a loop.
import { cancelled } from './calls.js';
import { mistake } from './errors.js';
import { readHeaders } from './headers.js';
import { Whole } from './texts.js';
import { fromWire, typeName } from './values.js';
import { versionOf } from './versions.js';

/** What a loop's callback resolves with if the loop was left before it finished the item. */
export const NOT_TAKEN = Symbol('not taken');
/** The items that a loop's callback has accepted, but the loop has not yielded. */
export const unyielded = new WeakSet();
const decoder = new TextDecoder('utf-8', { ignoreBOM: true });

/** Returns a path or selector without `/` at its ends. @param {string} path */
export function trimmed(path) {
    if (typeof path !== 'string')
        throw mistake(`the path is ${String(path).slice(0, 60)}, and must be a string`);
    return path[0] !== '/' && path[path.length - 1] !== '/' ? path
        : path.replace(/^\/+|\/+$/g, '');
}

/** @typedef {import('./weft.js').Update} Update */

/** Makes an update of a value or message. @param {import('./codec.js').Fields} fields
 *  @param {Uint8Array | Whole} [body] @returns {Update} */
export function updateOf(fields, body) {
    const { path, type, number } = fields;
    const isErased = !!fields.is_erased;
    const update = {
        value: isErased ? undefined
        : body instanceof Whole ? body.read() : fromWire(type, body, true),
        path, version: versionOf(fields), type: isErased ? undefined : typeName(type),
        isSnapshot: !!fields.is_snapshot, isResync: !!fields.is_resync,
    };
    if (!number) return update;
    const { at_ms: time, principal, session } = fields;
    /** @type {Update} */
    const message = { ...update, number, time, principal, session };
    if (fields.is_late) message.isLate = true;
    if (fields.amended_ms) message.amendedAt = fields.amended_ms;
    if (fields.amends_term) {
        const { amends_term: term, amends_instance: instance, amends_n: n } = fields;
        message.amends = versionOf({ term, instance, n });
        message.isErased = isErased;
    }
    return message;
}

/** Makes an update of a DELIVER. @param {import('./codec.js').Fields} fields
 *  @param {Uint8Array} body @param {boolean} isRetry
 *  @param {boolean} [isKept] other callbacks or retries need the body @returns {Update} */
export function emittedUpdateOf(fields, body, isRetry, isKept = true) {
    const { path, clears } = fields, type = clears ? undefined : typeName(fields.type);
    const text = type === 'json' && decoder.decode(body); // trimStart() drops a byte order mark
    /** @type {Update} */
    const update = {
        value: text ? JSON.parse(text.trimStart()) : type && fromWire(fields.type, body, isKept),
        path, type,
        isEmitted: true, delivery: fields.delivery ?? 0, isSnapshot: !!fields.is_replay,
        isRetained: !!fields.is_retained, isRedelivery: isRetry || !!fields.is_redelivery,
        headers: readHeaders(fields.headers),
    };
    if (text) update.text = text;
    if (fields.principal) update.principal = fields.principal;
    if (clears) update.gone = 'removed';
    return update;
}

/** Returns the options of a call that has no function, and so is for a loop. Undefined: it has one,
 *  or one that is undefined by mistake. @param {any[]} words behind the path */
export function loopOptions(words) {
    const [then, options] = words, isOptions = then?.constructor === Object && !options;
    return words.length === 0 || isOptions ? then ?? {} : undefined;
}

/** Yields what a callback would get, until the loop is left, or what it is about has ended. What
 *  waits for the loop counts against the window, as with a slow callback.
 *  @template {object} T @param {import('./weft.js').Client} client
 *  @param {(then: (item: T) => Promise<void>) => Promise<import('./weft.js').Stop>} begin
 *  @param {(ended: import('./weft.js').Ended) => boolean} isEnd
 *  @param {{ signal?: AbortSignal, emitted?: boolean }} options with `emitted`, what waits at the
 *      end is not yielded, because it can no longer be acknowledged
 *  @returns {AsyncGenerator<T, void, void>} */
export function iterate(client, begin, isEnd, options) {
    // A generator's return() waits behind a pending next(), as after a race with a timeout. The
    // subscription would then last until its next update.
    const left = new AbortController(), loop = generate(client, begin, isEnd, options, left.signal);
    const finish = loop.return.bind(loop);
    loop.return = value => {
        left.abort();
        return finish(value);
    };
    return loop;
}

/** @template {object} T @param {import('./weft.js').Client} client
 *  @param {(then: (item: T) => Promise<void>) => Promise<import('./weft.js').Stop>} begin
 *  @param {(ended: import('./weft.js').Ended) => boolean} isEnd
 *  @param {{ signal?: AbortSignal, emitted?: boolean }} options @param {AbortSignal} left
 *  @returns {AsyncGenerator<T, void, void>} */
async function* generate(client, begin, isEnd, { signal, emitted }, left) {
    /** @type {{ item: T, taken: (value?: any) => void }[]} */ const waiting = [];
    let wake = () => {}, isOver = false, /** @type {unknown} */ failure;
    const end = (/** @type {unknown} */ why) => {
        failure = isOver ? failure : why;
        isOver = true;
        signal?.removeEventListener('abort', abort); // the program may never resume the loop
        wake();
    };
    const abort = () => end(signal && cancelled(signal, false));
    left.addEventListener('abort', () => end(undefined));
    const listening = [
        client.on('state', ({ state, error }) => void (state === 'closed' && end(error))),
        client.on('ended', ended => void (isEnd(ended) && end(ended.error))),
    ];
    /** @type {import('./weft.js').Stop | undefined} */
    let stop;
    try {
        stop = await begin(item => new Promise(taken => {
            waiting.push({ item, taken });
            unyielded.add(item);
            wake();
        }));
        if (signal?.aborted) abort();
        if (!isOver) signal?.addEventListener('abort', abort);
        while (!isOver || (waiting.length > 0 && !emitted))
            if (waiting.length > 0) {
                unyielded.delete(waiting[0].item);
                yield waiting[0].item;
                waiting.shift()?.taken();
            } else {
                await new Promise(resolve => {
                    wake = () => resolve(undefined);
                });
            }
        if (failure) throw failure;
    } finally {
        signal?.removeEventListener('abort', abort);
        for (const off of listening) off();
        for (const { taken } of waiting) taken(NOT_TAKEN);
        await stop?.().catch(() => {}); // the session is over, and so is this
        for (const { taken } of waiting) taken(NOT_TAKEN); // stop() has emptied the feed
    }
}
