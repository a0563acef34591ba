// pacer.mjs - spaces out publishes, at the configured rate or at one that the broker tolerates.
//
// After a refusal, the rate falls below what the broker has just accepted. As in TCP's CUBIC, it
// then stays near that level for a while and rises ever faster, so that a lasting limit is rarely
// hit again, and a passing one is soon forgotten.

const DECREASE = 0.7;
const DOUBLING_MS = 30000; // the former rate is reached after 23 s, and 45 times that after 2 min
const FORGET_MS = 300000;
const ESTIMATE_MIN = 50; // per second; what a quiet link has carried shows nothing about the limit
const RATE_MIN = 1;
const CATCH_UP_MS = 10; // timers fire late, and at most once per millisecond

export class Pacer {
    #slowed = { at: -Infinity, rate: 0 };
    /** Messages in the latest second that had any, and in the second before it. */
    #accepted = { since: -Infinity, count: 0, before: 0 };
    #nextAt = -Infinity;
    #rateMax;

    /** @param {number} [rateMax] messages per second */
    constructor(rateMax = Infinity) {
        this.#rateMax = rateMax;
    }

    /** Messages per second, or Infinity. */
    get rate() {
        const ms = performance.now() - this.#slowed.at;
        return Math.min(this.#rateMax,
            ms > FORGET_MS ? Infinity : this.#slowed.rate * (1 + (ms / DOUBLING_MS) ** 3));
    }

    /** Returns how many milliseconds the next message must wait. At 0, it counts as sent. */
    admit() {
        const now = performance.now();
        if (now < this.#nextAt) return this.#nextAt - now;
        this.#nextAt = Math.max(this.#nextAt, now - CATCH_UP_MS) + 1000 / this.rate;
        return 0;
    }

    /** @param {number} ms */
    pause(ms) {
        this.#nextAt = Math.max(this.#nextAt, performance.now() + ms);
    }

    noteAccepted() {
        const now = performance.now(), { since, count } = this.#accepted;
        if (now - since >= 1000)
            this.#accepted = { since: now, count: 0, before: now - since < 2000 ? count : 0 };
        this.#accepted.count++;
    }

    /** Lowers the rate. Returns a function that undoes this. */
    slowDown() {
        const former = this.#slowed, { count, before } = this.#accepted;
        const estimate = Math.min(this.rate, Math.max(count, before, ESTIMATE_MIN));
        this.#slowed = { at: performance.now(), rate: Math.max(RATE_MIN, DECREASE * estimate) };
        return () => void (this.#slowed = former);
    }
}
