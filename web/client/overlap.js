// overlap.js - delivers each emitted message once while a session moves, when both of its nodes may
// send it. The new node's messages wait until the former connection has caught up, which keeps
// their order.

export const TRANSIT_MS = 2000; // for messages that other nodes had sent only to the former one
export const HELD_MAX = 100000;
// A duplicate may still be queued at the new node when the former one has finished.
const REMEMBER_MS = 10000, SEEN_MAX = 100000;

/** Calls `then` when all has arrived that the former node had queued `ms` from now. Returns the
 *  function that cancels it. @typedef {(ms: number, then: () => void) => () => void} AfterFormer */

export class Overlap {
    /** @type {Set<string>} */ #seen = new Set();
    /** @type {(() => void)[] | undefined} */ #held;
    #stopWaiting = () => {};
    #forgetAt = 0;

    /** The new node has taken the session over. @param {AfterFormer} afterFormer */
    begin(afterFormer) {
        this.finish();
        this.#held = [];
        this.#stopWaiting = afterFormer(TRANSIT_MS, () => this.finish());
    }

    /** Delivers what the new node has sent. */
    finish() {
        const held = this.#held;
        this.#stopWaiting();
        this.#held = undefined;
        held?.forEach(deliver => deliver());
    }

    /** Restarts the time for which duplicates are recognized, because a resumption brings what the
     *  node has queued during the whole absence. */
    prolong() {
        this.#forgetAt = Date.now() + REMEMBER_MS;
    }

    get isHolding() {
        return this.#held !== undefined;
    }

    /** Holds a message of the new node. @param {() => void} deliver */
    hold(deliver) {
        if (this.#held?.push(deliver) === HELD_MAX) this.finish();
    }

    /** Records a message, and returns whether the other node has delivered it.
     *  @param {import('./codec.js').Fields} fields @param {boolean} isMoving */
    isDuplicate({ origin, seq, is_group: isGroup, tag }, isMoving) {
        if (isMoving) this.prolong();
        else if (this.#seen.size === 0) return false;
        else if (Date.now() > this.#forgetAt) this.#seen.clear();
        if (!seq) return false;
        const id = `${origin} ${seq} ${isGroup ? tag : ''}`;
        if (this.#seen.has(id)) return true;
        if (isMoving && this.#seen.add(id).size > SEEN_MAX)
            this.#seen.delete(/** @type {string} */ (this.#seen.keys().next().value));
        return false;
    }
}
