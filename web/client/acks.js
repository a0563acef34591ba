// acks.js - acknowledges the deliveries of one inbox, and recognizes those that are sent again.
//
//     level 1:  DELIVER -> callback -> ACK
//     level 2:  DELIVER -> callback -> ACK is_received -> stub -> ACK
//
// A position is remembered until its last ACK. So a callback is not called again for a message that
// it is still processing or, at level 2, has processed.

const MORE_MAX = 65535;

/**
 * @typedef {import('./codec.js').Fields} Fields
 * @typedef {{ fields: Fields, isProcessed: boolean }} Receipt
 */

export class Acks {
    /** By position. @type {Map<number, Receipt>} */ #receipts = new Map();
    /** Consecutive positions share an ACK. @type {Fields | undefined} */ #range;
    #send;
    #isOver = false;

    /** @param {(fields: Fields) => void} send */
    constructor(send) {
        this.#send = send;
    }

    /** Records a DELIVER. Returns whether it is for the callbacks. @param {Fields} fields */
    admit(fields) {
        const { position, origin, seq } = fields;
        if (!position) return !fields.is_stub;
        if (fields.is_stub) {
            this.#receipts.delete(position);
            this.#add(position, false);
            return false;
        }
        // The two sides of a partition may have given a position to different messages.
        const known = this.#receipts.get(position);
        if (known && known.fields.origin === origin && known.fields.seq === seq) {
            if (known.isProcessed) this.#add(position, true);
            return false;
        }
        this.#receipts.set(position, { fields, isProcessed: false });
        return true;
    }

    /** Acknowledges a delivery that was admitted. @param {Fields} fields */
    settle(fields) {
        const { position, delivery } = fields, receipt = this.#receipts.get(position);
        if (receipt?.fields !== fields) return;
        if (delivery === 2) receipt.isProcessed = true;
        else this.#receipts.delete(position);
        this.#add(position, delivery === 2);
    }

    /** Sends what waits. */
    flush() {
        const range = this.#range;
        this.#range = undefined;
        if (range && !this.#isOver) this.#send(range);
    }

    /** The inbox is gone, and its positions would mean other messages. */
    end() {
        this.#isOver = true;
    }

    /** @param {number} position @param {boolean} isReceived */
    #add(position, isReceived) {
        const range = this.#range;
        if (range?.is_received === isReceived && range.position + range.more + 1 === position
            && range.more < MORE_MAX) {
            range.more++;
            return;
        }
        if (range) this.flush();
        else queueMicrotask(() => this.flush());
        this.#range = { position, more: 0, is_received: isReceived };
    }
}
