// pending.js - a map for what is in flight, whose entries come and go many thousand times a second.
//
// Whenever V8 rebuilds the table of a Map, the obsolete table keeps its entries and points to its
// successor. Once one is in the old generation, all later ones, and the calls and payloads in them,
// survive until a full collection. Moving to a new Map now and then cuts that chain.

const ADDITIONS_MIN = 256; // between two moves

/** An iteration may miss changes if entries are added meanwhile. @template K, V */
export class Pending {
    /** @type {Map<K, V>} */ #map = new Map();
    #additions = 0;

    get size() {
        return this.#map.size;
    }

    /** @param {K} key */
    get(key) {
        return this.#map.get(key);
    }

    /** @param {K} key @param {V} value */
    set(key, value) {
        if (++this.#additions > ADDITIONS_MIN + 4 * this.#map.size) {
            this.#map = new Map(this.#map);
            this.#additions = 0;
        }
        this.#map.set(key, value);
    }

    /** @param {K} key */
    delete(key) {
        return this.#map.delete(key);
    }

    values() {
        return this.#map.values();
    }

    [Symbol.iterator]() {
        return this.#map.entries();
    }
}
