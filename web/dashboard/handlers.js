// handlers.js - who serves which path, and how well.
import { el, get, More, show } from './dom.js';
import { count, duration, percent, rareCount } from './format.js';

const MANY_FAIL = 0.01, LATELY_MS = 15000;

/**
 * @typedef {import('../client/weft.js').HandlerRow} HandlerRow
 * @typedef {import('../client/weft.js').HandlerLoad} HandlerLoad
 * @typedef {{ key: string, kind: string, path: string, nodes: string[], requests: number,
 *             inFlight: number, p99Us: number, errors: number, lastError: string,
 *             rate: number, failing: number, load?: HandlerLoad, refusalRate: number }} Served
 *             Rates are per second. `failing`: the share that failed lately. Only paths that
 *             workers share have a `load`.
 * @typedef {Pick<Served, 'requests' | 'inFlight' | 'errors'>} Sum
 * @typedef {Map<string, Served>} Sums
 */

/** Adds up the handlers of each path. Requests can also wait for a path that has none.
 *  @param {HandlerRow[]} rows @param {HandlerLoad[]} loads */
export function byPath(rows, loads) {
    /** @type {Map<string, Served>} */
    const paths = new Map();
    /** @param {string} kind @param {string} path */
    const sumOf = (kind, path) => {
        const key = `${kind} ${path}`;
        const sum = paths.get(key) ?? { key, kind, path, nodes: [], requests: 0, inFlight: 0,
            p99Us: 0, errors: 0, lastError: '', rate: 0, failing: 0, refusalRate: 0 };
        paths.set(key, sum);
        return sum;
    };
    for (const { kind, path, node, requests, inFlight, p99Us, errors, lastError } of rows) {
        const sum = sumOf(kind, path);
        if (!sum.nodes.includes(node)) sum.nodes.push(node);
        sum.requests += requests;
        sum.inFlight += inFlight;
        sum.errors += errors;
        sum.p99Us = Math.max(sum.p99Us, p99Us);
        sum.lastError ||= lastError;
    }
    for (const load of loads) sumOf(load.kind, load.path).load = load;
    return [...paths.values()];
}

/** Returns the share of failures among the requests that ended between two samples. Those that
 *  began then are no measure, because a timeout ends a request long after it began.
 *  @param {Sum} before @param {Sum} now */
export function failedShare(before, now) {
    const ended = now.requests - now.inFlight - (before.requests - before.inFlight);
    return ended > 0 ? Math.min(Math.max(0, now.errors - before.errors) / ended, 1) : 0;
}

/** Returns the cells of a path's workers, their load, its queue and its refusals.
 *  @param {Served} served */
function loadCells({ load, inFlight, refusalRate }) {
    const { workers = 0, failing = 0, busy = inFlight, concurrency = Infinity, waiting = 0 } =
        load ?? {};
    const isLimited = concurrency > 0 && concurrency < Infinity;
    const silent = load?.silent ?? 0;
    return [
        el(failing > 0 ? 'td.n.warn' : 'td.n',
            { title: failing > 0 ? `${count(failing)} failing` : undefined },
            load ? count(workers) : '',
            silent > 0 && el('span.error', ` (${count(silent)} silent)`)),
        el(isLimited && busy >= concurrency ? 'td.n.warn' : 'td.n',
            isLimited ? `${count(busy)}/${count(concurrency)}` : count(busy)),
        el(waiting > 0 ? 'td.n.warn' : 'td.n.soft', count(waiting)),
        el(refusalRate > 0 ? 'td.n.error' : 'td.n.soft', rareCount(refusalRate)),
    ];
}

export class Handlers {
    /** Sums of the last seconds, the oldest first. @type {{ at: number, sums: Sums }[]} */
    #past = [];
    /** @type {HandlerRow[]} */ #rows = [];
    /** @type {Served[]} */ served = [];
    /** Paths that were served while this page was open. @type {Set<string>} */
    #known = new Set();
    #more = new More('more-handlers', () => this.#draw());

    /** @param {HandlerRow[]} rows @param {HandlerLoad[]} loads @param {number} now in ms */
    show(rows, loads, now) {
        this.#rows = rows;
        this.served = byPath(rows, loads);
        for (const path of this.served) {
            if (path.kind === 'request') this.#known.add(path.path);
            const oldest = this.#past.find(({ sums }) => sums.has(path.key));
            const before = oldest?.sums.get(path.key) ?? path, at = oldest?.at ?? now;
            const requests = Math.max(0, path.requests - before.requests);
            path.rate = now > at ? requests * 1000 / (now - at) : 0;
            path.failing = failedShare(before, path);
            const refused = Math.max(0, (path.load?.refused ?? 0) - (before.load?.refused ?? 0));
            path.refusalRate = now > at ? refused * 1000 / (now - at) : 0;
        }
        this.#past.push({ at: now, sums: new Map(this.served.map(path => [path.key, path])) });
        while (now - this.#past[0].at > LATELY_MS) this.#past.shift();
        this.served.sort((a, b) => b.rate - a.rate || (a.key < b.key ? -1 : 1));
        this.#draw();
    }

    /** Those of them that nobody serves now. */
    get gone() {
        const paths = new Set(this.#rows.map(({ path }) => path));
        return [...this.#known].filter(path => !paths.has(path));
    }

    /** Returns the paths that a session serves. @param {string} session */
    of(session) {
        return this.#rows.filter(row => row.session === session).map(({ path }) => path);
    }

    #draw() {
        const shown = this.served.slice(0, this.#more.limit);
        show(get('handler-rows'), shown.map(served => el('tr', { 'data-key': served.key },
            el('td', served.kind !== 'request' && el('span.soft', `${served.kind}: `),
                served.path),
            el('td.soft', served.nodes.join(', ')),
            el('td.n', count(served.rate)),
            ...loadCells(served),
            el('td.n', duration(served.p99Us)),
            el(served.failing > MANY_FAIL ? 'td.n.error' : 'td.n.soft',
                { title: served.lastError || undefined }, percent(served.failing)))));
        this.#more.update(shown.length, this.served.length);
    }
}
