// rates.js - what the whole mesh does in a second, from counters that only grow, and how that
// went lately.
import { el, get, show } from './dom.js';
import { count, percent } from './format.js';

const OUTCOMES = ['ok', 'rejected', 'handler_error', 'no_handler', 'unhandled', 'no_such_session',
    'denied', 'overloaded', 'handler_lost', 'timeout', 'cancelled', 'other'];
const POINTS = 120, POINTS_MIN = 20, WIDTH = 100, HEIGHT = 30, LATELY_MS = 60000;

/** @typedef {Record<string, Record<string, number>>} Counters by node, then by name */

/** Turns counters into rates. A node that began anew begins at 0. */
export class Rates {
    /** @type {Counters} */ #last = {};
    /** @type {Counters} */ #rates = {};
    #at = 0;
    /** The samples of the last minute. @type {{ at: number, counters: Counters }[]} */
    #samples = [];

    /** @param {Counters} counters @param {number} now in ms */
    note(counters, now) {
        const seconds = (now - this.#at) / 1000;
        this.#rates = {};
        for (const [node, names] of Object.entries(counters)) {
            const before = this.#last[node];
            if (!before) continue;
            this.#rates[node] = Object.fromEntries(Object.entries(names).map(([name, value]) =>
                [name, Math.max(0, value - (before[name] ?? 0)) / seconds]));
        }
        this.#last = counters;
        this.#at = now;
        this.#samples = this.#samples.filter(({ at }) => now - at < LATELY_MS);
        this.#samples.push({ at: now, counters });
    }

    /** Returns a counter's growth on all nodes in the last minute. @param {string} name */
    lately(name) {
        return Object.entries(this.#last).reduce((sum, [node, names]) => {
            const past = this.#samples.map(({ counters }) => (counters[node] ?? names)[name] ?? 0);
            return sum + (names[name] ?? 0) - Math.min(...past);
        }, 0);
    }

    /** @param {string} name @param {string} [node] without one: of all */
    of(name, node) {
        if (node !== undefined) return this.#rates[node]?.[name];
        return Object.values(this.#rates).reduce((sum, names) => sum + (names[name] ?? 0), 0);
    }

    /** The share of finished requests that were not answered with OK. */
    get failed() {
        const all = OUTCOMES.reduce((sum, name) => sum + (this.of(`requests_${name}`) ?? 0), 0);
        return all === 0 ? 0 : 1 - (this.of('requests_ok') ?? 0) / all;
    }
}

/** @type {Record<string, number[]>} */
const history = {};

/** Draws the curve of a tile, from its right end. @param {number[]} past */
function curve(past) {
    const top = Math.max(...past) * 1.05 || 1, low = Math.min(...past) * 0.9;
    const step = WIDTH / (Math.max(past.length, POINTS_MIN) - 1);
    const left = WIDTH - (past.length - 1) * step;
    const points = past.map((value, at) => {
        const y = HEIGHT - 2 - (value - low) / (top - low || 1) * (HEIGHT - 8);
        return `${(left + at * step).toFixed(2)} ${y.toFixed(1)}`;
    });
    const bottom = HEIGHT + 10, end = points[points.length - 1].split(' ')[1];
    return `M${left.toFixed(2)} ${bottom}L${points.join('L')}L${WIDTH + 1} ${end}`
        + `L${WIDTH + 1} ${bottom}Z`;
}

/** @param {{ name: string, value: number, isShare?: boolean, isWarning?: boolean,
 *            more?: string }[]} tiles */
export function showRates(tiles) {
    show(get('rates'), tiles.map(({ name, value, isShare, isWarning, more = '' }) => {
        const past = history[name] ??= [];
        past.push(value);
        if (past.length > POINTS) past.shift();
        return el(isWarning && value > 0 ? 'div.rate.warn' : 'div.rate', el('span', name),
            el('b', isShare ? percent(value) : count(value) + more),
            el('svg', {
                viewBox: `0 0 ${WIDTH} ${HEIGHT}`, preserveAspectRatio: 'none',
                'aria-hidden': 'true',
            }, el('path', { d: curve(past) })));
    }));
}
