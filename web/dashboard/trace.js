// trace.js - what happens to clients: their recent problems and slow requests, or a live trace of
// everything. A trace starts only on request, because it costs every node some time.
import { note, to } from './address.js';
import { findWarnings } from './advice.js';
import { el, field, get, say, show } from './dom.js';
import { brief, bytes, count, duration, moment, some } from './format.js';
import { isFilter, toSelector } from './search.js';

const LINES_MAX = 200;
const FIELDS = ['client', 'address', 'topic', 'id', 'only'];
const PARTS = /** @type {const} */ (['waited', 'travelled', 'ran']);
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

/** Shows how a request's time divides, as a bar and in words. @param {TraceRow} row */
function timeLine(row) {
    const { took = 0, ran, worker } = row;
    const parts = PARTS.map(name => ({ name, ms: row[name] ?? 0 })).filter(({ ms }) => ms > 0);
    if (took === 0) return false;
    let end = 0;
    const bar = el('svg.times', { 'aria-hidden': 'true' }, parts.map(({ name, ms }) => {
        const x = end, width = 100 * ms / took;
        end += width;
        return el(`rect.${name}`, { x: `${x}%`, width: `${width}%`, height: '100%' });
    }));
    return el('span.line', parts.length > 0 && bar, el('b', duration(took * 1000)),
        parts.map(({ name, ms }) => el(`span.part.${name}`, `${name} ${duration(ms * 1000)}`)),
        ran === undefined && worker && el('span.soft', 'no report from the worker\'s node'));
}

/** Names a request's worker and its IDs, which link to its other events. @param {TraceRow} row */
function requestLine({ request, traceparent, worker, ahead, retries }) {
    const traceId = traceparent.slice(3, 35);
    const link = (/** @type {string} */ id) => el('a', { href: to('trace', '', { id }) }, id);
    return request !== '' && el('span.line.soft',
        worker && el('span', 'worker ', el('a', { href: to('session', worker.session) },
            worker.name || worker.principal || 'anonymous'),
        worker.name && worker.principal && ` (${worker.principal})`,
        worker.node && ` on ${worker.node}`),
        !!ahead && el('span', `${some(ahead, 'request')} ahead`),
        !!retries && el('span', some(retries, 'retry', 'retries')),
        el('span', 'request ', link(request)), traceId && el('span', 'trace ', link(traceId)));
}

/** Returns the options for the two fields that select requests.
 *  @param {string} id of a request or of a trace
 *  @param {string} only empty, `failed`, a number of milliseconds, or an outcome */
function selectRequests(id, only) {
    return { [id.length === 16 ? 'request' : 'traceId']: id,
        ...only === 'failed' ? { failed: true }
        : Number(only) > 0 ? { slow: Number(only) } : { reason: only } };
}

/** @param {TraceRow} row @param {number} [key] */
export function eventLine(row, key) {
    const { time, event, path, reason, detail, delivery, group, payload } = row;
    const isWarning = /^(disconnected|closed|queued)$/.test(event) && !ORDERLY.test(reason);
    const chips = [reason !== 'OK' && reason, delivery > 0 && `QoS ${delivery}`,
        group && `group ${group}`];
    return el('li', { 'data-key': key }, el('time', { title: `on ${row.node}` }, moment(time)),
        el(FAULT.test(event) ? 'b.error' : isWarning ? 'b.warn' : 'b', event.replaceAll('_', ' '),
            row.count > 1 && ` ×${count(row.count)}`),
        clientLink(row),
        el('span', path !== '' && el('code', path),
            chips.filter(Boolean).map(chip => el('span.chip', chip)), el('span.soft', detail),
            payload === undefined ? row.bytes > 0 && el('span.soft', bytes(row.bytes))
            : el('span.value.soft', brief(payload)), timeLine(row), requestLine(row)));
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
        get('trace-only').addEventListener('change', () => {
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
        const [client, address, topic, id, only] =
            FIELDS.map(name => field(`trace-${name}`).value.trim());
        this.leave();
        note(to('trace', '', { client, address, topic, id, only }));
        this.#selection = { [isFilter(client) ? 'filter' : 'client']: client, address,
            topic: toSelector(topic, true), ...selectRequests(id, only) };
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
            say(get('trace-note'), `Recent problems and slow requests: ${count(found.total)}`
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
