// merging.js - tells each update of a topic once and in order while a session moves. Then two nodes
// send its topics, and neither says how far the other one is.
//
//     former node   -> told at once
//     new node      -> held until its values are complete and the former node is as far
//                   -> then told, without what the former node has told
import { HELD_MAX, TRANSIT_MS } from './overlap.js';

// Without `last`, messages from before the session's arrival come only from the former node, and
// may be the first of their paths. So the merge always waits for what it queues within this time.
const LINGER_MS = 500;

/**
 * @typedef {import('./codec.js').Incoming} Incoming
 * @typedef {import('./subscriptions.js').Subscriptions} Subscriptions
 */

export class Merging {
    /** @type {Incoming[]} */ #held = [];
    /** The newest version that the new node has sent of each topic. @type {Map<string, any>} */
    #wanted = new Map();
    #isComplete = false;
    #hasLingered = false;
    #waits;
    #topics;
    #done;

    /** @param {Subscriptions} topics @param {import('./overlap.js').AfterFormer} afterFormer
     *  @param {() => void} done called once: only the new node is heard */
    constructor(topics, afterFormer, done) {
        this.#topics = topics;
        this.#done = done;
        this.#waits = [afterFormer(TRANSIT_MS, () => this.finish()), afterFormer(LINGER_MS, () => {
            this.#hasLingered = true;
            this.#finishIfDue();
        })];
    }

    /** @param {Incoming} message @param {boolean} isFormer */
    take(message, isFormer) {
        const { kind, fields } = message;
        if (isFormer) {
            this.#topics.take(message, true);
            this.#compare(fields.path);
        } else {
            this.#held.push(message);
            if (kind === 'UPDATE' || fields.count > 0) this.#wanted.set(fields.path, fields);
            if (kind === 'SNAPSHOTS_SENT') {
                this.#isComplete = true;
                for (const path of [...this.#wanted.keys()]) this.#compare(path);
            }
        }
        this.#finishIfDue();
    }

    #finishIfDue() {
        const isDue = this.#hasLingered && this.#isComplete && this.#wanted.size === 0;
        if (isDue || this.#held.length >= HELD_MAX) this.finish();
    }

    /** @param {string} path */
    #compare(path) {
        const wanted = this.#wanted.get(path);
        if (wanted && this.#topics.isTold(path, wanted)) this.#wanted.delete(path);
    }

    finish() {
        for (const stopWaiting of this.#waits) stopWaiting();
        this.#done();
        this.#held.splice(0).forEach(message => this.#topics.take(message));
        this.#topics.endMerging();
    }
}
