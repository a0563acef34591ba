// standing.js - what stands until the program ends it: a handler, a subscription, a listener.

export const STANDING_MS = 60000; // the default timeout; a session waits as long for a node

/**
 * @typedef {import('./weft.js').CallOptions} CallOptions
 * @typedef {object} Standing
 * @property {(options: CallOptions) => Promise<unknown>} begin asks the node for it, again if that
 *     has suspended its grants
 * @property {() => boolean} forget ends it here; returns whether the node must be told
 * @property {() => Promise<void>} end tells the node
 */

/** Begins it, and returns the function that ends it. An aborted signal ends it, too. If it does not
 *  begin, or not in time, nothing is left of it, here and at the node.
 *  @param {import('./client.js').Wire} wire @param {Standing} standing
 *  @param {CallOptions} [options] */
export async function stand(wire, { begin, forget, end }, options = {}) {
    let release = () => {};
    const stop = async () => {
        release();
        if (forget()) await end();
    };
    const abort = () => void stop().catch(() => {}); // the session is over, and so is this
    try {
        await wire.repeat(begin, options, STANDING_MS);
    } catch (error) {
        if (/** @type {import('./errors.js').WeftError} */ (error).mayHaveRun) abort();
        else forget();
        throw error;
    }
    release = wire.onAbort(options.signal, abort);
    return disposable(stop);
}

/** Lets `await using` call a function that ends something. @param {() => Promise<void>} stop */
export function disposable(stop) {
    return Object.assign(stop, { [Symbol.asyncDispose]: stop });
}

// A restoration that fails with one of these is retried, with exponential backoff.
const TEMPORARY = new Set(['LIMIT_REACHED', 'NOT_READY', 'OVERLOADED', 'TIMEOUT']);
const RETRY_MS = 100, RETRY_MAX_MS = 5000;

/** The latest restoration of each thing. @type {WeakMap<object, object>} */
const restorations = new WeakMap();

/** Sends something that a node has confirmed before, until this node accepts it or refuses it for
 *  good. Returns false if the program has ended it meanwhile, or a later restoration took over.
 *  @param {object} thing @param {() => boolean} isWanted
 *  @param {(isRetry: boolean) => Promise<unknown>} send */
export async function restore(thing, isWanted, send) {
    const mine = {};
    restorations.set(thing, mine);
    for (let pause = RETRY_MS; ; pause = Math.min(2 * pause, RETRY_MAX_MS)) {
        try {
            await send(pause > RETRY_MS);
            return true;
        } catch (error) {
            const { code, retryAfter } = /** @type {import('./errors.js').WeftError} */ (error);
            if (!TEMPORARY.has(code)) throw error;
            if (pause === RETRY_MS && retryAfter === undefined)
                console.warn('weft: a registration or subscription is not restored yet:', error);
            await sleep(Math.max(pause, retryAfter ?? 0) * (1 + Math.random() / 2));
        }
        if (restorations.get(thing) !== mine || !isWanted()) return false;
    }
}

/** Waits without keeping Node.js running after the client has closed. @param {number} ms */
export function sleep(ms) {
    return new Promise(resolve => void /** @type {any} */ (setTimeout(resolve, ms)).unref?.());
}
