// places.js - up to which message a subscription was told, of each path. So it is told each message
// once, and after a time away its node can send those that follow.
import { writeGroups } from './codec.js';

// Of one subscription. Beyond that the quietest paths are forgotten. After a time away their kept
// messages come again.
const PATHS_MAX = 100000;
const LATE_MAX = 10000; // late messages that are remembered: as many as a path retains

/**
 * @typedef {import('./codec.js').Fields} Fields
 * @typedef {import('./weft.js').Version} Version
 * @typedef {Version & { path: string, number: number, isSaid?: boolean, isRevoked?: boolean }}
 *     Place isSaid: the node was told it, and has said nothing of the path since. isRevoked: access
 *     was revoked after it, so the node does not know it and replays earlier messages
 */

/** @param {Version} a @param {Version} b */
export function isNewer(a, b) {
    if (a.term > b.term || a.term < b.term) return a.term > b.term;
    if (a.instance > b.instance || a.instance < b.instance) return a.instance > b.instance;
    return a.n > b.n;
}

/** @param {Fields} fields of an UPDATE or MISSED @returns {Place} */
function placeOf({ path, term = 0, instance = 0, n = 0, number = 0 }) {
    return { path, term, instance, n, number };
}

export class Places {
    /** By path, that of the newest message last. @type {Map<string, Place>} */ #places = new Map();
    /** Paths and versions of recent late messages. @type {Set<string>} */ #late = new Set();

    /** @param {string} path */
    get(path) {
        return this.#places.get(path);
    }

    /** Forgets a path. Returns false if it had no place. @param {string} path */
    forget(path) {
        return this.#places.size > 0 && this.#places.delete(path);
    }

    /** Keeps the place of a path that the session may no longer read. @param {string} path */
    revoke(path) {
        const place = this.#places.get(path);
        if (place) place.isRevoked = true;
    }

    /** Returns how many messages before this one were lost while access was revoked.
     *  @param {Fields} fields of an UPDATE */
    lostBefore({ path, number }) {
        const known = this.#places.get(path);
        return known?.isRevoked ? Math.max(number - known.number - 1, 0) : 0;
    }

    /** @param {Fields} fields */
    set(fields) {
        const place = placeOf(fields);
        this.#places.delete(place.path);
        this.#places.set(place.path, place);
        if (this.#places.size > PATHS_MAX)
            this.#places.delete(/** @type {string} */ (this.#places.keys().next().value));
    }

    /** Notes a message. Returns false if it was told already: another subscription has asked for
     *  past messages, or two nodes send them. @param {Fields} fields */
    take(fields) {
        const known = this.#places.get(fields.path);
        // A live message is never a replay. Its version is lower if the mesh restarted meanwhile.
        const isLive = known?.isRevoked && !fields.is_snapshot;
        if (known && !isLive && !isNewer(placeOf(fields), known)) return false;
        this.set(fields);
        return true;
    }

    /** Records a late message, which moves no place. Returns false for a duplicate: during a
     *  migration, both nodes can send it. @param {Fields} fields */
    takeLate({ path, term, instance, n }) {
        const key = `${term} ${instance} ${n} ${path}`;
        if (this.#late.has(key)) return false;
        if (this.#late.add(key).size > LATE_MAX)
            this.#late.delete(/** @type {string} */ (this.#late.keys().next().value));
        return true;
    }

    /** Notes what a MISSED says. Returns how many messages are lost; 0 if it is for another
     *  subscription. A place can move back if the node has another history: the whole mesh began
     *  anew, or was split. Without a version the node knows of no message.
     *  @param {Fields} fields @param {boolean} hasMoved the former node may have told some since */
    miss(fields, hasMoved) {
        const { path, term, count = 0, number } = fields, known = this.#places.get(path);
        if (known?.isRevoked && term) { // the node's count does not start at this place
            if (!isNewer(placeOf(fields), known)) return 0;
            this.set(fields);
            return number > known.number ? number - known.number : count;
        }
        const isLower = known !== undefined && isNewer(known, placeOf(fields));
        if (isLower && !known.isSaid) return 0;
        if (term) this.set(fields);
        else this.#places.delete(path);
        if (!hasMoved || !known || isLower) return count;
        if (!isNewer(placeOf(fields), known)) return 0;
        return number > known.number ? Math.min(count, number - known.number) : count;
    }

    /** Takes the next message of each path, whatever its version: the node is another one. */
    restart() {
        for (const place of this.#places.values())
            Object.assign(place, { term: 0, instance: 0, n: 0 });
    }

    /** Writes from where a node is to go on: of each path the oldest place of these subscriptions,
     *  and the paths of the newest messages first.
     *  @param {Places[]} all @param {number} bytesMax */
    static write(all, bytesMax) {
        /** @type {Map<string, Place>} */
        const oldest = new Map();
        for (const place of all.flatMap(places => [...places.#places.values()])) {
            const other = oldest.get(place.path);
            if (!other || isNewer(other, place)) oldest.set(place.path, place);
        }
        const groups = [];
        let bytes = 0;
        for (const place of [...oldest.values()].reverse()) {
            const group = writeGroups([place], 'topic_place');
            if (bytes + group.length > bytesMax) break;
            groups.push(group);
            bytes += group.length;
            for (const places of all) {
                const own = places.get(place.path);
                if (own && !isNewer(own, place)) own.isSaid = true;
            }
        }
        const body = new Uint8Array(bytes);
        for (const group of groups.reverse()) body.set(group, bytes -= group.length);
        return body;
    }
}
