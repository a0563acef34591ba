// connection.js - what a session has for each connection. It has two while it moves.
import { encodeMessage } from './codec.js';
import { Credit } from './credit.js';
import { Outbox } from './outbox.js';
import { Pending } from './pending.js';

export class Connection {
    /** @type {import('./link.js').Link | null} */ link = null;
    outbox = new Outbox();
    /** What came over it and is not answered.
     *  @type {Pending<number | bigint | string, import('./jobs.js').Job>} */
    requests = new Pending();

    /** @param {() => boolean} isWaiting @param {number} window both as for Credit */
    constructor(isWaiting, window) {
        this.credit = new Credit(isWaiting, window);
    }

    /** Writes what waits, followed by credit if that is due. */
    flush() {
        const grant = this.credit.isDue() ? encodeMessage(this.#grant()) : undefined;
        for (const frame of this.outbox.takeFrames(grant)) this.link?.write(frame);
    }

    /** Gives credit ahead of what waits. */
    grant() {
        this.link?.say(this.#grant());
    }

    /** @returns {import('./codec.js').Outgoing} */
    #grant() {
        return { kind: 'GRANT', fields: this.credit.grant() };
    }

    /** Nobody waits for the answers any more. */
    cancelRequests() {
        const { requests } = this;
        this.requests = new Pending(); // first, so that none of them is answered at the next node
        for (const request of requests.values()) request.cancel();
    }
}
