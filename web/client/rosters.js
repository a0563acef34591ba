// rosters.js - who is in the rooms that a program watches. Asks again at each new node.
//
// A node tells a list, then what changes, and a list again whenever it can't say that. Each watcher
// remembers what it was told, and hears only what differs. So nobody leaves and comes back because
// a connection or a node was lost.
//
// A user who is missing is told as gone only after a while, if the watcher wants that, or if the
// node has just started and may not know all users yet.
import { readGroups } from './codec.js';
import { Differences } from './differences.js';
import { milliseconds } from './durations.js';
import { errorName, mistake, WeftError } from './errors.js';
import { restore, stand } from './standing.js';

const ROOM = 4; // what LISTEN is to
const LIST = 1, CHANGED = 2, COUNTED = 3;

/**
 * @typedef {import('./codec.js').Incoming} Incoming
 * @typedef {import('./differences.js').Users} Users
 * @typedef {{ users: Users | null, next: Users | null, number: number,
 *             later: number[], watchers: Set<Differences> }} Roster users: null while there are no
 *     names; next: a list of which more is to come; number: of LISTEN, 0 until it is done; later:
 *     LISTENs since then. The node may know the listener by one that was cancelled here
 */

/** Puts down users by their names, and those without one by their sessions. Returns the keys.
 *  @param {Users} users @param {import('./codec.js').Fields[]} rows @returns {string[]} */
function put(users, rows) {
    return rows.map(row => {
        const { principal, session, sessions, data } = row;
        const key = principal ? `=${principal}` : session; // no name can look like an id
        if (sessions) users.set(key, { ...row, data: data?.slice() }); // the frame is not kept
        else users.delete(key);
        return key;
    });
}

export class Rosters {
    /** By room. @type {Map<string, Roster>} */ #rosters = new Map();
    /** @type {import('./client.js').Wire} */ #wire;

    /** @param {import('./client.js').Wire} wire */
    constructor(wire) {
        this.#wire = wire;
    }

    /** @param {string} room @param {(event: import('./weft.js').RoomEvent) => unknown} then
     *  @param {import('./weft.js').WatchOptions} [options] */
    async watch(room, then, options = {}) {
        if (typeof then !== 'function') throw mistake('the first argument must be a function');
        const watcher = new Differences(event => this.#wire.tell(then, event),
            milliseconds(options.settle ?? 0, 'settle'));
        /** @type {Roster} */
        const roster = this.#rosters.get(room)
            ?? { users: null, next: null, number: 0, later: [], watchers: new Set() };
        this.#rosters.set(room, roster);
        return stand(this.#wire, {
            begin: async attempt => {
                roster.watchers.add(watcher);
                await this.#say(room, roster, attempt);
            },
            forget: () => {
                watcher.pause();
                return roster.watchers.delete(watcher) && roster.watchers.size === 0
                    && this.#drop(room, roster);
            },
            end: () => this.#wire.end('UNLISTEN', { what: ROOM, room }),
        }, options);
    }

    /** @param {string} room @param {Roster} roster */
    #drop(room, roster) {
        for (const watcher of roster.watchers) watcher.pause();
        return this.#rosters.get(room) === roster && this.#rosters.delete(room);
    }

    /** Asks the node. It answers with a list, also if it was asked before.
     *  @param {string} room @param {Roster} roster
     *  @param {import('./weft.js').CallOptions} [options] */
    #say(room, roster, options) {
        let asked = 0;
        return this.#wire.stand('LISTEN', { what: ROOM, room }, {
            ...options,
            begun: number => {
                asked = number;
                roster.later.push(number);
            },
            done: () => {
                roster.number = asked;
                roster.later = roster.later.filter(number => number > asked);
            },
        });
    }

    /** Watches again: the node is another one. */
    renew() {
        for (const [room, roster] of this.#rosters) {
            roster.next = null;
            if (roster.number !== 0)
                restore(roster, () => this.#rosters.get(room) === roster,
                    () => this.#say(room, roster)).catch(error => this.#end(room, roster, error));
        }
    }

    /** @param {string} room @param {Roster} roster @param {WeftError} error */
    #end(room, roster, error) {
        if (this.#rosters.get(room) !== roster) return;
        this.#drop(room, roster);
        this.#wire.ended('listener', room, error);
    }

    /** An ERROR behind DONE: the session may not watch a room any more.
     *  @param {Incoming} message */
    ended({ correlation, fields }) {
        const code = errorName(fields.code), number = Number(correlation);
        for (const [room, roster] of this.#rosters)
            if (roster.number === number
                || (code === 'ACCESS_DENIED' && roster.later.includes(number)))
                this.#end(room, roster, new WeftError(code, fields.text));
    }

    * #watchers() {
        for (const { watchers } of this.#rosters.values()) yield* watchers;
    }

    /** Without a connection nobody is told as gone: who is missing may come back meanwhile. */
    pause() {
        for (const watcher of this.#watchers()) watcher.pause();
    }

    /** The connection is back, and no message is missing. */
    resume() {
        for (const watcher of this.#watchers()) watcher.resume();
    }

    /** @param {Incoming} message */
    event({ fields, body }) {
        const { event, grace_ms: grace = 0 } = fields, roster = this.#rosters.get(fields.room);
        const rows = readGroups(body, 'room_user');
        if (!roster) return; // it is not watched any more
        if (event === COUNTED) {
            roster.users = roster.next = null;
            for (const watcher of roster.watchers) watcher.counted(fields.users ?? 0);
        } else if (event === LIST) {
            if (fields.sequence === 1) roster.next = new Map();
            const { next } = roster;
            if (!next) return;
            put(next, rows);
            if (!fields.is_last) return;
            roster.users = next;
            roster.next = null;
            for (const watcher of roster.watchers) watcher.listed(next, grace);
        } else if (event === CHANGED) {
            const { users, next } = roster, keys = put(next ?? users ?? new Map(), rows);
            if (users && !next)
                for (const watcher of roster.watchers) watcher.changed(users, keys);
        }
    }
}
