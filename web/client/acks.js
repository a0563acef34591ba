// acks.js - acknowledges the deliveries of one inbox, and recognizes those that are sent again.
//
//     level 1:  DELIVER -> callback -> ACK
//     level 2:  DELIVER -> callback -> ACK is_received -> stub -> ACK
//
// A position is remembered until its last ACK. So a callback is not called again for a message that
// it is still processing or, at level 2, has processed.
//
// A group's level 2 message that no callback has received is declined, and goes to another member.
import { unyielded } from './updates.js';

const MORE_MAX = 65535;

/**
 * @typedef {import('./codec.js').Fields} Fields
 * @typedef {{ fields: Fields, isProcessed: boolean, update?: object }} Receipt
 *     update: what a callback was given
 */

/** @param {Fields} fields */
const isJob = fields => !!fields.is_group && fields.delivery === 2;

/** @param {Receipt} receipt */
const isUnstarted = ({ fields, update }) => isJob(fields) && (!update || unyielded.has(update));

export class Acks {
    /** By position. @type {Map<number, Receipt>} */ #receipts = new Map();
    /** Consecutive positions share an ACK. @type {Fields | undefined} */ #range;
    #send;
    #isOver = false;
    #lastJob = 0; // the highest position of a group's level 2 message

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
        if (isJob(fields)) this.#lastJob = Math.max(this.#lastJob, position);
        return true;
    }

    /** Records that a callback gets a delivery. @param {Fields} fields @param {object} update */
    start(fields, update) {
        const receipt = this.#receipts.get(fields.position);
        if (receipt && isUnstarted(receipt)) receipt.update = update;
    }

    /** Acknowledges a delivery that was admitted. @param {Fields} fields */
    settle(fields) {
        const { position, delivery } = fields, receipt = this.#receipts.get(position);
        if (receipt?.fields !== fields) return;
        if (delivery === 2) receipt.isProcessed = true;
        else this.#receipts.delete(position);
        this.#add(position, delivery === 2, isUnstarted(receipt));
    }

    /** Declines what has not been started or is still in transit, because the session ends. */
    declineRest() {
        for (const receipt of this.#receipts.values())
            if (isUnstarted(receipt) && !receipt.isProcessed) this.settle(receipt.fields);
        this.flush();
        if (this.#lastJob === 0) return;
        this.#send(
            { position: this.#lastJob + 1, more: MORE_MAX, is_received: true, is_declined: true });
    }

    /** Lets other members have the jobs after the last one that was started, before a detach. */
    returnUnread() {
        this.flush();
        let started = 0;
        for (const [position, receipt] of this.#receipts)
            if (isJob(receipt.fields) && !isUnstarted(receipt))
                started = Math.max(started, position);
        if (this.#lastJob > 0) this.#send({ unread_from: started + 1 });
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
    #add(position, isReceived, isDeclined = false) {
        const range = this.#range;
        if (range?.is_received === isReceived && range.position + range.more + 1 === position
            && range.is_declined === isDeclined && range.more < MORE_MAX) {
            range.more++;
            return;
        }
        if (range) this.flush();
        else queueMicrotask(() => this.flush());
        this.#range = { position, more: 0, is_received: isReceived, is_declined: isDeclined };
    }
}
