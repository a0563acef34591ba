// sessions.js - the list of sessions: those that match, or those that are furthest behind.
import { note, to } from './address.js';
import { findWarnings } from './advice.js';
import { ask } from './ask.js';
import { el, field, get, More, say, show } from './dom.js';
import { tell } from './events.js';
import { age, count, duration, quote, some } from './format.js';
import { isFilter, toFilter } from './search.js';

const BEHIND_MS = 500, CHIPS = 4, NAMES = 5;
const PROPERTIES = ['$Principal', '$Name', '$ClientType', '$Transport', '$StartTime', '*U'];
/** The members of a row by which nodes sort. @type {Record<string, keyof SessionRow>} */
const SORTS = {
    $Inbox: 'inboxMessages', $Dropped: 'dropped', $Received: 'received', $Sent: 'sent',
    $InFlight: 'inFlight', $Calls: 'peakCalls', $LastActivity: 'lastActivity',
    $DisconnectReason: 'disconnectReason',
};

/**
 * @typedef {import('../client/weft.js').Client} Client
 * @typedef {import('../client/weft.js').SessionRow} SessionRow
 * @typedef {import('../client/weft.js').Changed & { rows: SessionRow[] }} Found
 */

/** Whether its client takes too little. For one that is away messages wait, too, and that is no
 *  fault. @param {SessionRow} session */
export function isBehind({ state, lagMs }) {
    return state === 'active' && lagMs > BEHIND_MS;
}

/** @param {SessionRow} session */
export function nameOf({ properties }) {
    return properties.$Principal || 'anonymous';
}

/** Describes the client's library, if it is one of weft's, and its transport.
 *  @param {SessionRow} session @param {string} separator */
export function clientOf({ properties: { $ClientType: type, $Transport: transport } }, separator) {
    return type === 'other' ? transport : type + separator + transport;
}

/** Returns whether a durable session has no connection. @param {SessionRow} session */
export function isOffline({ state, properties }) {
    return state === 'disconnected' && properties.$Name !== undefined;
}

/** @param {SessionRow} session */
function startOf({ properties }) {
    return Number(properties.$StartTime);
}

/** Orders by a statistic, the highest first, and then by age. @param {string} sort
 *  @returns {(a: SessionRow, b: SessionRow) => number} */
function compareBy(sort) {
    return (a, b) => {
        const [left, right] = [a, b].map(session => session[SORTS[sort]] ?? '');
        return Number(left < right) - Number(left > right) || startOf(a) - startOf(b);
    };
}

/** Shows a statistic that has no column of its own, or else the session's age.
 *  @param {SessionRow} session @param {string} sort */
function lastCell(session, sort) {
    const value = session[SORTS[sort]];
    if (!sort) return age((Date.now() - startOf(session)) / 1000);
    if (!value) return '–';
    if (typeof value !== 'number') return String(value);
    return sort === '$LastActivity' ? `${age((Date.now() - value) / 1000)} ago` : count(value);
}

/** @param {SessionRow} session @param {string} last the key of the last column */
function sessionRow(session, last) {
    const { id, node, state, properties, queueMessages, lagMs, inboxMessages } = session;
    const isSlow = isBehind(session), weight = isSlow ? 'td.n.warn' : 'td.n.soft';
    const own = Object.entries(properties).filter(([key]) => key[0] !== '$');
    return el('tr', { 'data-key': id },
        el('td', el(properties.$Principal ? 'a' : 'a.soft', { href: to('session', id) },
            nameOf(session)),
        state === 'disconnected' && el('span.away', isOffline(session) ? ' offline' : ' away'),
        properties.$Name !== undefined && el('span.name', ` ${properties.$Name}`)),
        el('td', node),
        el('td.soft', clientOf(session, ' · ')),
        el('td', own.slice(0, CHIPS).map(([key, value]) => el('span.chip', el('i', key), value)),
            own.length > CHIPS && el('span.soft', `and ${own.length - CHIPS} more`)),
        el(weight, queueMessages ? count(queueMessages) : '–'),
        el(weight, isSlow ? duration(lagMs * 1000) : '–'),
        el(inboxMessages ? 'td.n' : 'td.n.soft', inboxMessages ? count(inboxMessages) : '–'),
        el(session.dropped ? 'td.n.error' : 'td.n.soft', lastCell(session, '$Dropped')),
        el('td.n.soft', lastCell(session, last)));
}

/** Describes the lost nodes that a result has missed, and that none of its rows names.
 *  @param {import('../client/weft.js').Changed} result */
function lostNotes({ nodes, silentNodes = [], presumedCrashed = [] }) {
    const note = (/** @type {string[]} */ names, /** @type {string} */ why) => {
        const unnamed = names.filter(name => !nodes.some(({ node }) => node === name));
        return unnamed.length > 0 ? [`Without the sessions of ${unnamed.join(', ')}: ${why}`] : [];
    };
    return [...note(silentNodes, 'silent, and perhaps only frozen or cut off'),
        ...note(presumedCrashed, 'presumed crashed')];
}

export class Sessions {
    /** How many sessions are behind, as far as was counted. */
    behind = { count: 0, isMore: false };
    /** @type {HTMLSelectElement} */ #sort = get('sort');
    #isBehind = false;
    #asked = 0;
    /** Names of the sessions' own properties. @type {Set<string>} */ #keys = new Set();
    /** @type {() => Client} */ #weft;
    #find = field('find');
    #more = new More('more-sessions', () => this.show());
    /** What is listed. @type {{ filter: string, total: number, rows: SessionRow[] }} */
    #shown = { filter: '', total: 0, rows: [] };
    /** The filter with which the node would not close sessions, and why. */
    #refused = { filter: '', message: '' };

    /** @param {() => Client} weft */
    constructor(weft) {
        this.#weft = weft;
        this.#find.addEventListener('input', () => this.#search());
        get('find-form').addEventListener('submit', event => event.preventDefault());
        this.#sort.addEventListener('change', () => {
            this.#isBehind = false;
            this.#search();
        });
        get('behind').addEventListener('click', () => {
            this.#sort.value = '';
            this.#isBehind = !this.#isBehind;
            this.#search();
        });
        get('close').addEventListener('click', () => this.#close().catch(error => {
            tell('warn', 'No session', `was closed: ${error.message}`);
            if (error.code === 'INVALID_FILTER') this.#showRefusal(error.message);
        }));
    }

    /** @param {import('./app.js').Place} place */
    enter({ query }) {
        this.#isBehind = query.has('behind');
        this.#sort.value = query.get('sort') ?? '';
        if (document.activeElement !== this.#find) this.#find.value = query.get('find') ?? '';
        this.#more.reset();
    }

    #search() {
        note(to('sessions', '', { find: this.#find.value.trim(), sort: this.#sort.value,
            behind: this.#isBehind ? '1' : '' }));
        this.#more.reset();
        this.show();
    }

    /** Counts the sessions that are behind, in the whole mesh. */
    async countBehind() {
        const { rows, nodes } = await this.#weft().control.sessions('all',
            { sort: '$Lag', properties: ['$SessionId'] });
        const behind = rows.filter(isBehind);
        const isMore = nodes.some(({ node }) =>
            behind.filter(session => session.node === node).length === 100);
        this.behind = { count: behind.length, isMore };
        say(get('behind-count'), behind.length ? `${behind.length}${isMore ? '+' : ''}` : '');
    }

    async show() {
        const turn = ++this.#asked, limit = this.#more.limit, text = this.#find.value.trim();
        get('behind').setAttribute('aria-pressed', String(this.#isBehind));
        try {
            if (text !== '' && !isFilter(text) && this.#keys.size === 0)
                this.#learn(await this.#weft().control.sessions('all', { properties: ['*U'] }));
            const filter = toFilter(text, [...this.#keys]);
            const sort = this.#isBehind ? '$Lag' : this.#sort.value;
            const found = await this.#weft().control.sessions(filter,
                { limit, properties: PROPERTIES, sort });
            if (turn === this.#asked) this.#show(found, limit, text === '' ? '' : filter);
        } catch (error) {
            if (turn === this.#asked) this.#explain(/** @type {any} */ (error));
        }
    }

    /** @param {Found} found */
    #learn({ rows }) {
        for (const { properties } of rows)
            for (const key of Object.keys(properties)) if (key[0] !== '$') this.#keys.add(key);
    }

    /** @param {Found} found @param {number} limit @param {string} filter */
    #show(found, limit, filter) {
        const { total, nodes } = found;
        const rows = this.#isBehind
            ? found.rows.filter(isBehind).sort((a, b) => b.lagMs - a.lagMs)
            : found.rows.sort(compareBy(this.#sort.value));
        const shown = rows.slice(0, limit), silent = nodes.filter(({ isOk }) => !isOk);
        // A node told as many as it was asked for.
        const isLeast = this.#isBehind && nodes.some(({ node }) =>
            rows.filter(row => row.node === node).length >= limit);
        this.#learn(found);
        this.#shown = { filter, total, rows: shown };
        const last = /Inbox|Dropped/.test(this.#sort.value) ? '' : this.#sort.value;
        say(get('last-column'), last ? this.#sort.selectedOptions[0].text : 'Open for');
        get('view-sessions').classList.toggle('sorted', last !== '');
        show(get('session-rows'), shown.map(session => sessionRow(session, last)));
        this.#more.update(shown.length, this.#isBehind ? rows.length : total, isLeast);
        const refusal = filter === this.#refused.filter ? this.#refused.message : '';
        say(get('wrong'), refusal || [...silent.map(({ node, text }) =>
            `Without the sessions of ${node}: ${text || 'no answer'}`), ...lostNotes(found)]
            .join('\n'));
        say(get('advice'), refusal ? '' : findWarnings(filter).join('\n'));
        say(get('matched'), this.#isBehind
            ? `${count(rows.length)}${isLeast ? ' or more' : ''} falling behind`
            : filter ? `${count(total)} found` : `${count(total)} in the cluster`);
        // Everybody is never one click away.
        const isSome = filter !== '' && total > 0 && !this.#isBehind && !refusal;
        say(get('close'), isSome ? `Close ${count(total)} …` : 'Close …');
        /** @type {HTMLButtonElement} */ (get('close')).disabled = !isSome;
    }

    /** @param {string} message */
    #showRefusal(message) {
        this.#refused = { filter: this.#shown.filter, message };
        this.show();
    }

    /** Shows what a node says of a filter, with an arrow below the place.
     *  @param {import('../client/weft.js').WeftError} error */
    #explain(error) {
        /** @type {HTMLButtonElement} */ (get('close')).disabled = true;
        say(get('matched'), '');
        say(get('advice'), '');
        const arrow = error.column ? `${' '.repeat(error.column - 1)}↑ ` : '';
        say(get('wrong'), arrow + error.message);
    }

    /** Closes the sessions that match: first a dry run and a question, then no more than were
     *  counted. */
    async #close() {
        const { filter, rows } = this.#shown, { control } = this.#weft();
        const counted = await control.close({ filter }, { dryRun: true });
        const { matched, nodes } = counted;
        const most = Math.max(...nodes.map(node => node.matched), 1);
        const names = [...new Set(rows.map(nameOf))];
        const { isYes, reason } = await ask({
            title: `Close ${some(matched, 'session')}?`,
            what: [
                el('p', 'Of ', el('b', names.slice(0, NAMES).join(', ')),
                    names.length > NAMES && ' and others', '. All that match:'),
                el('code', this.#find.value.trim()),
                ...findWarnings(filter).map(warning => el('p.warn', `Warning: ${warning}`)),
                el('ul.bars', nodes.filter(node => node.matched > 0).map(node => el('li',
                    el('span', node.node),
                    el('meter', { max: most, value: node.matched, 'aria-label': node.node }),
                    el('span.n', count(node.matched))))),
                ...lostNotes(counted).map(text => el('p.error', text)),
                el('p.fine', 'Nothing has been closed yet. If more sessions match by the time you '
                    + 'confirm, or a node does not answer, none is.'),
            ],
            yes: `Close ${count(matched)}`, no: 'Keep them', reason: 'closed by an operator',
        });
        if (!isYes) return;
        const closed = await control.close({ filter }, { expectMax: matched, text: reason });
        const notes = lostNotes(closed);
        tell(notes.length > 0 ? 'warn' : '', some(closed.applied, 'session'),
            [`closed from here: ${this.#find.value.trim()}`, ...notes].join('. '));
        await this.show();
    }
}

/** The sessions of a user, or those that are like it. @param {string} key @param {string} value */
export function withProperty(key, value) {
    return to('sessions', '', { find: `${key} is ${quote(value)}` });
}
