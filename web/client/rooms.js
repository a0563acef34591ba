// rooms.js - the rooms that this session is in. Enters them again at each new node.
//
// A page that is being closed leaves them at once, so that others need not wait until its session
// is given up. It says no GOODBYE: what it has asked for is still carried out. If the browser shows
// the page again, as it was, the session is back in its rooms.
import { mistake } from './errors.js';
import { restore, stand } from './standing.js';
import { toWire } from './values.js';

const IN_ROOM = 5; // a kind of registration
const ALL = ''; // as a path: all rooms, also that of everyone

/**
 * @typedef {{ type?: number, body?: Uint8Array }} Data what others see beside the user's name
 * @typedef {{ wanted: Data, known?: Data }} Entry known: what the node has taken
 */

export class Rooms {
    /** By path. @type {Map<string, Entry>} */ #entries = new Map();
    /** Until a page that was left is shown again. @type {Promise<void> | null} */ #hidden = null;
    #show = () => {};
    /** @type {import('./client.js').Wire} */ #wire;

    /** @param {import('./client.js').Wire} wire */
    constructor(wire) {
        this.#wire = wire;
    }

    /** @param {string} path @param {any} [data] */
    async enter(path, data) {
        const wanted = data === undefined ? {} : toWire(data);
        const entry = this.#entries.get(path) ?? { wanted };
        entry.wanted = wanted;
        this.#entries.set(path, entry);
        await stand(this.#wire, {
            begin: () => this.#say(path, entry),
            forget: () => this.#takeBack(path, entry, wanted),
            end: () => this.#end(path),
        });
    }

    /** @param {string} path @param {any} data */
    async update(path, data) {
        if (!this.#entries.has(path)) throw mistake(`enter the room "${path}" before an update`);
        await this.enter(path, data);
    }

    /** Never fails: if the session is over, it is in no room. @param {string} path */
    async leave(path) {
        if (this.#entries.delete(path)) await this.#end(path);
    }

    /** Forgets what the node has not taken. Returns whether nothing is left of the entry.
     *  @param {string} path @param {Entry} entry @param {Data} wanted */
    #takeBack(path, entry, wanted) {
        if (this.#entries.get(path) !== entry || entry.wanted !== wanted) return false;
        if (!entry.known) return this.#entries.delete(path);
        entry.wanted = entry.known;
        return false;
    }

    /** @param {string} path @param {Entry} entry */
    async #say(path, entry) {
        while (this.#hidden) await this.#hidden;
        if (this.#entries.get(path) !== entry) return; // it was left meanwhile
        const { wanted } = entry, { type, body } = wanted;
        await this.#wire.stand('REGISTER', { kind: IN_ROOM, path, type }, { body });
        entry.known = wanted;
    }

    /** @param {string} path */
    async #end(path) {
        await this.#wire.stand('UNREGISTER', { kind: IN_ROOM, path }, { timeout: Infinity })
            .catch(() => {});
    }

    /** Enters all rooms again: the node is another one, or the page was left. */
    renew() {
        for (const [path, entry] of this.#entries)
            if (entry.known)
                restore(entry, () => this.#entries.get(path) === entry,
                    () => this.#say(path, entry)).catch(error => {
                    if (this.#entries.get(path) !== entry) return;
                    this.#entries.delete(path);
                    this.#wire.ended('room', path, error);
                });
    }

    /** The node has ended it: the session may not be there any more. Returns whether the message is
     *  about a room. @param {import('./codec.js').Incoming} message */
    unregistered({ fields: { kind, path } }) {
        if (kind === IN_ROOM && this.#entries.delete(path)) this.#wire.ended('room', path);
        return kind === IN_ROOM;
    }

    /** The page is being closed, or kept by the browser to be shown again. */
    hide() {
        this.#end(ALL);
        this.#hidden = new Promise(resolve => {
            this.#show = resolve;
        });
    }

    /** The browser shows the page again. */
    show() {
        this.#hidden = null;
        this.#show();
        this.#wire.stand('REGISTER', { kind: IN_ROOM, path: ALL }).catch(() => {}); // of everyone
        this.renew();
    }
}
