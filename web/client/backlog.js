// backlog.js - the messages that wait while handlers block the event loop.
//
// A request's deadline counts from the moment it is read, and its CANCEL follows it in the stream.
// A client that ran each request before it read the next would fall behind in a spike, and then run
// only expired ones. So once handlers have used up a time slice, the next request waits here until
// the responses have left and the socket is drained.
//
// (B1) Other messages wait behind a waiting request, so callbacks run in the order of arrival.
// (B2) They overtake the requests only when a connection ends or is replaced, because they refer to
//      the state that it leaves.
// (B3) Whatever waits counts against the window, and starts without any further input.

const SLICE_MS = 2;
// A handler with `concurrency` counts as blocking after this long, because its node sends more work
// only when it has the previous response.
const LIMITED_MS = 0.25;
// Node.js may run the first turn before it polls the socket again.
const TURNS_MIN = 2;

/**
 * @typedef {object} Entry
 * @property {(now: number) => void} start never throws
 * @property {boolean} isJob it calls a handler
 * @property {{ blocks?: boolean, concurrency?: number }} [handler] blocks: its last call took long
 */

/** Calls a function after pending I/O. Avoids timers, which hidden pages throttle.
 *  @param {() => void} then */
export function nextTurn(then) {
    const { setImmediate, MessageChannel } = /** @type {any} */ (globalThis);
    if (setImmediate || !MessageChannel) return void (setImmediate ?? setTimeout)(then);
    const { port1, port2 } = new MessageChannel();
    port1.onmessage = () => {
        port1.close();
        then();
    };
    return port2.postMessage(0);
}

export class Backlog {
    /** @type {Entry[]} */ #entries = [];
    #first = 0; // earlier entries have started
    #busyMs = 0; // spent in callbacks since the socket was last drained
    #isScheduled = false;
    #drained;
    /** Set for each message that is read. */ hasInput = false;

    /** @param {() => void} drained called when the last entry has started, as credit may be due */
    constructor(drained) {
        this.#drained = drained;
    }

    get isEmpty() {
        return this.#first === this.#entries.length;
    }

    /** Starts an entry now if nothing waits and the slice has time left, and else later.
     *  @param {Entry} entry */
    add(entry) {
        if (this.isEmpty && this.#mayStart(entry)) {
            this.#start(entry, performance.now());
        } else {
            this.#entries.push(entry);
            this.#schedule();
        }
    }

    /** Makes the next job wait until the socket is drained. */
    endSlice() {
        this.#busyMs = Math.max(this.#busyMs, SLICE_MS);
    }

    /** Starts all waiting entries except the jobs (B2). */
    overtake() {
        const waiting = this.#entries.slice(this.#first);
        this.#entries = waiting.filter(entry => entry.isJob);
        this.#first = 0;
        for (const entry of waiting) if (!entry.isJob) entry.start(performance.now());
    }

    clear() {
        this.#entries = [];
        this.#first = 0;
    }

    /** A handler that is known to block gets a slice of its own, or the responses before it would
     *  wait for it. @param {Entry} entry */
    #mayStart({ isJob, handler }) {
        return !isJob || this.#busyMs === 0 || (this.#busyMs < SLICE_MS && !handler?.blocks);
    }

    /** Returns the time at which the entry has returned. @param {Entry} entry
     *  @param {number} now */
    #start(entry, now) {
        entry.start(now);
        const end = performance.now();
        // Browsers round the clock, and 0 would mean that nothing has run.
        this.#busyMs += Math.max(end - now, Number.MIN_VALUE);
        const { handler } = entry;
        if (handler) handler.blocks = end - now >= (handler.concurrency ? LIMITED_MS : SLICE_MS);
        return end;
    }

    /** Continues after a turn without input. Endless input gets as much time as the callbacks had,
     *  so that it cannot starve them. */
    #schedule() {
        if (this.#isScheduled) return;
        this.#isScheduled = true;
        const end = performance.now() + this.#busyMs;
        let turns = 0;
        const check = () => {
            const isReading = ++turns < TURNS_MIN || (this.hasInput && performance.now() < end);
            this.hasInput = false;
            if (isReading) nextTurn(check);
            else this.#runSlice();
        };
        nextTurn(check);
    }

    #runSlice() {
        this.#isScheduled = false;
        this.#busyMs = 0;
        let now = performance.now();
        while (!this.isEmpty && this.#mayStart(this.#entries[this.#first]))
            now = this.#start(this.#entries[this.#first++], now);
        this.#entries.splice(0, this.#first);
        this.#first = 0;
        if (this.isEmpty) queueMicrotask(this.#drained);
        else this.#schedule();
    }
}
