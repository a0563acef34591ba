// room.js - what a program calls of a room. A room is a path: it is there while somebody is in it.
import { readGroups } from './codec.js';
import { bindContext } from './context.js';
import { userOf } from './differences.js';
import { mistake } from './errors.js';
import { iterate, loopOptions, trimmed } from './updates.js';
import { CALL_OPTIONS, warnOptions } from './options.js';
import { VERBS } from './wire.js';

const ALL = 2 ** 32 - 1; // the node has a limit of its own

/**
 * @typedef {import('./weft.js').CallOptions} CallOptions
 * @typedef {import('./weft.js').RoomEvent} RoomEvent
 * @typedef {object} Subjects
 * @property {import('./weft.js').Client} client
 * @property {import('./client.js').Wire} wire
 * @property {import('./rooms.js').Rooms} rooms
 * @property {import('./rosters.js').Rosters} rosters
 */

export class Room {
    #subjects;

    /** @param {string} path @param {Subjects} subjects */
    constructor(path, subjects) {
        if (typeof path !== 'string') throw mistake('the path must be a string');
        this.path = trimmed(path);
        if (this.path === '') throw mistake('a room needs a path, such as chat/7');
        this.#subjects = subjects;
    }

    /** @param {any} [data] */
    enter(data) {
        return this.#subjects.rooms.enter(this.path, data);
    }

    /** @param {any} data */
    update(data) {
        return this.#subjects.rooms.update(this.path, data);
    }

    leave() {
        return this.#subjects.rooms.leave(this.path);
    }

    /** @param {any[]} words a function and options, as for subscribe() @returns {any} */
    watch(...words) {
        const { client, rosters } = this.#subjects, { path } = this, options = loopOptions(words);
        warnOptions('watch()', options ?? words[1], ['settle', ...CALL_OPTIONS]);
        if (!options) return rosters.watch(path, bindContext(words[0]), words[1]);
        return iterate(client,
            (/** @type {(event: RoomEvent) => Promise<void>} */ then) =>
                rosters.watch(path, then, options),
            ended => ended.what === 'listener' && ended.path === path, options);
    }

    /** @param {import('./weft.js').RoomsOptions} [options] */
    async users({ limit = ALL, ...options } = {}) {
        const { body } = await this.#ask(Math.min(limit, ALL), options);
        return readGroups(body, 'room_user').map(userOf);
    }

    /** @param {CallOptions} [options] @returns {Promise<number>} */
    async count(options) {
        return (await this.#ask(0, options)).fields.total ?? 0;
    }

    /** @param {number} limit @param {CallOptions} [options] */
    #ask(limit, options) {
        return this.#subjects.wire.call('COMMAND',
            { verb: VERBS.ROOM_USERS, room: this.path, limit }, undefined, options);
    }
}
