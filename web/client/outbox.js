// outbox.js - messages that the node has not acknowledged yet, in order. After a lost connection
// they are written again, so that each arrives once.
import { ENVELOPE, Writer } from './codec.js';
import { WeftError } from './errors.js';
import { recycle } from './pool.js';

const FRAME_BYTES = 256 * 1024, MESSAGE_BYTES_MAX = 1024 * 1024, BYTES_MAX = 16 * 1024 * 1024;

/** @typedef {{ encoded: import('./codec.js').Encoded, size: number, wasWritten: boolean,
 *              isPortable: boolean, isRepeatable: boolean, counted: number }} Held
 *      counted: its bytes if they count against the limit, else 0
 *      isPortable: it is not a call, but the next node gets it if no node has
 *      isRepeatable: its call may send it to the next node, even after an acknowledgement */

export class Outbox {
    /** @type {Held[]} */ #held = [];
    #before = 0; // messages that were acknowledged
    #written = 0; // how many of #held went over this connection
    #bytes = 0;
    #writer = new Writer();
    messageBytesMax = MESSAGE_BYTES_MAX;
    isResumable = true; // false: written messages do not count against the limit ..
    isAcknowledged = false; // .. and are only kept if WELCOME has `acknowledges`

    /** @param {import('./codec.js').Outgoing} message @param {boolean} isLimited
     *  @returns {Held} */
    add(message, isLimited) {
        const encoded = this.#writer.message(message);
        const size = encoded.to - encoded.from + encoded.tail.length;
        if (size > this.messageBytesMax)
            throw new WeftError('LIMIT_REACHED', `a message of ${size} bytes; the node `
                + `takes ${this.messageBytesMax}`);
        if (isLimited && this.#bytes + size > BYTES_MAX)
            throw new WeftError('OVERLOADED', `${this.#bytes} bytes wait to be sent`);
        return this.addHeld({
            encoded, size, wasWritten: false, isPortable: false, isRepeatable: false,
            counted: isLimited ? size : 0,
        });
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

    /** Takes what was not written yet, as frames, each of which is a list of its parts.
     *  @param {Uint8Array} [last] a message that follows the others, and is not held */
    takeFrames(last) {
        const frames = [];
        let size = Infinity;
        while (this.#written < this.#held.length) {
            const parts = [ENVELOPE];
            size = this.#fill(parts);
            frames.push(parts);
        }
        if (last && size < FRAME_BYTES) frames[frames.length - 1].push(last);
        else if (last) frames.push([ENVELOPE, last]);
        if (!this.isResumable && !this.isAcknowledged)
            this.acknowledge(this.#before + this.#written);
        return frames;
    }

    /** Adds the next messages to a frame, and returns their size. Neighbors in a slab are one part.
     *  @param {Uint8Array[]} parts */
    #fill(parts) {
        for (let size = 0, from = -1; ;) {
            const held = this.#held[this.#written++], { bytes, to, tail } = held.encoded;
            held.wasWritten = true;
            if (!this.isResumable) {
                this.#bytes -= held.counted;
                held.counted = 0;
            }
            size += held.size;
            if (from < 0) from = held.encoded.from;
            const next = this.#held.at(this.#written);
            const isLast = !next || size >= FRAME_BYTES || size + next.size >= 2 * FRAME_BYTES;
            if (!isLast && tail.length === 0 && next.encoded.bytes === bytes
                && next.encoded.from === to) continue;
            parts.push(bytes.subarray(from, to));
            if (tail.length > 0) parts.push(tail);
            if (isLast) return size;
            from = -1;
        }
    }

    /** The node has so many messages of this session. @param {number} received */
    acknowledge(received) {
        const gone = this.#held.splice(0, Math.max(0, received - this.#before));
        for (const { counted, isRepeatable, encoded: { tail } } of gone) {
            this.#bytes -= counted;
            if (tail.length > 0 && !isRepeatable) recycle(tail.buffer);
        }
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

    /** Returns whether a message that gets no answer was written, but not acknowledged. */
    hasUnconfirmed() {
        return this.#held.some(held => held.isPortable && held.wasWritten);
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
