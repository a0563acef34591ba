// connection.js - what a session has for each connection. It has two while it moves.
import { Credit } from './credit.js';
import { Outbox } from './outbox.js';

export class Connection {
    /** @type {import('./link.js').Link | null} */ link = null;
    outbox = new Outbox();
    /** What came over it and is not answered.
     *  @type {Map<number | bigint | string, import('./jobs.js').Job>} */
    requests = new Map();

    /** @param {() => boolean} isWaiting @param {number} window both as for Credit */
    constructor(isWaiting, window) {
        this.credit = new Credit(isWaiting, window);
    }

    /** Writes what waits, and gives credit. */
    flush() {
        for (const frame of this.outbox.takeFrames()) this.link?.write(frame);
        this.grantIfDue();
    }

    grantIfDue() {
        if (this.credit.isDue()) this.grant();
    }

    grant() {
        this.link?.say({ kind: 'GRANT', fields: this.credit.grant() });
    }

    /** Nobody waits for the answers any more. */
    cancelRequests() {
        const { requests } = this;
        this.requests = new Map(); // first, so that none of them is answered at the next node
        for (const request of requests.values()) request.cancel();
    }
}
