// merging.js - tells each update of a topic once and in order while a session moves. Then two nodes
// send its topics, and neither says how far the other one is.
//
//     former node   -> told at once
//     new node      -> held until its values are complete and the former node is as far
//                   -> then told, without what the former node has told

const LIMIT_MS = 2000, HELD_MAX = 20000;
// Without `last`, messages from before the session's arrival come only from the former node. They
// are awaited for this long, unless a later one has come from both nodes.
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
    #hasMessage = false; // from the new node
    /** @type {ReturnType<typeof setTimeout> | undefined} */ #linger;
    #timer;
    #topics;
    #done;

    /** @param {Subscriptions} topics
     *  @param {() => void} done called once: only the new node is heard */
    constructor(topics, done) {
        this.#topics = topics;
        this.#done = done;
        this.#timer = setTimeout(() => this.finish(), LIMIT_MS); // updates between may be missing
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
            this.#hasMessage ||= kind === 'UPDATE' && !!fields.number && !fields.is_snapshot;
            if (kind === 'SNAPSHOTS_SENT') {
                this.#isComplete = true;
                for (const path of [...this.#wanted.keys()]) this.#compare(path);
            }
        }
        const isDue = this.#isComplete && this.#wanted.size === 0;
        if (isDue && !this.#hasMessage && this.#topics.hasLiveMessages())
            this.#linger ??= setTimeout(() => this.#wanted.size === 0 && this.finish(), LINGER_MS);
        else if (isDue || this.#held.length >= HELD_MAX) this.finish();
    }

    /** @param {string} path */
    #compare(path) {
        const wanted = this.#wanted.get(path);
        if (wanted && this.#topics.isTold(path, wanted)) this.#wanted.delete(path);
    }

    finish() {
        clearTimeout(this.#timer);
        clearTimeout(this.#linger);
        this.#done();
        this.#held.splice(0).forEach(message => this.#topics.take(message));
        this.#topics.endMerging();
    }
}
