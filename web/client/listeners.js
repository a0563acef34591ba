// listeners.js - events of sessions and members. Listens again at each new node.
//
// That one tells what is there, and not what has ended meanwhile. So this client knows what it has
// told the program. Whatever the new node does not name is asked for, until it is named or has
// ended.
import { errorName, GONE, WeftError } from './errors.js';
import { readProperties } from './properties.js';
import { restore, stand } from './standing.js';
import { REASONS } from './wire.js';

const SESSIONS = 1, MEMBERS = 2;
const SESSION_EVENTS = ['', 'opened', 'updated', 'disconnected', 'reconnected', 'closed', 'entered',
    'left', 'unreachable', 'reachable', 'failed_over', 'gone'];
const MEMBER_EVENTS = ['', 'joined', 'suspected', 'refuted', 'failed', 'left', 'replaced'];
// These come with properties; of other events the program gets those that it was told last.
const DESCRIBED = new Set(['opened', 'updated', 'disconnected', 'reconnected', 'entered']);
const ENDS = new Set(['closed', 'left', 'gone', 'failed']);
const ASK_MS = 500, ASK_MAX_MS = 10000; // nodes tell what they have within some milliseconds
const ASKED_AT_ONCE = 100;

/**
 * @typedef {import('./codec.js').Fields} Fields
 * @typedef {import('./codec.js').Incoming} Incoming
 * @typedef {{ round: number, node: string, properties: Record<string, string> }} Known round: of
 *     the listener when it was named last
 * @typedef {{ fields: Fields, then: (event: any) => unknown, isReady: boolean, number: number,
 *             round: number, known: Map<string, Known>, timer?: ReturnType<typeof setTimeout>,
 *             former?: Listener, isStopped?: boolean }} Listener
 *     round: counts its nodes; known: sessions, or members by their names; former: the one that it
 *     replaces, until the node has accepted that
 */

export class Listeners {
    /** By what is listened to. @type {Map<number, Listener>} */ #listeners = new Map();
    /** @type {import('./client.js').Wire} */ #wire;
    /** @type {import('./control.js').Control} */ #control;

    /** @param {import('./client.js').Wire} wire @param {import('./control.js').Control} control */
    constructor(wire, control) {
        this.#wire = wire;
        this.#control = control;
    }

    /** @param {string} filter @param {(event: any) => unknown} then @param {string} keys
     *  @param {import('./weft.js').CallOptions} options */
    toSessions(filter, then, keys, options) {
        return this.#listen({ what: SESSIONS, filter, keys }, then, options);
    }

    /** @param {(event: any) => unknown} then @param {import('./weft.js').CallOptions} options */
    toMembers(then, options) {
        return this.#listen({ what: MEMBERS }, then, options);
    }

    /** A session has one listener of each sort: a second one replaces the first, unless it fails.
     *  @param {Fields} fields @param {(event: any) => unknown} then
     *  @param {import('./weft.js').CallOptions} options */
    async #listen(fields, then, options) {
        const former = this.#listeners.get(fields.what);
        /** @type {Listener} */
        const listener = {
            fields, then, isReady: false, number: 0, round: 0, known: new Map(), former,
        };
        clearTimeout(former?.timer);
        this.#listeners.set(fields.what, listener);
        return stand(this.#wire, {
            begin: attempt => this.#say(listener, attempt),
            forget: () => this.#forget(listener),
            end: () => this.#wire.end('UNLISTEN', fields),
        }, options);
    }

    /** @param {Listener} listener */
    #isThere(listener) {
        return this.#listeners.get(listener.fields.what) === listener;
    }

    /** Returns false if it has ended, or another listener has its place. The one that it failed to
     *  replace starts again, because its events were dropped meanwhile.
     *  @param {Listener} listener */
    #forget(listener) {
        let { former } = listener;
        clearTimeout(listener.timer);
        listener.isStopped = true;
        if (!this.#isThere(listener)) return false;
        this.#listeners.delete(listener.fields.what);
        if (!former) return true;
        while (former?.isStopped) former = former.former;
        if (former) this.#restore(former);
        else this.#wire.end('UNLISTEN', listener.fields).catch(() => {}); // its stop() sent none
        return false;
    }

    /** @param {Listener} listener @param {import('./weft.js').CallOptions} [options] */
    async #say(listener, options) {
        await this.#wire.stand('LISTEN', listener.fields, {
            ...options,
            begun: number => {
                listener.number = number;
            },
        });
        listener.isReady = true;
        listener.former = undefined;
    }

    /** Listens again: the node is another one, or some of its messages were lost. */
    renew() {
        for (const listener of this.#listeners.values())
            if (listener.isReady) this.#restore(listener);
    }

    /** @param {Listener} listener */
    #restore(listener) {
        this.#listeners.set(listener.fields.what, listener);
        listener.round++;
        restore(listener, () => this.#isThere(listener), () => this.#say(listener)).then(() => {
            this.#askLater(listener, ASK_MS);
        }, error => {
            if (this.#forget(listener))
                this.#wire.ended('listener', listener.fields.filter ?? '', error);
        });
    }

    /** The session is over. */
    end() {
        for (const { timer } of this.#listeners.values()) clearTimeout(timer);
    }

    /** @param {Incoming} message */
    event({ correlation, fields, body }) {
        const { what, node = '', zone = '' } = fields, listener = this.#listeners.get(what);
        if (listener?.number !== correlation) return; // of a listener that was replaced
        const names = what === MEMBERS ? MEMBER_EVENTS : SESSION_EVENTS;
        const event = names[fields.event] ?? String(fields.event);
        const id = what === MEMBERS ? node : fields.session, known = listener.known.get(id);
        const properties = body.length > 0 || DESCRIBED.has(event) ? readProperties(body)
            : known?.properties ?? {};
        if (ENDS.has(event)) listener.known.delete(id);
        else listener.known.set(id, { round: listener.round, node, properties });
        this.#wire.tell(listener.then, what === MEMBERS ? { event, node, zone } : {
            event, node, zone, session: id, properties: { ...properties },
            reason: /** @type {Record<number, string>} */ (REASONS)[fields.reason] ?? '',
            isResync: !!fields.is_resync || (known !== undefined && event === 'opened'),
        });
    }

    /** An ERROR behind DONE: listening can't go on. @param {Incoming} message */
    ended({ correlation, fields }) {
        for (const listener of this.#listeners.values())
            if (listener.number === correlation && this.#forget(listener))
                this.#wire.ended('listener', listener.fields.filter ?? '',
                    new WeftError(errorName(fields.code), fields.text));
    }

    // ---- what has ended while nobody told it ----

    /** Returns what the present node has not named. @param {Listener} listener */
    #unnamed({ known, round }) {
        return [...known].filter(([, one]) => one.round < round).map(([id]) => id);
    }

    /** @param {Listener} listener @param {number} pause */
    #askLater(listener, pause) {
        if (!this.#isThere(listener)) return;
        clearTimeout(listener.timer);
        listener.timer = setTimeout(async () => {
            const before = this.#unnamed(listener);
            const ask = listener.fields.what === MEMBERS ? this.#askMembers : this.#askSessions;
            if (before.length === 0) return;
            await ask.call(this, listener, before.slice(0, ASKED_AT_ONCE)).catch(() => {}); // again
            const isFaster = this.#unnamed(listener).length < before.length;
            this.#askLater(listener, isFaster ? ASK_MS : Math.min(pause * 2, ASK_MAX_MS));
        }, pause);
    }

    /** Tells the end of a session or member, unless the node has named it meanwhile.
     *  @param {Listener} listener @param {string} id @param {string} event */
    #tellEnd(listener, id, event) {
        const known = listener.known.get(id);
        if (!known || known.round === listener.round || !this.#isThere(listener)) return;
        listener.known.delete(id);
        const isMember = listener.fields.what === MEMBERS;
        this.#wire.tell(listener.then, isMember ? { event, node: id, zone: '' } : {
            event, node: known.node, zone: '', session: id, properties: known.properties,
            reason: '', isResync: true,
        });
    }

    /** @param {Listener} listener @param {string[]} names */
    async #askMembers(listener, names) {
        const members = await this.#control.members();
        for (const name of names) {
            const state = members.find(member => member.name === name)?.state;
            if (state !== 'alive' && state !== 'suspect')
                this.#tellEnd(listener, name, state === 'left' ? 'left' : 'failed');
        }
    }

    /** A session may have ended, may match no more, or its node may be lost for now.
     *  @param {Listener} listener @param {string[]} ids */
    async #askSessions(listener, ids) {
        const properties = ['$SessionId'];
        const isThere = await Promise.all(ids.map(id =>
            this.#control.session(id, { properties }).then(() => true, error => {
                if (error.code === 'NO_SUCH_SESSION') this.#tellEnd(listener, id, 'closed');
                else if (GONE.has(error)) this.#tellEnd(listener, id, 'gone');
                return false;
            })));
        const there = ids.filter((_, at) => isThere[at]);
        if (there.length === 0) return;
        const { rows, isComplete } = await this.#control.sessions(
            `(${listener.fields.filter}) and $SessionId in [${there.map(id => `'${id}'`)}]`,
            { limit: ids.length, properties });
        const matching = new Set(rows.map((/** @type {{ id: string }} */ { id }) => id));
        if (isComplete)
            for (const id of there) if (!matching.has(id)) this.#tellEnd(listener, id, 'left');
    }
}
