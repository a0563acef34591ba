// flusher.js - decides when a session writes, so that many messages share a frame and a system
// call.
//
// A write follows in a microtask, and so takes all that the running code sends. But a loop that
// awaits each emit() continues in a microtask too, and would write every message alone. So calls
// that closely follow a write of other calls, with no input in between, wait for the end of the
// turn. A lone request never does, because the previous one has been answered.
import { nextTurn } from './backlog.js';
import { isService } from './heartbeat.js';

// A loop that computes between its messages may never end its turn, so it writes this often.
const HOLD_MS = 2;
const { process } = /** @type {any} */ (globalThis);
const resolved = Promise.resolve(); // under Node.js, then() is cheaper than queueMicrotask()

/** The writes that wait for the end of the turn. @type {Set<() => void>} */
const waiting = new Set();
let isExitWatched = false;

function endTurn() {
    for (const write of waiting) {
        waiting.delete(write);
        write();
    }
}

function awaitEndOfTurn() {
    if (!isService) return nextTurn(endTurn);
    if (!isExitWatched) process.on('exit', endTurn); // process.exit() can follow an awaited emit()
    isExitWatched = true;
    // A tick that a microtask schedules runs after all further microtasks.
    return void resolved.then(() => process.nextTick(endTurn));
}

export class Flusher {
    #isDue = false; // a microtask will write
    #hasCalls = false;
    #callsWrittenAt = -Infinity;
    #write;

    /** @param {() => void} flush writes all that waits */
    constructor(flush) {
        this.#write = () => {
            const hasCalls = this.#hasCalls;
            this.#isDue = this.#hasCalls = false;
            flush();
            if (hasCalls) this.#callsWrittenAt = Date.now();
        };
    }

    /** Arranges a write. @param {boolean} isCall the message may wait for the end of the turn */
    schedule(isCall) {
        this.#hasCalls ||= isCall;
        if (this.#isDue) return;
        if (isCall && Date.now() - this.#callsWrittenAt < HOLD_MS) {
            this.scheduleLate();
        } else {
            this.#isDue = true;
            void resolved.then(this.#write);
        }
    }

    /** Arranges a write at the end of the turn. */
    scheduleLate() {
        if (waiting.size === 0) awaitEndOfTurn();
        waiting.add(this.#write);
    }

    noteInput() {
        this.#callsWrittenAt = -Infinity;
    }
}
