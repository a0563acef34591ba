// topics.js - reading, setting and removing topics.
import { copyOf, join, readGroups } from './codec.js';
import { explainFetch, explainHistory } from './debug.js';
import { milliseconds } from './durations.js';
import { mistake, WeftError } from './errors.js';
import { CALL_OPTIONS, checkOptions, readCount, unknownOptions, warnOptions } from './options.js';
import { updateOf } from './updates.js';
import { convert, fromWire, toBody, typeName } from './values.js';
import { versionFields, versionOf } from './versions.js';

const POLICIES = ['conflate', 'always', 'off', 'unsubscribe'];
const MODES = { set: 0, create: 1, update: 2 }, APPEND = 3, PUBLISH = 4;
const NO_CONSTRAINT = 0, IF_ABSENT = 1, IF_VALUE = 2, IF_VERSION = 3;
const PAGE = 10000; // topics in one answer; a node sends fewer if they are large
const TYPES_MAX = 10000;
const TTL_MS_MAX = 2 ** 32 * 1000;
const SET_OPTIONS = ['policy', 'mode', 'ifAbsent', 'ifVersion', 'ifValue', 'removeWithSession',
    'ttl', ...CALL_OPTIONS];
const APPEND_OPTIONS = ['ifVersion', 'ttl', ...CALL_OPTIONS];
const PUBLISH_OPTIONS = ['author', ...CALL_OPTIONS], AMEND_OPTIONS = ['notify', ...CALL_OPTIONS];
const RULE_OPTIONS = ['last', 'age', 'authors', 'selector']; // keep() takes a result of rules()

/**
 * @typedef {import('./weft.js').AmendOptions} AmendOptions
 * @typedef {import('./weft.js').CallOptions} CallOptions
 * @typedef {import('./weft.js').FetchOptions} FetchOptions
 * @typedef {import('./weft.js').SetOptions} SetOptions
 * @typedef {import('./weft.js').Type} Type
 * @typedef {import('./weft.js').Version} Version
 */

/** Returns the half of a character at the end of a text whose other half follows.
 *  @param {string} text */
function halfAtEnd(text) {
    return /[\uD800-\uDBFF]$/.test(text) ? text.slice(-1) : '';
}

/** Returns `ttl` for the wire, where 0 means none. @param {import('./weft.js').Duration} [ttl] */
function ttlMs(ttl) {
    const ms = ttl === Infinity ? 0 : Math.ceil(milliseconds(ttl ?? 0, 'ttl'));
    if (ms > TTL_MS_MAX) throw mistake(`ttl is ${ttl}, and can be at most 2^32 seconds`);
    return ms;
}

export class Topics {
    /** Of topics that numbers were converted for. @type {Map<string, Type>} */ #types = new Map();
    /** Halves of characters that wait for the next piece, by path. @type {Map<string, string>} */
    #halves = new Map();
    /** @type {import('./client.js').Wire} */ #wire;

    /** @param {import('./client.js').Wire} wire */
    constructor(wire) {
        this.#wire = wire;
    }

    /** Sets a topic. A number gets the type that the topic has.
     *  @param {string} path @param {any} value @param {SetOptions} [options] */
    async set(path, value, options = {}) {
        checkOptions('set()', options, SET_OPTIONS);
        const { policy = 'conflate', mode = 'set' } = options;
        if (!POLICIES.includes(policy)) throw mistake(`unknown policy "${policy}"`);
        if (!(mode in MODES)) throw mistake(`unknown mode "${mode}"`);
        const isNumber = typeof value === 'number' || typeof value === 'bigint';
        const type = isNumber ? this.#types.get(path) : undefined;
        try {
            return await this.#set(path, value, options, type);
        } catch (error) {
            if (/** @type {WeftError} */ (error).code !== 'TOPIC_EXISTS_MISMATCH') throw error;
            const sent = type ?? typeName(toBody(value).type);
            const found = await this.#typeOf(path, options);
            if (found === undefined || found === sent) throw error; // another policy
            if (!isNumber)
                throw new WeftError('TOPIC_EXISTS_MISMATCH',
                    `"${path}" has values of the type ${found}, and this one is ${sent}`);
            if (this.#types.size >= TYPES_MAX) this.#types.clear();
            this.#types.set(path, found);
            return this.#set(path, value, options, found);
        }
    }

    /** Returns undefined if there is no such topic, or none that this session may read.
     *  @param {string} path @param {CallOptions} options */
    async #typeOf(path, { timeout, signal }) {
        try {
            const page = await this.fetch(path, { timeout, signal, limit: 1, values: false });
            return page.topics[0]?.type;
        } catch (error) {
            if (/** @type {WeftError} */ (error).code === 'ACCESS_DENIED') return undefined;
            throw error;
        }
    }

    /** @param {string} path @param {any} value @param {SetOptions} options @param {Type} [type] */
    async #set(path, value, options, type) {
        const { policy = 'conflate', mode = 'set', ifAbsent, ifValue } = options;
        const ifVersion = versionFields(options.ifVersion, 'ifVersion');
        if (Number(!!ifAbsent) + Number(!!ifVersion) + Number(ifValue !== undefined) > 1)
            throw mistake('set() takes one of ifAbsent, ifValue and ifVersion, not several');
        const read = (/** @type {any} */ given) =>
            toBody(type ? convert(given, type, path) : given);
        const wire = read(value);
        const expected = ifValue === undefined ? null : copyOf(read(ifValue).body);
        const { fields } = await this.#wire.call('SET', {
            path, type: wire.type, policy: POLICIES.indexOf(policy), mode: MODES[mode],
            constraint: ifAbsent ? IF_ABSENT : ifVersion ? IF_VERSION : expected ? IF_VALUE
            : NO_CONSTRAINT,
            expected_bytes: expected?.length, remove_with_session: options.removeWithSession,
            ttl_ms: ttlMs(options.ttl), ...ifVersion,
        }, expected ? join([expected, copyOf(wire.body)]) : wire.body, options);
        return versionOf(fields);
    }

    /** Adds to the end of a value.
     *  @param {string} path @param {string | Uint8Array} piece
     *  @param {import('./weft.js').AppendOptions} [options] */
    async append(path, piece, options = {}) {
        checkOptions('append()', options, APPEND_OPTIONS);
        const ifVersion = versionFields(options.ifVersion, 'ifVersion');
        const ttl = ttlMs(options.ttl);
        let given = piece;
        if (typeof piece === 'string') {
            const text = (this.#halves.get(path) ?? '') + piece, half = halfAtEnd(text);
            this.#halves.delete(path);
            if (half) this.#halves.set(path, half);
            given = half ? text.slice(0, -1) : text;
        }
        const { type, body } = toBody(given);
        if (!['string', 'binary'].includes(typeName(type)))
            throw mistake('only a string or bytes can be appended');
        const { fields } = await this.#wire.call('SET', {
            path, type, mode: APPEND, constraint: ifVersion ? IF_VERSION : NO_CONSTRAINT,
            ...ifVersion, ttl_ms: ttl,
        }, body, options);
        return versionOf(fields);
    }

    /** @param {string} path @param {any} value
     *  @param {import('./weft.js').PublishOptions} [options] */
    async publish(path, value, options) {
        // It overwrites nothing, so options of other systems, such as `qos`, are only reported.
        for (const name of unknownOptions(options, PUBLISH_OPTIONS))
            if (/^if[A-Z_]/.test(name)) throw mistake(`publish() takes no condition: "${name}"`);
        warnOptions('publish()', options, PUBLISH_OPTIONS);
        const { type, body } = toBody(value), author = options?.author;
        if (author !== undefined && (typeof author !== 'string' || !author))
            throw mistake('author must be a string that is not empty');
        const { fields } = await this.#wire.call('SET', { path, type, mode: PUBLISH, author }, body,
            options);
        return versionOf(fields);
    }

    /** @param {string} path @param {Version | string} version @param {AmendOptions} [options] */
    async erase(path, version, options) {
        checkOptions('erase()', options, AMEND_OPTIONS);
        return this.#amend({ path, is_erased: true }, version, '', options);
    }

    /** @param {string} path @param {Version | string} version @param {any} value
     *  @param {AmendOptions} [options] */
    async replace(path, version, value, options) {
        checkOptions('replace()', options, AMEND_OPTIONS);
        if (value === undefined) throw mistake('replace() takes a path, a version and a value');
        return this.#amend({ path }, version, value, options);
    }

    /** Publishes an amendment. @param {import('./codec.js').Fields} fields
     *  @param {Version | string} version of its target @param {any} value
     *  @param {AmendOptions} [options] */
    async #amend(fields, version, value, options) {
        const target = versionFields(version ?? '', 'version'), { type, body } = toBody(value);
        const answer = await this.#wire.call('SET',
            { ...fields, ...target, type, mode: PUBLISH, amends: true, notify: options?.notify },
            body, options);
        return versionOf(answer.fields);
    }

    /** @param {string} selector @param {import('./weft.js').Keeping} rule
     *  @param {CallOptions} [options] */
    async keep(selector, rule = {}, options) {
        checkOptions('the rule of keep()', rule, RULE_OPTIONS);
        checkOptions('keep()', options, CALL_OPTIONS);
        const { age, authors } = rule, last = readCount(rule.last, 'last');
        if (last === undefined && age === undefined)
            throw mistake('specify `last` (how many messages to keep) or `age` (for how long)');
        const ms = age === undefined ? 0 : Math.ceil(milliseconds(age, 'age'));
        if (ms === 0 && age !== undefined) throw mistake('age is 0; `last: 0` keeps no message');
        await this.#wire.call('KEEP', { selector, last, age_ms: ms, authors }, undefined, options);
    }

    /** @param {string} selector @param {CallOptions} [options] */
    async unkeep(selector, options) {
        checkOptions('unkeep()', options, CALL_OPTIONS);
        await this.#wire.call('KEEP', { selector, is_removed: true }, undefined, options);
    }

    /** @param {CallOptions} [options] */
    async rules(options) {
        const { rows } = await this.#read({ selector: '**', rules: true }, Infinity, options);
        return rows.map(({ path, last = 0, age_ms: age, authors = false }) =>
            ({ selector: path, last, age, authors }));
    }

    /** Reads messages that were kept, the oldest first.
     *  @param {string} path @param {import('./weft.js').HistoryOptions} [options]
     *  @returns {Promise<import('./weft.js').Update[]>} */
    async history(path, options = {}) {
        warnOptions('history()', options, ['before', 'limit', ...CALL_OPTIONS]);
        const { limit = 100 } = options;
        let { before } = options, isWhole = false;
        /** @type {import('./weft.js').Update[]} */
        let updates = [];
        while (!isWhole && updates.length < limit) {
            const { fields, body } = await this.#wire.call('FETCH', {
                selector: path, history: true, limit: Math.min(limit - updates.length, PAGE),
                ...versionFields(before || undefined, 'before'),
            }, undefined, options);
            const page = readGroups(body, 'topic_row').map(row =>
                updateOf({ ...row, is_snapshot: true }, row.value));
            updates = [...page, ...updates];
            before = updates[0]?.version;
            isWhole = page.length === 0 || page.length >= (fields.total ?? 0);
        }
        if (this.#wire.isDebug && updates.length === 0 && !options.before)
            explainHistory(this.#wire, this, path).catch(() => {});
        return updates;
    }

    /** @param {string} selector @param {FetchOptions} [options] */
    async fetch(selector, options = {}) {
        warnOptions('fetch()', options, ['limit', 'after', 'values', 'depth', ...CALL_OPTIONS]);
        const { limit = 100, after = '', values = true, depth = 0 } = options;
        const { total, rows } = await this.#read(
            { selector, after, without_values: !values, depth }, limit, options);
        const topics = rows.map(row => ({
            path: row.path, type: typeName(row.type),
            value: values && !row.number ? fromWire(row.type, row.value) : undefined,
            bytes: row.value_bytes ?? 0, version: versionOf(row), messages: row.number ?? 0,
            ...row.ttl_ms && { ttl: row.ttl_ms },
        }));
        if (this.#wire.isDebug && total === 0) explainFetch(this.#wire, selector).catch(() => {});
        return { total, topics };
    }

    /** Reads page after page. @param {import('./codec.js').Fields} fields @param {number} limit
     *  @param {CallOptions} [options] */
    async #read(fields, limit, options) {
        const rows = [];
        let { after } = fields, page, total;
        do {
            const answer = await this.#wire.call('FETCH',
                { ...fields, after, limit: Math.min(limit - rows.length, PAGE) }, undefined,
                options);
            page = readGroups(answer.body, 'topic_row');
            total ??= answer.fields.total ?? 0;
            for (const row of page) rows.push(row);
            after = rows.at(-1)?.path;
        } while (page.length > 0 && rows.length < Math.min(limit, total));
        return { total, rows };
    }

    /** @param {string} selector @param {CallOptions} [options] */
    async remove(selector, options) {
        checkOptions('remove()', options, CALL_OPTIONS);
        return (await this.#wire.call('REMOVE', { selector }, undefined, options)).fields.count
            ?? 0;
    }
}
