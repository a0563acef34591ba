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
 * @typedef {{ fields: Fields, isProcessed: boolean, isOffered: boolean, update?: object }} Receipt
 *     isOffered: the current connection has delivered it. update: what a callback was given
 */

/** @param {Fields} fields */
const isJob = fields => !!fields.is_group && fields.delivery === 2;

/** @param {Receipt} receipt */
const isUnstarted = ({ fields, update }) => isJob(fields) && (!update || unyielded.has(update));

export class Acks {
    /** By position. @type {Map<number, Receipt>} */ #receipts = new Map();
    /** Consecutive positions share an ACK. @type {Fields | undefined} */ #range;
    /** Unsettled positions whose callback has failed. @type {Set<number>} */ #failed = new Set();
    isMuted = false; // after GOODBYE, or because positions now mean other messages
    admitted = 0; // how many positions the callbacks have been given
    #send;
    #isStopped = false;
    #isSuspended = false;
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
        this.#isSuspended = false;
        // The two sides of a partition may have given a position to different messages.
        const known = this.#receipts.get(position);
        if (known && known.fields.origin === origin && known.fields.seq === seq) {
            known.isOffered = true;
            if (known.isProcessed) this.#acknowledge(known);
            return false;
        }
        this.admitted++;
        this.#receipts.set(position, { fields, isProcessed: false, isOffered: true });
        if (isJob(fields)) this.#lastJob = Math.max(this.#lastJob, position);
        return true;
    }

    /** Records that a callback gets a delivery. @param {Fields} fields @param {object} update */
    start(fields, update) {
        const receipt = this.#receipts.get(fields.position);
        if (receipt && isUnstarted(receipt)) receipt.update = update;
    }

    /** Records a failed attempt. Returns how many unacknowledged deliveries have had one.
     *  @param {Fields} fields */
    fail({ position }) {
        return this.#failed.add(position).size;
    }

    /** Acknowledges a delivery that was admitted. @param {Fields} fields */
    settle(fields) {
        const { position } = fields, receipt = this.#receipts.get(position);
        this.#failed.delete(position);
        if (receipt?.fields !== fields || this.#isStopped) return;
        receipt.isProcessed = true;
        if (receipt.isOffered) this.#acknowledge(receipt);
    }

    /** Withholds each ACK until its message is sent again, because a durable session has lost its
     *  connection, and the next node may have another message at that position. */
    suspend() {
        if (this.#isSuspended) return;
        this.#isSuspended = true;
        for (const [position, receipt] of this.#receipts) {
            receipt.isOffered = false;
            if (receipt.isProcessed && receipt.fields.delivery !== 2)
                this.#receipts.delete(position); // a whole connection has not brought it again
        }
    }

    /** @param {Receipt} receipt */
    #acknowledge(receipt) {
        const { position, delivery } = receipt.fields;
        if (delivery !== 2) this.#receipts.delete(position);
        this.#add(position, delivery === 2, isUnstarted(receipt));
    }

    /** Settles nothing more, because the client closes and abandons what is unfinished.
     *  @param {(fields: Fields) => void} send for the last ACKs */
    stop(send) {
        this.#send = send;
        this.#isStopped = true;
    }

    /** How many of the admitted positions have left the node's window. */
    get finished() {
        return this.admitted - this.#receipts.size;
    }

    /** Whether the node has yet to confirm the ACK of a level 2 message. */
    get awaitsStubs() {
        return [...this.#receipts.values()]
            .some(each => each.isProcessed && each.fields.delivery === 2);
    }

    /** Sends the last ACKs of a connection. They let other members have the jobs that have not been
     *  started or are still in transit; in a detach, those after the last started one.
     *  @param {boolean} detaches */
    leave(detaches) {
        let started = 0;
        for (const [position, receipt] of this.#receipts)
            if (isUnstarted(receipt) && !receipt.isProcessed && !detaches)
                this.#add(position, true, true);
            else if (isJob(receipt.fields) && !isUnstarted(receipt))
                started = Math.max(started, position);
        this.flush();
        if (this.#lastJob > 0)
            this.#send(detaches ? { unread_from: started + 1 } : {
                position: this.#lastJob + 1, more: MORE_MAX, is_received: true, is_declined: true,
            });
        this.isMuted = true;
    }

    /** Sends what waits. */
    flush() {
        const range = this.#range;
        this.#range = undefined;
        if (range && !this.isMuted) this.#send(range);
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
