// outbox.js - messages that the node has not acknowledged yet, in order. After a lost connection
// they are written again, so that each arrives once.
import { makeFrame } from './codec.js';
import { WeftError } from './errors.js';

const FRAME_BYTES = 256 * 1024, MESSAGE_BYTES_MAX = 1024 * 1024, BYTES_MAX = 16 * 1024 * 1024;

/** @typedef {{ bytes: Uint8Array, wasWritten: boolean, isPortable?: boolean,
 *              counted: number }} Held
 *      counted: its bytes if they count against the limit, else 0
 *      isPortable: it is not a call, but the next node gets it if no node has */

export class Outbox {
    /** @type {Held[]} */ #held = [];
    #before = 0; // messages that were acknowledged
    #written = 0; // how many of #held went over this connection
    #bytes = 0;
    messageBytesMax = MESSAGE_BYTES_MAX;
    isResumable = true; // false: written messages do not count against the limit ..
    isAcknowledged = false; // .. and are only kept if WELCOME has `acknowledges`

    /** @param {Uint8Array} bytes one message @param {boolean} [isLimited] @returns {Held} */
    add(bytes, isLimited = true) {
        if (bytes.length > this.messageBytesMax)
            throw new WeftError('LIMIT_REACHED', `a message of ${bytes.length} bytes; the node `
                + `takes ${this.messageBytesMax}`);
        if (isLimited && this.#bytes + bytes.length > BYTES_MAX)
            throw new WeftError('OVERLOADED', `${this.#bytes} bytes wait to be sent`);
        return this.addHeld({ bytes, wasWritten: false, counted: isLimited ? bytes.length : 0 });
    }

    /** Adds a message that another node did not answer. @param {Held} held */
    addHeld(held) {
        this.#held.push(held);
        this.#bytes += held.counted;
        return held;
    }

    /** Takes back a message that no node has got. Returns false if one may have it.
     *  @param {Held} held */
    withdraw(held) {
        const at = held.wasWritten ? -1 : this.#held.indexOf(held, this.#written);
        if (at < 0) return false;
        this.#held.splice(at, 1);
        this.#bytes -= held.counted;
        return true;
    }

    /** Takes what was not written yet, as frames. */
    takeFrames() {
        const frames = [];
        while (this.#written < this.#held.length) {
            const messages = [];
            let bytes = 0;
            do {
                const held = this.#held[this.#written++];
                held.wasWritten = true;
                if (!this.isResumable) {
                    this.#bytes -= held.counted;
                    held.counted = 0;
                }
                messages.push(held.bytes);
                bytes += held.bytes.length;
            } while (bytes < FRAME_BYTES && this.#written < this.#held.length
                && bytes + this.#held[this.#written].bytes.length < 2 * FRAME_BYTES);
            frames.push(makeFrame(messages));
        }
        if (!this.isResumable && !this.isAcknowledged)
            this.acknowledge(this.#before + this.#written);
        return frames;
    }

    /** The node has so many messages of this session. @param {number} received */
    acknowledge(received) {
        const gone = this.#held.splice(0, Math.max(0, received - this.#before));
        for (const { counted } of gone) this.#bytes -= counted;
        this.#before += gone.length;
        this.#written = Math.max(0, this.#written - gone.length);
    }

    /** Writes everything again that was not acknowledged: the connection is a new one. */
    rewind() {
        this.#written = 0;
    }

    /** The node will never handle what it did not acknowledge. */
    markUnwritten() {
        for (const held of this.#held) held.wasWritten = false;
    }

    /** Begins to count anew, with these calls and the portable messages, in their order.
     *  @param {Held[]} calls */
    restart(calls) {
        const kept = new Set(calls), own = new Set(this.#held);
        const held = [...calls.filter(each => !own.has(each)), ...this.#held.filter(each =>
            kept.has(each) || (each.isPortable && !each.wasWritten))];
        this.#held = held;
        this.#before = this.#written = 0;
        this.#bytes = held.reduce((sum, { counted }) => sum + counted, 0);
    }
}
