// feed.js - conflation in the client: passes a subscription's updates to its callback, and merges
// those that the node has marked as mergeable while the callback is too slow for them.
//
// A mergeable update waits until the callback has finished the previous one of its lane. A lane is
// a topic if the callback returns promises, so that it still works on many topics at once, and else
// the whole subscription. Other updates wait only behind those of their lane, to keep the order.
//
// While a callback blocks the thread, newer values collect in the socket, where nothing can merge
// them. So delivery pauses for a moment after slow callbacks, and the client only reads.
import { reportError } from './session.js';

// A callback that is this fast passes a whole window in 0.1 s, so it gets every update.
const ALLOWANCE_MS = 0.1, LAG_MS_MAX = 25;
// A pause takes a tenth of the lag that causes it, up to the time for reading a window.
const PAUSE_DIVISOR = 10, PAUSE_MS_MAX = 20;

/**
 * @typedef {import('./weft.js').Update} Update
 * @typedef {{ update: Update, isMergeable: boolean, release: () => void,
 *     hasSpareTurn?: boolean }} Waiting
 *     release: returns its share of the window
 *     hasSpareTurn: the update after it was merged into an earlier position
 */

/** Updates that wait for their turn. */
class Lane {
    /** @type {Waiting[]} */ waiting = [];
    /** What each topic merges into, once the lane merges. @type {Map<string, Waiting> | null} */
    #open = null;
    calledAt = 0; // when the unfinished callback began; 0: there is none

    /** @param {string} key */
    constructor(key) {
        this.key = key;
    }

    /** A merged update has the oldest position, and the marks of all. @param {Waiting} next */
    push(next) {
        const { update, isMergeable } = next, older = isMergeable && this.#open?.get(update.path);
        if (older) {
            update.isSnapshot ||= older.update.isSnapshot;
            update.isResync ||= older.update.isResync;
            older.update = update;
            this.waiting[this.waiting.length - 1].hasSpareTurn = true;
            next.release();
            return;
        }
        this.waiting.push(next);
        if (isMergeable) this.#open?.set(update.path, next);
        else this.#open?.delete(update.path);
    }

    shift() {
        const first = /** @type {Waiting} */ (this.waiting.shift()), { path } = first.update;
        if (this.#open?.get(path) === first) this.#open.delete(path);
        if (this.waiting.length === 0) this.#open = null;
        if (first.hasSpareTurn) this.#useSpareTurn();
        return first;
    }

    /** Moves the oldest mergeable update that is the only one of its topic to the front. */
    #useSpareTurn() {
        const passed = new Set();
        for (const [at, each] of this.waiting.entries()) {
            const { path } = each.update;
            if (this.#open?.get(path) === each && !passed.has(path)) {
                each.hasSpareTurn = false;
                this.waiting.unshift(...this.waiting.splice(at, 1));
                return;
            }
            passed.add(path);
        }
    }

    /** Merges what waits, and what arrives until the lane is empty. */
    merge() {
        if (this.#open) return;
        this.#open = new Map();
        for (const each of this.waiting.splice(0)) this.push(each);
    }
}

export class Feed {
    /** Those with waiting updates or an unfinished callback. @type {Map<string, Lane>} */
    #lanes = new Map();
    /** Those that wait for the end of the pause, in turn. @type {Set<Lane>} */ #paused = new Set();
    /** @type {ReturnType<typeof setTimeout> | undefined} */ #pause;
    #lag = 0; // time in callbacks, less an allowance for each update
    #finishedAt = 0;
    #hasLanePerTopic = false;
    #isLoop;
    #then;
    #wire;

    /** @param {import('./client.js').Wire} wire @param {import('./weft.js').Watcher} then
     *  @param {boolean} [isLoop] it feeds a `for await` loop, which takes one update at a time */
    constructor(wire, then, isLoop = false) {
        this.#wire = wire;
        this.#then = then;
        this.#isLoop = isLoop;
    }

    /** @param {Update} update @param {boolean} [isMergeable] */
    put(update, isMergeable = false) {
        let lane = this.#lanes.size > 0 ? this.#lanes.get(this.#keyOf(update)) : undefined;
        if (!lane && isMergeable && this.#pause) this.#paused.add(lane = this.#addLane(update));
        if (!lane || (!isMergeable && lane.waiting.length === 0)) {
            if (isMergeable) this.#call(update);
            else this.#wire.tell(this.#then, update.value, update);
            return;
        }
        if (this.#pause || Date.now() - lane.calledAt > LAG_MS_MAX) lane.merge();
        lane.push({ update, isMergeable, release: this.#wire.reserve() });
    }

    /** Delivers a topic's waiting updates now, because a message that bypasses the feed must not
     *  overtake them. @param {string} path */
    flush(path) {
        const lane = this.#lanes.get(this.#keyOf({ path }));
        if (lane?.waiting.some(({ update }) => update.path === path)) this.#empty(lane, true);
    }

    /** Empties the feed, because its subscription ends.
     *  @param {boolean} isOwnWish the program has ended it, so its callback gets no more
     *  @param {boolean} [delivers] what waits */
    end(isOwnWish, delivers = !isOwnWish || this.#isLoop) {
        clearTimeout(this.#pause);
        this.#pause = undefined;
        this.#paused.clear();
        for (const lane of this.#lanes.values()) this.#empty(lane, delivers);
        this.#lanes.clear();
    }

    /** @param {Lane} lane @param {boolean} delivers */
    #empty(lane, delivers) {
        lane.merge();
        while (lane.waiting.length > 0) {
            const { update, release } = lane.shift();
            if (delivers) this.#wire.tell(this.#then, update.value, update);
            release();
        }
    }

    /** @param {{ path: string }} update */
    #keyOf({ path }) {
        return this.#hasLanePerTopic ? path : '';
    }

    /** @param {Update} update */
    #addLane(update) {
        const lane = new Lane(this.#keyOf(update));
        this.#lanes.set(lane.key, lane);
        return lane;
    }

    /** Calls the callback, and occupies the lane until it has finished.
     *  @param {Update} update @param {Lane} [from] where it has waited */
    #call(update, from) {
        const calledAt = Date.now(), then = this.#then;
        /** @type {any} */ let result;
        try {
            result = then(update.value, update);
        } catch (error) {
            reportError(error);
        }
        if (typeof result?.then !== 'function') {
            this.#addLag(calledAt);
            return;
        }
        this.#hasLanePerTopic ||= !this.#isLoop && !from;
        const lane = from ?? this.#addLane(update);
        lane.calledAt = calledAt;
        this.#wire.hold(Promise.resolve(result), () => {
            lane.calledAt = 0;
            this.#addLag(calledAt);
            this.#drain(lane);
        });
    }

    /** @param {Lane} lane */
    #drain(lane) {
        while (lane.waiting.length > 0 && !lane.calledAt && !this.#pause) {
            const { update, isMergeable, release } = lane.shift();
            if (isMergeable || this.#isLoop) this.#call(update, lane);
            else this.#wire.tell(this.#then, update.value, update);
            release();
        }
        if (lane.calledAt) return;
        if (lane.waiting.length > 0) this.#paused.add(lane);
        else this.#lanes.delete(lane.key);
    }

    /** Counts the time of a finished callback; that of concurrent ones only once.
     *  @param {number} calledAt */
    #addLag(calledAt) {
        const now = Date.now(), took = Math.max(0, now - Math.max(calledAt, this.#finishedAt));
        this.#finishedAt = now;
        this.#lag += took;
        if (this.#lag > 0) this.#lag -= ALLOWANCE_MS;
        if (this.#lag > LAG_MS_MAX && !this.#pause)
            this.#beginPause(Math.min(this.#lag / PAUSE_DIVISOR, PAUSE_MS_MAX));
    }

    /** A late timer repeats the pause once, because other code may have kept the client from
     *  reading. If it is late again, as in a hidden page, callbacks may take that much longer.
     *  @param {number} ms @param {boolean} [isRepeated] */
    #beginPause(ms, isRepeated = false) {
        const due = Date.now() + ms;
        this.#pause = setTimeout(() => {
            const late = Math.max(0, Date.now() - due);
            if (late > LAG_MS_MAX && !isRepeated) this.#beginPause(ms, true);
            else this.#resume(late);
        }, ms);
    }

    /** @param {number} extraMs */
    #resume(extraMs) {
        this.#pause = undefined;
        this.#lag = -extraMs;
        for (const lane of this.#paused) {
            this.#paused.delete(lane);
            lane.merge();
            this.#drain(lane);
            if (this.#pause) return;
        }
        this.#lag += extraMs;
        this.#addLag(Date.now()); // pauses again if the callbacks needed the extra time
    }
}
