// credit.js - how many messages the node may send. What a callback has not finished yet counts
// against the window, so a busy page is sent less, and the node merges what waits.
import { mistake } from './errors.js';

const WINDOW = 1024, WINDOW_MAX = 2 ** 32 - 1, BYTES = 4 * 1024 * 1024;
// Unacknowledged deliveries after which the node stops sending. A backlog of them thus waits in the
// inbox, and leaves credit for requests and logins.
export const INBOX_WINDOW = WINDOW - 128;
// A node holds what it sent until it is acknowledged. So a GRANT leaves at least this often.
const DUE_MESSAGES = 64, DUE_BYTES = 64 * 1024;

/** Validates the option `window`. @param {number} [window] */
export function readWindow(window = WINDOW) {
    const shown = typeof window === 'string' ? `the string '${window}'` : window;
    if (!Number.isInteger(window) || window < 1 || window > WINDOW_MAX)
        throw mistake(`window is ${shown}, and must be an integer from 1 to ${WINDOW_MAX}`);
    return window;
}

export class Credit {
    received = 0; // numbered messages of the session
    #busy = 0; // callbacks that have not finished
    #granted = 0; // the number of the last message that the node may send
    #bytes = 0;
    #window;
    #step; // new credit that is worth a GRANT
    /** @type {() => boolean} */ #isWaiting;

    /** @param {() => boolean} isWaiting whether this client waits for an answer. Answers stand in
     *  one queue with updates, so some credit must remain for them.
     *  @param {number} window */
    constructor(isWaiting, window) {
        this.#window = window;
        this.#step = Math.min(DUE_MESSAGES, Math.ceil(window / 4));
        this.#isWaiting = isWaiting;
    }

    /** @param {number} bytes */
    note(bytes) {
        this.received++;
        this.#bytes += bytes;
    }

    begin() {
        this.#busy++;
    }

    end() {
        this.#busy--;
    }

    #room() {
        return Math.max(this.#window - this.#busy, this.#isWaiting() ? this.#step : 0);
    }

    isDue() {
        return this.received + this.#room() - this.#granted >= this.#step
            || this.#bytes >= DUE_BYTES;
    }

    /** Returns whether the node could run out of credit before a long frame is processed. */
    isUrgent() {
        return this.received + this.#room() - this.#granted >= this.#window / 2;
    }

    /** Returns the fields of the GRANT that must leave now. */
    grant() {
        const room = this.#room();
        this.#granted = this.received + room;
        this.#bytes = 0;
        return { received_seq: this.received, messages_limit: room, bytes_limit: BYTES };
    }

    /** Another node counts from 0. */
    restart() {
        this.received = this.#granted = this.#bytes = 0;
    }
}
