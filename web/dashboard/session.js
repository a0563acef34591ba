// session.js - one session: all that its node knows of it, and what can be done with it.
import { to } from './address.js';
import { ask, fact } from './ask.js';
import { el, field, get, say, show } from './dom.js';
import { tell } from './events.js';
import { age, brief, bytes, count, duration, moment, quote, some } from './format.js';
import { clientOf, isBehind, isOffline, nameOf, withProperty } from './sessions.js';
import { eventLine } from './trace.js';

const SUBSCRIPTIONS = 200, EVENTS = 20;

/**
 * @typedef {import('../client/weft.js').Client} Client
 * @typedef {import('../client/weft.js').SessionRow} SessionRow
 */

/** Roles are written as "a","b". @param {SessionRow} session */
function rolesOf({ properties }) {
    return [...(properties.$Roles ?? '').matchAll(/"([^"]*)"/g)].map(([, role]) => role);
}

/** Returns the claims as `team: a, b; org: 7`. @param {SessionRow} session */
function claimsOf({ properties }) {
    return Object.entries(JSON.parse(properties.$Claims ?? '{}'))
        .map(([name, values]) => `${name}: ${values.join(', ')}`).join('; ');
}

/** @typedef {[string, Node | string, string?]} Fact a name, its value, and the value's element */

/** @param {Fact[]} facts */
function listFacts(facts) {
    return facts.filter(([, value]) => value !== '').flatMap(([name, value, kind = 'dd']) =>
        [el('dt', name), el(kind, value)]);
}

/** @param {SessionRow} session */
function activityOf(session) {
    const { received, sent, dropped, inFlight, lastActivity, oldestMs, will } = session;
    const { keepalive, grants = [], grantsTotal = 0 } = session;
    return listFacts([
        ['Received', `${some(received, 'message')} from the client`],
        ['Sent', some(sent, 'message') + (inFlight ? `, ${count(inFlight)} not acknowledged` : '')],
        ['Dropped', some(dropped, 'message'), dropped > 0 ? 'dd.error' : 'dd'],
        ['Oldest message', oldestMs ? age(oldestMs / 1000) : ''],
        ['Peak rate', `${some(session.peakCalls, 'call')} per second`],
        ['Last activity', lastActivity ? `${age((Date.now() - lastActivity) / 1000)} ago` : ''],
        ['Last disconnect', session.disconnectReason ?? ''],
        ['Keepalive', keepalive ? age(keepalive / 1000) : ''],
        ['Will', will ? `${will.path}, QoS ${will.delivery}${will.retain ? ', retained' : ''}`
            + (will.delay > 0 ? `, after ${age(will.delay / 1000)}` : '') : ''],
        ['Will payload', will ? brief(will.payload ?? '(requires read_topic for its path)') : ''],
        ['Grants', grants.map(pair => pair.join('=')).join(', ')
            + (grantsTotal > grants.length ? ` and ${grantsTotal - grants.length} more` : '')],
    ]);
}

/** @param {SessionRow} session */
function subscriptionsOf({ subscriptionOptions: all = [] }) {
    return all.length === 0 ? el('li.soft', 'No subscriptions')
        : all.map(({ selector, emitted, delivery, group }) =>
            el('li', el('a', { href: to('topics', selector) }, selector),
                emitted && el('span.soft', ` QoS ${delivery}${group && `, group ${group}`}`)));
}

/** @param {SessionRow} session */
function factsOf(session) {
    const { node, properties: all, queueMessages, queueBytes, lagMs, conflated } = session;
    const start = Number(all.$StartTime), place = [all.$Country, all.$Language].filter(Boolean);
    const waiting = queueMessages === 0 ? 'nothing'
        : `${some(queueMessages, 'message')}, ${bytes(queueBytes)}, for ${duration(lagMs * 1000)}`;
    const { inboxMessages, inboxBytes, expiry } = session;
    const inbox = inboxMessages > 0 ? `${some(inboxMessages, 'message')}, ${bytes(inboxBytes)}`
        : all.$Name === undefined ? '' : 'empty';
    const lifetime = age(expiry / 1000);
    return listFacts([
        ['Name', all.$Name ?? ''],
        ['Node', el('a', { href: withProperty('$ServerName', node) }, node)],
        ['Client', clientOf(session, ' over ')],
        ['Address', all.$ClientIP ?? ''],
        ['Runs on', all.$Environment ?? ''],
        ['Claims', claimsOf(session)],
        ['Open for', `${age((Date.now() - start) / 1000)}, since ${moment(start)}`],
        ['Queued', waiting, isBehind(session) ? 'dd.warn' : 'dd'],
        ['Inbox', inbox],
        ['Expires', !expiry ? '' : isOffline(session) ? `in ${lifetime}`
        : `${lifetime} after it disconnects`],
        ['Updates conflated', conflated === 0 ? '' : String(conflated)],
        ['Place', place.join(', ')],
        ['Id', el('code', session.id)],
    ]);
}

/** @param {string} name @param {string} value @param {string} what */
function removable(name, value, what) {
    return el('li', { 'data-key': `${what} ${name}` },
        el(what === 'role' ? 'span' : 'span.soft', name), what !== 'role' && el('b', value || '""'),
        el('button.small', { 'data-remove': what, 'data-name': name,
            'aria-label': `Remove ${what} ${name}` }, 'Remove'));
}

/** Shows links, or that there are none. @param {string} id @param {string[]} names
 *  @param {(name: string) => string} address @param {string} none */
function showLinks(id, names, address, none) {
    show(get(id), names.length === 0 ? el('li.soft', none) : names.map(name =>
        el('li', { 'data-key': name }, el('a', { href: address(name) }, name))));
}

export class Session {
    #id = '';
    #switching = 0; // unanswered changes of conflation, which a refresh must not undo on the page
    /** @type {SessionRow | undefined} */ #session;
    /** @type {() => Client} */ #weft;
    #handlers;

    /** @param {() => Client} weft @param {import('./handlers.js').Handlers} handlers */
    constructor(weft, handlers) {
        this.#weft = weft;
        this.#handlers = handlers;
        get('session-close').addEventListener('click', () => this.#try(() => this.#close()));
        get('session-conflated').addEventListener('change', () => this.#try(() => this.#switch()));
        get('session-traits').addEventListener('click', event => {
            const { remove, name } = /** @type {HTMLElement} */ (event.target).dataset;
            if (remove && name) this.#try(() => this.#remove(remove, name));
        });
        this.#form('add-role', ['role-name'], name =>
            this.#weft().control.changeRoles(this.#id, { add: [name] }));
        this.#form('set-property', ['property-name', 'property-value'], (name, value) =>
            this.#weft().control.setProperties(this.#id, { [name]: value }));
    }

    /** @param {string} id @param {string[]} fields
     *  @param {(...values: string[]) => Promise<unknown>} then */
    #form(id, fields, then) {
        get(id).addEventListener('submit', event => {
            event.preventDefault();
            this.#try(async () => {
                await then(...fields.map(name => field(name).value));
                for (const name of fields) field(name).value = '';
            });
        });
    }

    /** Does something with the session, and shows what became of it.
     *  @param {() => Promise<unknown>} what */
    async #try(what) {
        try {
            await what();
            say(get('session-said'), '');
        } catch (error) {
            say(get('session-said'), /** @type {Error} */ (error).message);
        }
        await this.show();
    }

    /** @param {import('./app.js').Place} place */
    enter({ what }) {
        if (what === this.#id) return;
        this.#id = what;
        this.#session = undefined;
        say(get('session-said'), '');
        say(get('session-name'), '…');
        get('session-body').hidden = get('session-events').hidden = true;
    }

    async show() {
        const id = this.#id;
        try {
            const session = await this.#weft().control.session(id,
                { subscriptions: SUBSCRIPTIONS });
            if (id === this.#id) this.#show(session);
        } catch (error) {
            const { code, message } = /** @type {import('../client/weft.js').WeftError} */ (error);
            if (id !== this.#id) return;
            const isOver = code === 'NO_SUCH_SESSION';
            if (!this.#session) say(get('session-name'), 'No such session');
            say(get('session-state'), isOver ? 'closed' : message);
            get('session-state').className = 'chip warn';
            /** @type {HTMLButtonElement} */ (get('session-close')).disabled = isOver;
            field('session-conflated').disabled = isOver;
        }
        await this.#showEvents(id);
    }

    /** Includes earlier sessions of that name, and works after the end. @param {string} id */
    async #showEvents(id) {
        const name = this.#session?.properties.$Name;
        const filter = name ? `$Name is ${quote(name)}` : `$SessionId is ${quote(id)}`;
        const { rows } = await this.#weft().control.recentEvents({ filter, limit: EVENTS })
            .catch(() => ({ rows: [] })); // the session's own query has shown the error
        if (id !== this.#id) return;
        get('session-trace').setAttribute('href', to('trace', '', { client: filter }));
        get('session-events').hidden = rows.length === 0;
        show(get('session-event-lines'), rows.slice(0, EVENTS).map(row => eventLine(row)));
    }

    /** @param {SessionRow} session */
    #show(session) {
        const { id, state, properties, rooms = [] } = session;
        const { subscriptions = [], subscriptionsTotal = 0 } = session, name = nameOf(session);
        const isAway = state === 'disconnected', left = subscriptionsTotal - subscriptions.length;
        this.#session = session;
        get('session-body').hidden = false;
        /** @type {HTMLButtonElement} */ (get('session-close')).disabled = false;
        say(get('session-name'), properties.$Principal || properties.$Name || name);
        say(get('session-state'), isOffline(session) ? 'offline'
            : isAway ? 'disconnected: waiting for the client' : state);
        get('session-state').className = 'chip';
        get('session-same').hidden = !properties.$Principal;
        get('session-same').setAttribute('href', withProperty('$Principal', name));
        show(get('session-facts'), ...factsOf(session));
        field('session-conflated').disabled = false;
        if (this.#switching === 0) field('session-conflated').checked = session.isConflated;
        const own = Object.entries(properties).filter(([key]) => key[0] !== '$');
        show(get('session-roles'), rolesOf(session).map(role => removable(role, '', 'role')));
        show(get('session-properties'),
            own.map(([key, value]) => removable(key, value, 'property')));
        show(get('session-activity'), ...activityOf(session));
        show(get('session-topics'), subscriptionsOf(session));
        say(get('session-topics-more'), left > 0 ? `and ${some(left, 'more', 'more')}` : '');
        showLinks('session-rooms', rooms, room => to('room', room), 'No rooms');
        showLinks('session-handlers', this.#handlers.of(id), () => to('overview'),
            'No handlers');
    }

    async #switch() {
        this.#switching++;
        try {
            await this.#weft().control.setConflated(this.#id, field('session-conflated').checked);
        } finally {
            this.#switching--;
        }
    }

    async #close() {
        const name = this.#session ? nameOf(this.#session) : this.#id;
        const { isYes, reason } = await ask({
            title: `Close the session of ${name}?`,
            what: [el('p', 'Its requests, subscriptions and rooms end. The client may open a new '
                + 'session at once, if it may log in.'),
            this.#session?.properties.$Name === undefined ? null
            : el('p', 'Its inbox is discarded, and its will, if it has one, is emitted.')],
            yes: 'Close it', no: 'Keep it', reason: 'closed by an operator',
        });
        if (!isYes) return;
        await this.#weft().control.close(this.#id, { text: reason });
        tell('', name, 'closed from here');
    }

    /** @param {string} what @param {string} name */
    async #remove(what, name) {
        const isRole = what === 'role', value = this.#session?.properties[name] ?? '';
        const { isYes } = await ask({
            title: `Remove the ${what} ${name}?`,
            what: [isRole ? el('p', 'Permissions granted only by this role are revoked at once.')
            : fact('Its value is lost:', value)],
            yes: 'Remove it', no: 'Keep it',
        });
        if (!isYes) return;
        const { control } = this.#weft();
        await (isRole ? control.changeRoles(this.#id, { remove: [name] })
            : control.setProperties(this.#id, { [name]: null }));
    }
}
