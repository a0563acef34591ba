// rooms.js - the rooms that somebody is in, the fullest first; and who is in one of them.
import { note, to } from './address.js';
import { el, field, get, More, say, show } from './dom.js';
import { brief, count, some } from './format.js';
import { toSelector } from './search.js';
import { withProperty } from './sessions.js';

/** @typedef {import('../client/weft.js').Client} Client */

export class Rooms {
    /** @type {() => Client} */ #weft;
    #find = field('find-rooms');
    #more = new More('more-rooms', () => this.show());
    #asked = 0;

    /** @param {() => Client} weft */
    constructor(weft) {
        this.#weft = weft;
        this.#find.addEventListener('input', () => {
            note(to('rooms', '', { find: this.#find.value.trim() }));
            this.#more.reset();
            this.show().catch(() => {}); // it is asked again soon
        });
    }

    /** @param {import('./app.js').Place} place */
    enter({ query }) {
        if (document.activeElement !== this.#find) this.#find.value = query.get('find') ?? '';
    }

    async show() {
        const turn = ++this.#asked;
        const text = toSelector(this.#find.value.trim()).replace(/\/$/, '');
        // A word is the begin of a path.
        const selector = text === '' || /[*+]/.test(text) ? text : `${text}/**`;
        try {
            const { total, rooms } = await this.#weft().control.rooms(selector,
                { limit: this.#more.limit });
            if (turn !== this.#asked) return;
            show(get('room-rows'), rooms.map(({ path, users }) => el('tr', { 'data-key': path },
                el('td', el('a', { href: to('room', path) }, path)), el('td.n', count(users)))));
            this.#more.update(rooms.length, total);
            say(get('rooms-note'), some(total, 'room'));
        } catch (error) {
            if (turn !== this.#asked) return;
            say(get('rooms-note'), '');
            throw error;
        }
    }
}

/** @param {import('../client/weft.js').User} user */
function userRow({ principal, session, sessions, data }) {
    const address = principal === undefined ? to('session', session)
        : withProperty('$Principal', principal);
    return el('tr', { 'data-key': principal ?? session },
        el('td', el(principal === undefined ? 'a.soft' : 'a', { href: address },
            principal ?? 'anonymous')),
        el('td.n', count(sessions)),
        el('td.value', data === null || data === undefined ? '' : brief(data)));
}

export class Room {
    #path = '';
    /** @type {() => Client} */ #weft;
    #more = new More('more-users', () => this.show());

    /** @param {() => Client} weft */
    constructor(weft) {
        this.#weft = weft;
    }

    /** @param {import('./app.js').Place} place */
    enter({ what }) {
        if (what !== this.#path) show(get('user-rows'));
        this.#path = what;
        this.#more.reset();
        say(get('room-name'), what);
        get('room-messages').setAttribute('href', to('topic', what));
    }

    async show() {
        const path = this.#path, room = this.#weft().room(path);
        const [users, total] = await Promise.all(
            [room.users({ limit: this.#more.limit }), room.count()]);
        if (path !== this.#path) return;
        show(get('user-rows'), users.map(userRow));
        this.#more.update(users.length, total);
        say(get('room-note'), total === 0 ? 'Nobody is here' : some(total, 'user'));
    }
}
