// digests.js - recognizes a replayed value that a callback already has. A durable session queues no
// values, so each resumption asks for a replay, and that has no versions.
import { Whole } from './texts.js';

const PATHS_MAX = 100000; // further paths are replayed after each resumption

/** Returns a hash of 53 bits. @param {number} type @param {Uint8Array} bytes */
function digestOf(type, bytes) {
    let low = 0x811c9dc5 ^ type, high = bytes.length;
    for (let at = 0; at < bytes.length; at++) {
        low = Math.imul(low ^ bytes[at], 0x01000193);
        high = Math.imul(high ^ high >>> 15 ^ low, 0x5bd1e995);
    }
    return (high >>> 11) * 2 ** 32 + (low >>> 0);
}

export class Digests {
    /** By path. A Whole is hashed only when it is compared, because it can grow by small pieces.
     *  @type {Map<string, number | Whole>} */ #last = new Map();

    /** Records a value or its removal.
     *  @param {import('./codec.js').Fields} fields @param {Uint8Array | Whole} [body] */
    note({ path, type = 0, clears }, body) {
        if (clears || !body) this.#last.delete(path);
        else if (this.#last.size < PATHS_MAX || this.#last.has(path))
            this.#last.set(path, body instanceof Whole ? body : digestOf(type, body));
    }

    /** Returns whether it is the last value of its path.
     *  @param {import('./codec.js').Fields} fields @param {Uint8Array} body */
    has({ path, type = 0 }, body) {
        const last = this.#last.get(path);
        const known = last instanceof Whole ? digestOf(last.type, last.bytes) : last;
        return known !== undefined && known === digestOf(type, body);
    }

    clear() {
        this.#last.clear();
    }
}
