// topics.js - topics as folders: the names right below a path. So a mesh of a million topics shows
// as quickly as one of ten.
import { note, to } from './address.js';
import { el, field, get, More, say, show } from './dom.js';
import { brief, count, expiry, some } from './format.js';
import { toSelector } from './search.js';

const LAST = '\u{10ffff}', DEPTHS = 3;
// Counting looks at each topic: so many folders are counted, and so many at once.
const COUNTED = 100, AT_ONCE = 8;

/**
 * @typedef {import('../client/weft.js').Client} Client
 * @typedef {import('../client/weft.js').Topic} Topic
 * @typedef {{ path: string, name: string, isFolder: boolean, value?: string, ttl?: number,
 *             isNew?: boolean }} Row
 */

/** Returns a path directly before all names that begin so. @param {string} text */
function before(text) {
    const last = [...text].pop() ?? '', code = last.codePointAt(0) ?? 0;
    // Slashes and stars are in no name.
    const previous = String.fromCodePoint(code === 0x30 ? 0x2e : code === 0x2b ? 0x29 : code - 1);
    return text.slice(0, -last.length) + previous + LAST;
}

/** @param {Topic} topic */
function textOf({ messages, value }) {
    return messages > 0 ? some(messages, 'message') : brief(value);
}

/** Reads the names right below `base`. @param {Client} weft
 *  @param {string} base '' or a path that ends in a slash @param {string} begin of the names
 *  @param {number} limit */
async function readLevel(weft, base, begin, limit) {
    const depth = base.split('/').length, after = begin ? base + before(begin) : base.slice(0, -1);
    const { total, topics } = await weft.fetch(`${base}**`, { after, limit: 2 * limit, depth });
    /** @type {Map<string, Row>} */
    const rows = new Map();
    for (const topic of topics) {
        const [name, ...more] = topic.path.slice(base.length).split('/'), path = base + name;
        if (!name.startsWith(begin)) return { rows: [...rows.values()], isMore: false };
        const row = rows.get(path) ?? { path, name, isFolder: false };
        if (more.length > 0) row.isFolder = true;
        else Object.assign(row, { value: textOf(topic), ttl: topic.ttl });
        rows.set(path, row);
    }
    return { rows: [...rows.values()].slice(0, limit),
        isMore: total > topics.length || rows.size > limit };
}

/** Finds topics anywhere. @param {Client} weft @param {string[]} selectors
 *  @param {number} limit */
async function readMatching(weft, selectors, limit) {
    const found = await Promise.all(selectors.map(selector => weft.fetch(selector, { limit })));
    /** @type {Row[]} */
    const rows = found.flatMap(({ topics }) => topics).slice(0, limit).map(topic =>
        ({ path: topic.path, name: topic.path, isFolder: false, value: textOf(topic),
            ttl: topic.ttl }));
    const total = found.reduce((sum, { total }) => sum + total, 0);
    return { rows, isMore: total > rows.length };
}

export class Topics {
    /** The values that were shown last, by path. @type {Map<string, string>} */
    #values = new Map();
    /** How many topics folders have, by path. @type {Map<string, number>} */
    #counts = new Map();
    /** @type {() => Client} */ #weft;
    #find = field('find-topics');
    #more = new More('more-topics', () => this.show());
    #asked = 0;

    /** @param {() => Client} weft */
    constructor(weft) {
        this.#weft = weft;
        this.#find.addEventListener('input', () => {
            note(to('topics', this.#find.value));
            this.#begin();
            this.show().catch(() => {}); // it is asked again soon
        });
    }

    /** @param {import('./app.js').Place} place */
    enter({ what }) {
        if (document.activeElement === this.#find || what === this.#find.value) return;
        this.#find.value = what;
        this.#begin();
    }

    #begin() {
        this.#more.reset();
        this.#values.clear();
    }

    /** @param {string} text @returns {Promise<{ rows: Row[], isMore: boolean }>} */
    async #read(text) {
        const weft = this.#weft(), { limit } = this.#more;
        if (/[*+]/.test(text)) return readMatching(weft, [text], limit);
        const end = text.lastIndexOf('/') + 1;
        const level = await readLevel(weft, text.slice(0, end), text.slice(end), limit);
        if (level.rows.length > 0 || text === '' || end > 0) return level;
        // No path begins so: perhaps it is a name further below.
        return readMatching(weft, Array.from({ length: DEPTHS }, (_, depth) =>
            `${'+/'.repeat(depth + 1)}${text}/**`), limit);
    }

    async show() {
        const turn = ++this.#asked;
        const text = toSelector(this.#find.value.trim()).replace(/^\/+/, '');
        try {
            const { rows, isMore } = await this.#read(text);
            if (turn !== this.#asked) return;
            for (const row of rows) {
                const { path, value = '' } = row;
                row.isNew = this.#values.has(path) && this.#values.get(path) !== value;
                this.#values.set(path, value);
            }
            this.#show(text, rows, isMore);
            const folders = rows.filter(({ isFolder }) => isFolder).slice(0, COUNTED);
            while (turn === this.#asked && folders.length > 0) {
                await Promise.all(folders.splice(0, AT_ONCE).map(row => this.#count(row)));
                this.#show(text, rows, isMore);
            }
        } catch (error) {
            if (turn !== this.#asked) return;
            say(get('topics-note'), '');
            show(get('topic-rows'));
            throw error;
        }
    }

    /** @param {Row} row */
    async #count({ path }) {
        const { total } = await this.#weft().fetch(`${path}/**`, { limit: 1, values: false });
        this.#counts.set(path, total);
    }

    /** @param {Row} row */
    #row({ path, name, isFolder, value, ttl, isNew }) {
        const total = this.#counts.get(path) ?? -1;
        const below = total < 0 ? '' : total === 0 ? 'messages' : some(total, 'topic');
        return el('tr', { 'data-key': path },
            el('td', el('a', { href: isFolder ? to('topics', `${path}/`) : to('topic', path) },
                isFolder ? `${name}/` : name)),
            el('td.value', value !== undefined && el(isNew ? 'a.fresh' : 'a',
                { href: to('topic', path), tabindex: isFolder ? 0 : -1 }, value || '""')),
            el('td.n.soft', isFolder ? below : expiry(ttl)));
    }

    /** @param {string} text @param {Row[]} rows @param {boolean} isMore */
    #show(text, rows, isMore) {
        const folders = text.split('/').slice(0, -1);
        show(get('topic-rows'), rows.map(row => this.#row(row)));
        this.#more.update(rows.length, rows.length, isMore);
        show(get('topics-path'), el('a', { href: to('topics') }, 'All'), ...folders.flatMap(
            (name, at) => [' / ', el('a',
                { href: to('topics', `${folders.slice(0, at + 1).join('/')}/`) }, name)]));
        say(get('topics-note'), `${count(rows.length)}${isMore ? ' or more' : ''}`);
    }
}
