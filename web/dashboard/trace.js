// trace.js - what happens to clients: their recent disconnects, refusals and drops, or a live trace
// of everything. A trace starts only on request, because it costs every node some time.
import { note, to } from './address.js';
import { findWarnings } from './advice.js';
import { el, field, get, say, show } from './dom.js';
import { brief, bytes, count, moment, some } from './format.js';
import { isFilter, toSelector } from './search.js';

const LINES_MAX = 200;
const FIELDS = ['client', 'address', 'topic'];
const FAULT = /refused|failed|dropped/, ORDERLY = /^(closed_by_client|moved|rebalanced)$/;

/**
 * @typedef {import('../client/weft.js').Client} Client
 * @typedef {import('../client/weft.js').TraceRow} TraceRow
 * @typedef {import('../client/weft.js').TraceResult} TraceResult
 */

/** Names a row's client, with a link to its session. @param {TraceRow} row */
export function clientLink({ session, name, principal, address }) {
    const text = name || principal || 'anonymous';
    return el('span', session ? el('a', { href: to('session', session) }, text) : text,
        el('span.soft', ` ${name && principal !== name ? principal : ''} ${address}`));
}

/** Names the nodes whose rows are missing. @param {TraceResult} result */
export function absentNodes({ nodes }) {
    return nodes.filter(({ isOk }) => !isOk).map(({ node, text }) =>
        `Without ${node}: ${text || 'no answer'}.`).join(' ');
}

/** @param {TraceRow} row @param {number} [key] */
export function eventLine(row, key) {
    const { time, event, path, reason, detail, delivery, group, payload } = row;
    const isWarning = /^(disconnected|closed|queued)$/.test(event) && !ORDERLY.test(reason);
    const chips = [reason, delivery > 0 && `QoS ${delivery}`, group && `group ${group}`];
    return el('li', { 'data-key': key }, el('time', { title: `on ${row.node}` }, moment(time)),
        el(FAULT.test(event) ? 'b.error' : isWarning ? 'b.warn' : 'b', event.replaceAll('_', ' '),
            row.count > 1 && ` ×${count(row.count)}`),
        clientLink(row),
        el('span', path !== '' && el('code', path),
            chips.filter(Boolean).map(chip => el('span.chip', chip)), el('span.soft', detail),
            payload === undefined ? row.bytes > 0 && el('span.soft', bytes(row.bytes))
            : el('span.value.soft', brief(payload))));
}

export class Trace {
    /** @type {AbortController | undefined} */ #live;
    /** @type {import('../client/weft.js').TraceOptions} */ #selection = {};
    #showsRecent = true;
    /** @type {() => Client} */ #weft;

    /** @param {() => Client} weft */
    constructor(weft) {
        this.#weft = weft;
        get('trace-form').addEventListener('submit', event => {
            event.preventDefault();
            this.#select(true);
            this.show();
        });
        get('trace-live').addEventListener('click', () =>
            this.#live ? this.leave() : this.#follow());
    }

    /** @param {import('./app.js').Place} place */
    enter({ query }) {
        for (const name of FIELDS) field(`trace-${name}`).value = query.get(name) ?? '';
        this.#select(true);
    }

    leave() {
        if (this.#live) say(get('trace-note'), 'The trace has stopped.');
        this.#live?.abort();
        this.#live = undefined;
        say(get('trace-live'), 'Trace live');
    }

    /** @param {boolean} showsRecent */
    #select(showsRecent) {
        const [client, address, topic] = FIELDS.map(name => field(`trace-${name}`).value.trim());
        this.leave();
        note(to('trace', '', { client, address, topic }));
        this.#selection = { [isFilter(client) ? 'filter' : 'client']: client, address,
            topic: toSelector(topic, true) };
        this.#showsRecent = showsRecent;
        show(get('trace-lines'));
        say(get('trace-note'), '');
        say(get('trace-said'), '');
        say(get('trace-advice'), isFilter(client) ? findWarnings(client).join('\n') : '');
    }

    async show() {
        const selection = this.#selection;
        if (!this.#showsRecent) return;
        try {
            const found = await this.#weft().control.recentEvents(
                { ...selection, limit: LINES_MAX });
            if (selection !== this.#selection) return;
            show(get('trace-lines'), found.rows.slice(0, LINES_MAX).map(row => eventLine(row)));
            say(get('trace-note'), `Recent disconnects, refusals and drops: ${count(found.total)}`
                + (found.total > LINES_MAX ? `; these are the newest ${LINES_MAX}.` : '.'));
            say(get('trace-said'), absentNodes(found));
        } catch (error) {
            say(get('trace-said'), /** @type {Error} */ (error).message);
        }
    }

    async #follow() {
        this.#select(false);
        const { signal } = this.#live = new AbortController();
        /** @type {TraceRow[]} */
        let rows = [];
        let seen = 0, missing = 0, starts = 0;
        say(get('trace-live'), 'Stop');
        try {
            await this.#weft().control.trace(batch => {
                seen += batch.rows.length;
                missing += batch.total - batch.matched + batch.failed;
                starts += Number(batch.applied > 0);
                rows = [...batch.rows.reverse(), ...rows].slice(0, LINES_MAX);
                if (batch.rows.length > 0)
                    show(get('trace-lines'), rows.map((row, at) => eventLine(row, seen - at)));
                say(get('trace-note'), `Tracing: ${some(seen, 'event')}`
                    + (missing > 0 ? `, and about ${count(missing)} left out. Narrow it.` : '.')
                    + (starts > 1 ? ' It has started anew on some nodes, so it has gaps.' : ''));
                say(get('trace-said'), absentNodes(batch));
            }, { ...this.#selection, signal });
        } catch (error) {
            if (signal.aborted) return;
            this.leave();
            say(get('trace-said'), /** @type {Error} */ (error).message);
        }
    }
}
