// texts.js - keeps the values that one node sends only differences of: pieces extend a value that
// grows, and deltas change a large one. The stored bytes, the base, never reach the program.
import { readGroups, unshared } from './codec.js';
import { applyDelta } from './delta.js';
import { isNewer } from './places.js';
import { hastenScavenge } from './scavenge.js';
import { fromWire } from './values.js';

const STRING = 2;
const BASE_BYTES_MIN = 4096, BASES_BYTES_MAX = 32 * 1024 * 1024;
const FETCH_PAUSE_MS = 500, TRANSIENT = new Set(['TIMEOUT', 'LIMIT_REACHED', 'OVERLOADED']);
// A mark of the byte order within a text is a character like any other.
const decoder = new TextDecoder('utf-8', { ignoreBOM: true });

/**
 * @typedef {import('./codec.js').Fields} Fields
 * @typedef {import('./weft.js').Version} Version
 * @typedef {object} TextsOwner
 * @property {(path: string) => boolean} isWanted whether a subscription matches the path
 * @property {(fields: Fields, body: Uint8Array) => void} fetched takes it like an UPDATE
 */

/** A stored value. */
export class Whole {
    /** @param {number} type @param {Uint8Array} bytes private, from the start of their buffer
     *  @param {string} [text] a string, if it is decoded already */
    constructor(type, bytes, text) {
        this.type = type;
        this.bytes = bytes;
        this.text = text;
    }

    /** Returns the value for the program, which may modify it. */
    read() {
        if (this.type === STRING) return (this.text ??= fromWire(STRING, this.bytes));
        return fromWire(this.type, this.bytes, true);
    }

    /** Returns the value with a piece behind its first bytes. It shares its memory with this one,
     *  so a piece costs its own length. @param {number} from @param {Uint8Array} piece */
    with(from, piece) {
        const length = from + piece.length;
        let room = new Uint8Array(this.bytes.buffer);
        if (length > room.length) {
            room = new Uint8Array(length + length / 4 + 64);
            room.set(this.bytes);
        }
        room.set(piece, from);
        const text = this.text !== undefined && from === this.bytes.length
            ? this.text + decoder.decode(piece) : undefined;
        return new Whole(this.type, room.subarray(0, length), text);
    }
}

export class Texts {
    /** @type {Map<string, { version: Version, whole: Whole, grows: boolean }>} */
    #bases = new Map();
    /** Paths whose base was wrong, until a whole value arrives. @type {Set<string>} */
    #fetching = new Set();
    #bytes = 0;
    #wire;
    #owner;
    #takesDeltas;
    #isCurrent = true; // calls go to this node

    /** @param {import('./client.js').Wire} wire @param {TextsOwner} owner
     *  @param {boolean} takesDeltas the node may send deltas */
    constructor(wire, owner, takesDeltas) {
        this.#wire = wire;
        this.#owner = owner;
        this.#takesDeltas = takesDeltas;
    }

    /** Takes an UPDATE of a value, and returns the whole value. Undefined: a difference that is old
     *  or lacks its base; then the whole value comes soon.
     *  @param {Fields} fields @param {Uint8Array} body @returns {Uint8Array | Whole | undefined} */
    take(fields, body) {
        const { path, type, from, grows } = fields;
        if (fields.base_term) return this.#takeDelta(fields, body);
        if (from) {
            const base = this.#bases.get(path);
            const fits = base && from <= base.whole.bytes.length
                && isNewer(/** @type {Version} */ (fields), base.version);
            return fits ? this.#store(fields, base.whole.with(from, body), true) : undefined;
        }
        const isBase = this.#takesDeltas && body.length >= BASE_BYTES_MIN;
        if (grows || (isBase && this.#owner.isWanted(path)))
            return this.#store(fields, new Whole(type, unshared(body)), !!grows);
        this.forget(path);
        return body;
    }

    /** @param {string} path */
    forget(path) {
        if (this.#fetching.size > 0) this.#fetching.delete(path);
        const base = this.#bases.size > 0 && this.#bases.get(path);
        if (!base) return;
        this.#bases.delete(path);
        this.#bytes -= base.whole.bytes.length;
    }

    /** Makes no more calls: the next node, or a resubscription, sends whole values. */
    retire() {
        this.#isCurrent = false;
    }

    /** @param {Fields} fields @param {Whole} whole @param {boolean} grows */
    #store({ path, term, instance, n }, whole, grows) {
        if (!grows) hastenScavenge(2 * whole.bytes.length); // the program gets a copy
        this.forget(path);
        this.#bases.set(path, { version: { term, instance, n }, whole, grows });
        this.#bytes += whole.bytes.length;
        if (this.#bytes > BASES_BYTES_MAX && this.#takesDeltas) this.#turnOff();
        return whole;
    }

    /** @param {Fields} fields @param {Uint8Array} delta */
    #takeDelta(fields, delta) {
        const { path, type, base_term: term, base_instance: instance = 0, base_n: n = 0 } = fields;
        if (this.#fetching.has(path)) return undefined;
        const base = this.#bases.get(path), { version } = base ?? {};
        const isBase = version?.term === term && version?.instance === instance && version?.n === n;
        const bytes = base && isBase ? applyDelta(base.whole.bytes, delta) : undefined;
        if (bytes) return this.#store(fields, new Whole(type, bytes), !!fields.grows);
        this.forget(path);
        if (this.#owner.isWanted(path)) {
            this.#fetching.add(path);
            this.#fetch(path);
        }
        return undefined;
    }

    /** Replaces a wrong base. The answer is taken before the node's next message, which may be a
     *  difference from it. @param {string} path */
    #fetch(path) {
        if (!this.#isCurrent || !this.#fetching.has(path)) return;
        const done = (/** @type {import('./calls.js').Answer} */ { body }) => {
            if (!this.#isCurrent || !this.#fetching.delete(path)) return;
            const [row] = readGroups(body, 'topic_row');
            if (row?.path !== path || row.number) return; // UNSUBSCRIBED follows
            // The value may be growing, which only its next piece would show.
            this.#owner.fetched({ ...row, is_resync: true, grows: true },
                row.value ?? new Uint8Array());
        };
        this.#wire.stand('FETCH', { selector: path, limit: 1 }, { done }).catch(({ code }) => {
            if (TRANSIENT.has(code)) setTimeout(() => this.#fetch(path), FETCH_PAUSE_MS);
            else this.#fetching.delete(path);
        });
    }

    /** Adds no more bases, and frees them when no delta can follow. */
    #turnOff() {
        this.#takesDeltas = false;
        if (!this.#isCurrent) return;
        const done = () => {
            for (const [path, { grows }] of this.#bases) if (!grows) this.forget(path);
        };
        // It fails only if the session is over.
        this.#wire.stand('DELTAS_OFF', {}, { done, timeout: Infinity }).catch(() => {});
    }
}
