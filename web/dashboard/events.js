// events.js - what happened lately, the newest first: what the nodes have logged, also before this
// page was opened, and what was done from here.
import { el, get, say, show } from './dom.js';
import { moment } from './format.js';

const LINES = 200, PAST = 40, OVERLAP_MS = 20000, SAME_MS = 10000;
const MARKS = /** @type {Record<string, string>} */ ({ error: '■', warn: '▲' });
const STATES = /** @type {Record<string, string>} */ ({ suspect: 'warn', dead: 'error' });
// What each start says beside `ready`.
const USUAL = new Set(['start', 'listening', 'synced', 'alone', 'joined', 'open']);

/**
 * @typedef {{ key: string, time: number, level: string, who: string, what: string,
 *             nodes: string[] }} Line
 * @typedef {import('../client/weft.js').LogRow} LogRow
 */

/** By their keys, so that what several nodes say of another one is one line.
 *  @type {Map<string, Line>} */
const lines = new Map();
let isFirst = true;

/** @param {Line} line */
function add(line) {
    const known = lines.get(line.key);
    if (known) known.nodes = [...new Set([...known.nodes, ...line.nodes])];
    else lines.set(line.key, line);
}

function draw() {
    const newest = [...lines.values()].sort((a, b) => b.time - a.time);
    for (const { key } of newest.splice(LINES)) lines.delete(key);
    show(get('event-lines'), newest.map(({ key, time, level, who, what, nodes }) =>
        el('li', { 'data-key': key }, el('time', moment(time)),
            el(MARKS[level] ? `span.${level}` : 'span.soft', { 'aria-hidden': 'true' },
                MARKS[level] ?? '·'),
            el('span', el('b', who), ` ${what}`,
                nodes.length > 0 && el('span.soft', ` · ${nodes.join(', ')}`)))));
}

/** Notes what this page has done. @param {string} level @param {string} who @param {string} what */
export function tell(level, who, what) {
    const time = Date.now();
    add({ key: `${time} ${who} ${what}`, time, level, who, what, nodes: [] });
    draw();
}

/** @param {LogRow} row @returns {Line} */
function lineOf({ node, number, time, level, event, fields }) {
    if (event === 'member') {
        const { name, state, why } = fields;
        return { key: `${name} ${state} ${Math.round(time / SAME_MS)}`, time,
            level: STATES[state] ?? level, who: name, what: `is ${state}: ${why}`, nodes: [node] };
    }
    const hidden = fields.name ? ['instance', 'session'] : ['instance'];
    const what = Object.entries(fields).filter(([key]) => !hidden.includes(key))
        .map(([key, value]) => key === 'why' ? String(value) : `${key} ${value}`).join(', ');
    return { key: `${node} ${time} ${number}`, time, level, who: node,
        what: `${event.replaceAll('-', ' ')}${what && `: ${what}`}`, nodes: [] };
}

/** Asks the nodes for new lines. @param {import('../client/weft.js').Client} weft */
export async function showEvents(weft) {
    try {
        const rows = await weft.control.log(isFirst ? { limit: PAST } : { age: OVERLAP_MS });
        isFirst = false;
        for (const row of rows) if (!USUAL.has(row.event)) add(lineOf(row));
        say(get('events-note'), '');
    } catch (error) {
        say(get('events-note'), /** @type {Error} */ (error).message);
    }
    draw();
}
