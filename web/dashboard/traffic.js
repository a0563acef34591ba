// traffic.js - who would receive a message on a path, and the busiest topics and publishers. Both
// are computed on request, because every node examines all its sessions or messages for them.
import { note, to } from './address.js';
import { el, field, get, More, say, show } from './dom.js';
import { bytes, count, some } from './format.js';
import { toSelector } from './search.js';
import { absentNodes, clientLink } from './trace.js';

/**
 * @typedef {import('../client/weft.js').Client} Client
 * @typedef {import('../client/weft.js').TraceRow} TraceRow
 */

/** @param {TraceRow} row */
function hasObstacle({ reason }) {
    return !['receives', 'shared', 'offline'].includes(reason);
}

/** @param {TraceRow} row */
function subscriberLine(row) {
    const { node, path, delivery, group, reason, detail } = row;
    return el('li', el('span.soft', node),
        el(hasObstacle(row) ? 'b.warn' : 'b', reason.replaceAll('_', ' ')), clientLink(row),
        el('span', path !== '' && [el('code', path), el('span.chip', `QoS ${delivery}`)],
            group !== '' && el('span.chip', `group ${group}`), el('span.soft', detail)));
}

/** @param {TraceRow} row @param {number} seconds */
function topRow(row, seconds) {
    const rate = row.count / seconds;
    return el('tr', el('td', row.event === 'topic'
        ? el('a', { href: to('traffic', row.path) }, row.path) : clientLink(row)),
    el('td.n', rate < 10 ? rate.toFixed(1) : count(rate)),
    el('td.n.soft', bytes(Math.round(row.bytes / seconds))));
}

export class Traffic {
    /** @type {() => Client} */ #weft;
    #more = new More('more-subscribers', () => this.#list());
    #asked = 0;

    /** @param {() => Client} weft */
    constructor(weft) {
        this.#weft = weft;
        get('subscribers-form').addEventListener('submit', event => {
            event.preventDefault();
            this.#more.reset();
            this.#list();
        });
        get('top-form').addEventListener('submit', event => {
            event.preventDefault();
            this.#sample();
        });
    }

    /** @param {import('./app.js').Place} place */
    enter({ what, query }) {
        if (what === '') return;
        field('subscribers-path').value = what;
        field('subscribers-client').value = query.get('client') ?? '';
        this.#list();
    }

    async show() {}

    async #list() {
        const path = field('subscribers-path').value.trim(), { limit } = this.#more;
        const client = field('subscribers-client').value.trim(), turn = ++this.#asked;
        note(to('traffic', path, { client }));
        try {
            const found = await this.#weft().control.subscribers(toSelector(path, true),
                { client, limit });
            if (turn !== this.#asked) return;
            const rows = found.rows.sort((a, b) => Number(hasObstacle(b)) - Number(hasObstacle(a)))
                .slice(0, limit);
            show(get('subscriber-lines'), rows.map(subscriberLine));
            this.#more.update(rows.length, found.total);
            say(get('subscribers-note'), `${count(found.total)} found`);
            say(get('subscribers-said'), absentNodes(found));
        } catch (error) {
            show(get('subscriber-lines'));
            say(get('subscribers-note'), '');
            say(get('subscribers-said'), /** @type {Error} */ (error).message);
        }
    }

    async #sample() {
        const topic = toSelector(field('top-selector').value.trim(), true);
        field('top-sample').disabled = true;
        say(get('top-note'), 'Counting …');
        try {
            const top = await this.#weft().control.top({ topic }), seconds = top.duration / 1000;
            for (const kind of ['topic', 'publisher'])
                show(get(`top-${kind}s`), top.rows.filter(({ event }) => event === kind)
                    .map(row => topRow(row, seconds)));
            get('top-tables').hidden = top.rows.length === 0;
            say(get('top-note'), `${some(top.total, 'message')} in ${seconds.toFixed(0)} s`);
            say(get('top-said'), absentNodes(top));
        } catch (error) {
            say(get('top-note'), '');
            say(get('top-said'), /** @type {Error} */ (error).message);
        }
        field('top-sample').disabled = false;
    }
}
