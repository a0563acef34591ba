// control.js - commands that look at the mesh and its sessions, and change them.
// Needs permissions, as for weftctl.
import { checkId, readGroups, writeGroups } from './codec.js';
import { bindContext } from './context.js';
import { milliseconds } from './durations.js';
import { mistake, WeftError } from './errors.js';
import { readGrantRecords, writeGrantRecords } from './grants.js';
import { checkSelector } from './hints.js';
import { Listeners } from './listeners.js';
import { CALL_OPTIONS, checkOptions, readCount } from './options.js';
import { entriesOf, keysOf, readPrevious, readProperties, writeProperties } from './properties.js';
import { repeat } from './repeat.js';
import { follow, query, readStats, readTerms, sample } from './tracing.js';
import { VERBS } from './wire.js';

const SESSION_STATES = ['', 'active', 'disconnected', 'closed'];
const MEMBER_STATES = ['', 'alive', 'suspect', 'dead', 'left'];
const LOG_LEVELS = ['error', 'warn', 'info'];
const HANDLER_KINDS = ['', 'request', 'authentication', 'missing-topic', 'direct'];
const HANDLER_SUBJECTS = ['registration', 'queue', 'avoided'];
const CHANGE_OPTIONS = ['dryRun', 'expectMax', 'untilComplete', ...CALL_OPTIONS];
/** @type {Record<string, string[]>} */
const VERB_OPTIONS = { CLOSE: ['text', 'reason'], DISCONNECT: ['text', 'reason', 'fireWill'] };
const OFF = /^(off|false|no|0)$/i; // truthy, as strings from a form or a command line
const GRANTS_OPTIONS = ['principal', 'after', 'limit', ...CALL_OPTIONS];

/**
 * @typedef {import('./codec.js').Fields} Fields
 * @typedef {import('./weft.js').Target} Target
 * @typedef {import('./weft.js').ChangeOptions} ChangeOptions
 * @typedef {import('./weft.js').CallOptions} CallOptions
 * @typedef {import('./weft.js').KeysOptions} KeysOptions
 * @typedef {import('./weft.js').TraceOptions} TraceOptions
 */

/** @param {Fields} row @returns {any} */
function sessionRow(row) {
    return {
        id: row.id, state: SESSION_STATES[row.state] ?? String(row.state), node: row.node ?? '',
        properties: readProperties(row.properties), isConflated: !!row.is_conflated,
        queueMessages: row.queue_messages ?? 0, queueBytes: row.queue_bytes ?? 0,
        conflated: row.conflated_total ?? 0, lagMs: row.lag_ms ?? 0, copies: row.copies ?? 0,
        peakCalls: row.peak_calls ?? 0, peakBytes: row.peak_bytes ?? 0,
        inboxMessages: row.inbox_messages ?? 0, inboxBytes: row.inbox_bytes ?? 0,
        expiry: (row.expiry_s ?? 0) * 1000, ...readStats(row),
    };
}

/** What a node adds if it was asked for a session's subscriptions. @param {Fields} row */
function details({ selectors, selectors_total: total = 0, rooms }) {
    return {
        subscriptions: readGroups(selectors, 'subscription').map(({ selector }) => selector),
        subscriptionsTotal: total, rooms: readGroups(rooms, 'room_row').map(({ room }) => room),
    };
}

/** @param {Fields} row @returns {any} */
function memberRow(row) {
    return {
        name: row.name, zone: row.zone ?? '', version: row.version ?? '',
        address: row.address ?? '', state: MEMBER_STATES[row.state] ?? String(row.state),
        sessions: row.sessions ?? 0, lagUs: row.lag_us ?? 0, rttUs: row.rtt_us ?? 0,
        isSelf: !!row.is_self, isLinkFailed: !!row.is_link_failed,
    };
}

/** @param {Fields} row @returns {any} */
function handlerRow(row) {
    return {
        kind: HANDLER_KINDS[row.kind] ?? String(row.kind), path: row.path, node: row.node ?? '',
        session: row.session, inFlight: row.in_flight ?? 0, requests: row.requests ?? 0,
        errors: row.errors ?? 0, meanUs: row.mean_us ?? 0, p99Us: row.p99_us ?? 0,
        lastError: row.last_error ?? '', isSilent: !!row.is_silent,
        share: row.has_share ? (row.share ?? 0) / 10000 : undefined, version: row.version ?? '',
        principal: row.principal ?? '', address: row.address ?? '',
    };
}

/** Sums up the workers and queues of all nodes by path. @param {Fields[]} rows */
function sumLoad(rows) {
    /** @type {Map<string, import('./weft.js').HandlerLoad>} */
    const paths = new Map(), avoided = new Set();
    for (const row of rows) {
        const kind = HANDLER_KINDS[row.kind], key = `${kind} ${row.path}`;
        const load = paths.get(key) ?? { kind, path: row.path, workers: 0, failing: 0, silent: 0,
            busy: 0, concurrency: 0, waiting: 0, queued: 0, refused: 0 };
        paths.set(key, load);
        load.waiting += row.waiting ?? 0;
        load.queued += row.queued ?? 0;
        load.refused += row.refused ?? 0;
        const subject = HANDLER_SUBJECTS[row.subject ?? 0];
        if (subject === 'avoided' && !avoided.has(`${row.session} ${key}`)) {
            avoided.add(`${row.session} ${key}`);
            load.failing++;
        } else if (row.is_silent) {
            load.workers++;
            load.silent++;
        } else if (subject === 'registration' && SESSION_STATES[row.state] === 'active') {
            load.workers++;
            load.busy += (row.in_flight ?? 0) + (row.reserved ?? 0);
            load.concurrency += row.concurrency || Infinity;
        }
    }
    return [...paths.values()];
}

/** Versions of the shared configuration, as people see them. @param {Uint8Array} [bytes] */
function readVersions(bytes = new Uint8Array()) {
    const data = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength), versions = [];
    for (let at = 0; at + 8 <= bytes.length; at += 8) {
        const hash = data.getUint32(at, true).toString(16).padStart(8, '0');
        versions.push(`${data.getUint32(at + 4, true)}-${hash}`);
    }
    return versions;
}

/** @param {Fields} row */
function conditionRow(row) {
    return {
        name: row.name, summary: row.summary ?? '', detail: row.detail ?? '',
        remedy: row.remedy ?? '', isCritical: !!row.is_critical, isPending: !!row.is_pending,
    };
}

/** @param {Fields} row @returns {any} */
function statusRow(row) {
    return {
        node: row.node, isReady: !!row.is_ready, members: row.members ?? 0,
        sessions: row.sessions ?? 0, sessionsHere: row.sessions_here ?? 0,
        handlers: row.handlers ?? 0, topics: row.topics ?? 0, topicsFull: row.topics_full ?? 0,
        behind: row.behind ?? 0, configVersions: readVersions(row.shared_versions),
        isConfigRefused: !!row.shared_is_refused,
        conditions: readGroups(row.conditions, 'condition_row').map(conditionRow),
    };
}

/** @param {Fields} row @returns {any} */
function logRow(row) {
    return {
        node: row.node, number: row.number, time: Number(row.at_ms ?? 0),
        level: LOG_LEVELS[row.level ?? 0] ?? String(row.level), event: row.event,
        fields: JSON.parse(row.fields || '{}'),
    };
}

/** What a command by filter did, in the whole mesh and on each node. @param {Fields} fields
 *  @param {Fields[]} answers @returns {any} */
function summary(fields, answers) {
    return {
        matched: fields.matched ?? 0, applied: fields.applied ?? 0, failed: fields.failed ?? 0,
        total: fields.total ?? 0, isComplete: !!fields.is_complete,
        ...fields.presumed_crashed && { presumedCrashed: fields.presumed_crashed.split(',') },
        ...fields.silent_nodes && { silentNodes: fields.silent_nodes.split(',') },
        nodes: answers.map(({ node, code, text = '', matched = 0, applied = 0 }) =>
            ({ node, isOk: code === 0, text, matched, applied })),
    };
}

/** @param {string[]} names */
function roles(names) {
    return writeGroups([names ?? []].flat().map(name => ({ name })), 'role');
}

/** Returns the filter that selects a target. @param {Target} target */
function filterOf(target) {
    if (typeof target === 'string') return `$SessionId is '${checkId(target)}'`;
    const filter = target?.filter ?? target?.matching;
    if (typeof filter !== 'string')
        throw mistake("specify a session id, or { filter: \"tier is 'trial'\" }");
    checkOptions('the target', target, ['filter', 'matching']);
    return filter;
}

export class Control {
    /** @type {import('./client.js').Wire} */ #wire;

    /** @param {import('./client.js').Wire} wire */
    constructor(wire) {
        this.#wire = wire;
        this.listeners = new Listeners(wire, this);
    }

    /** @param {keyof typeof VERBS} verb @param {Fields} [fields] @param {CallOptions} [options]
     *  @param {Uint8Array} [body] */
    #command(verb, fields, options, body) {
        return this.#wire.call('COMMAND', { verb: VERBS[verb], ...fields }, body, options);
    }

    /** Asks every node. Returns what each one said, and all their rows.
     *  @param {keyof typeof VERBS} verb @param {import('./codec.js').Table} table
     *  @param {Fields} [fields] @param {CallOptions} [options] */
    async #askAll(verb, table, fields, options) {
        const answer = await this.#command(verb, fields, options);
        const answers = readGroups(answer.body, 'node_answer');
        const rows = answers.flatMap(({ node, rows }) =>
            readGroups(rows, table).map(row => /** @type {Fields} */ ({ node, ...row })));
        const next = answer.fields.session;
        return { ...summary(answer.fields, answers), rows, ...next && { next } };
    }

    /** Changes one session by its id, or all that match a filter.
     *  @param {keyof typeof VERBS} verb @param {Target} target @param {ChangeOptions} options
     *  @param {Fields} fields @param {Uint8Array} [body] */
    async #change(verb, target, options, fields, body) {
        checkOptions('a change of sessions', options,
            [...VERB_OPTIONS[verb] ?? [], ...CHANGE_OPTIONS]);
        const expectMax = readCount(options.expectMax, 'expectMax');
        if (options.untilComplete && typeof target === 'string')
            throw mistake('untilComplete requires a filter');
        if (options.untilComplete && (verb === 'DISCONNECT' || expectMax !== undefined))
            throw mistake('a disconnect, or a command with expectMax, must not be repeated; omit '
                + 'untilComplete');
        // On the wire 0 means "no matter how many". Nothing may change, so it is enough to count.
        const isNone = expectMax === 0, dryRun = options.dryRun || isNone;
        if (typeof target === 'string' && !dryRun) { // nodes count only by filter
            const answer = await this.#command(verb, { session: target, ...fields }, options, body);
            return { ...summary({ matched: 1, applied: 1, total: 1, is_complete: true }, []),
                ...verb === 'SET_PROPERTIES' && { previous: readPrevious(answer.body) } };
        }
        fields = { filter: filterOf(target), dry_run: dryRun, expect_max: expectMax, ...fields };
        const answer = await (options.untilComplete
            ? repeat(this.#wire, { verb: VERBS[verb], ...fields }, body, options)
            : this.#command(verb, fields, options, body));
        const done = summary(answer.fields, readGroups(answer.body, 'node_answer'));
        if (isNone && done.matched > 0)
            throw new WeftError('LIMIT_REACHED',
                `${done.matched} sessions match; none was expected`);
        return done;
    }

    /** @param {string} [filter] @param {import('./weft.js').ListOptions} [options] */
    async sessions(filter = 'all', options = {}) {
        const { limit = 100, sort = '', after } = options, isPaged = after !== undefined;
        if (isPaged && sort) throw mistake('pages are ordered by id: specify either after or sort');
        const answer = await this.#askAll('LIST_SESSIONS', 'session_row', {
            filter, limit, keys: keysOf(options), sort, is_paged: isPaged,
            after: after ? checkId(after) : undefined,
        }, options);
        return { ...answer, rows: answer.rows.map(sessionRow) };
    }

    /** @param {string} id @param {import('./weft.js').SessionOptions} [options] */
    async session(id, options = {}) {
        const { subscriptions = 0 } = options;
        const { body } = await this.#command('GET_PROPERTIES', {
            session: id, keys: keysOf(options), limit: subscriptions,
            with_details: subscriptions > 0,
        }, options);
        const [row] = readGroups(body, 'session_row');
        return subscriptions > 0 ? { ...sessionRow(row), ...details(row), ...readTerms(row) }
            : sessionRow(row);
    }

    /** @param {keyof typeof VERBS} verb @returns {import('./tracing.js').Send} */
    #sender(verb) {
        return (fields, options) => this.#askAll(verb, 'trace_row', fields, options);
    }

    /** @param {(batch: any) => unknown} then @param {TraceOptions} [options] */
    trace(then, options = {}) {
        return follow(this.#sender('TRACE'), bindContext(then), options);
    }

    /** @param {TraceOptions} [options] */
    async recentEvents(options = {}) {
        const result = await query(this.#sender('RECENT'), options);
        result.rows.sort((a, b) => b.time - a.time);
        return result;
    }

    /** @param {string} path @param {TraceOptions} [options] */
    subscribers(path, options = {}) {
        return query(this.#sender('SUBSCRIBERS'), { ...options, topic: path });
    }

    /** @param {Parameters<typeof sample>[1]} [options] */
    top(options = {}) {
        return sample(this.#sender('TOP'), options);
    }

    /** @param {Target} target @param {import('./weft.js').CloseOptions} [options] */
    close(target, options = {}) {
        return this.#change('CLOSE', target, options, { text: options.text ?? options.reason });
    }

    /** @param {Target} target @param {import('./weft.js').DisconnectOptions} [options] */
    disconnect(target, options = {}) {
        return this.#change('DISCONNECT', target, options,
            { text: options.text ?? options.reason, fire_will: options.fireWill });
    }

    /** @param {Target} target @param {Record<string, string | null>} properties
     *  @param {ChangeOptions} [options] */
    async setProperties(target, properties, options = {}) {
        for (const [key, value] of entriesOf(properties))
            if (String(value) === '[object Object]')
                throw mistake(`the property "${key}" is an object, and must be a string`);
        return this.#change('SET_PROPERTIES', target, options, {}, writeProperties(properties));
    }

    /** @param {Target} target @param {{ add?: string[], remove?: string[] }} change
     *  @param {ChangeOptions} [options] */
    async changeRoles(target, change, options = {}) {
        checkOptions('the change of roles', change, ['add', 'remove']);
        const { add = [], remove = [] } = change;
        return this.#change('CHANGE_ROLES', target, options,
            { add_roles: roles(add), remove_roles: roles(remove) });
    }

    /** @param {Target} target @param {boolean} isConflated @param {ChangeOptions} [options] */
    setConflated(target, isConflated, options = {}) {
        const isOn = isConflated && !OFF.test(String(isConflated));
        return this.#change('SET_CONFLATED', target, options, { is_conflated: isOn });
    }

    /** @param {Target} target @param {string} selector @param {ChangeOptions} [options] */
    subscribe(target, selector, options = {}) {
        return this.#change('SUBSCRIBE', target, options, { selector: checkSelector(selector) });
    }

    /** @param {Target} target @param {string} selector @param {ChangeOptions} [options] */
    unsubscribe(target, selector, options = {}) {
        return this.#change('UNSUBSCRIBE', target, options, { selector });
    }

    /** @param {readonly import('./weft.js').GrantUpdate[]} records
     *  @param {CallOptions} [options] */
    async setGrants(records, options) {
        checkOptions('setGrants()', options, CALL_OPTIONS);
        const { fields, body } = await this.#command('SET_GRANTS', {}, options,
            writeGrantRecords(records));
        const stale = readGrantRecords(body).map(({ principal, revision }) =>
            ({ principal, revision }));
        return { applied: fields.applied ?? 0, stale };
    }

    /** @param {import('./weft.js').GrantsOptions} [options] */
    async grants(options = {}) {
        checkOptions('grants()', options, GRANTS_OPTIONS);
        const { principal, after } = options;
        if (principal !== undefined && !principal)
            throw mistake('principal must be a non-empty string; omit it to list all records');
        const { fields, body } = await this.#command('GRANTS',
            { limit: readCount(options.limit, 'limit') }, options,
            writeGroups([{ principal, after }], 'grant_query'));
        const records = readGrantRecords(body);
        return { records, total: fields.total ?? 0, more: !fields.is_complete };
    }

    /** @param {CallOptions & { alsoGone?: boolean }} [options] */
    async members(options = {}) {
        const { body } = await this.#command('MEMBERS',
            { includes_gone: options.alsoGone ?? true }, options);
        return readGroups(body, 'member_row').map(memberRow);
    }

    /** @param {CallOptions} [options] */
    async handlers(options) {
        return (await this.#askAll('HANDLER_STATS', 'handler_row', {}, options)).rows
            .map(handlerRow);
    }

    /** @param {CallOptions} [options] */
    async handlerLoad(options) {
        const { rows } =
            await this.#askAll('HANDLER_STATS', 'handler_row', { with_details: true }, options);
        return sumLoad(rows);
    }

    /** @param {CallOptions} [options] */
    async status(options) {
        return (await this.#askAll('STATUS', 'status_row', {}, options)).rows.map(statusRow);
    }

    /** @param {string} [node] @param {CallOptions} [options] */
    async counters(node, options) {
        const { rows } = await this.#askAll('COUNTERS', 'counter_row', { node }, options);
        /** @type {Record<string, Record<string, number>>} */
        const byNode = {};
        for (const row of rows) (byNode[row.node] ??= {})[row.name] = Number(row.value ?? 0);
        return byNode;
    }

    /** @param {import('./weft.js').LogOptions} [options] */
    async log({ node, age = 0, limit = 0, ...options } = {}) {
        const { rows } = await this.#askAll('LOG_LINES', 'log_line_row',
            { node, age_ms: milliseconds(age, 'age'), limit }, options);
        /** @type {import('./weft.js').LogRow[]} */
        const lines = rows.map(logRow);
        return lines.sort((a, b) => a.time - b.time);
    }

    /** @param {string} [selector] @param {import('./weft.js').RoomsOptions} [options] */
    async rooms(selector = '', { limit = 100, ...options } = {}) {
        const { fields, body } = await this.#command('ROOMS',
            { selector: checkSelector(selector), limit }, options);
        const rooms = readGroups(body, 'room_row').map(({ room, users = 0 }) =>
            ({ path: room, users }));
        return { total: fields.total ?? 0, rooms };
    }

    /** @param {string} filter @param {(event: any) => unknown} then
     *  @param {KeysOptions} [options] */
    onSessions(filter, then, options = {}) {
        return this.listeners.toSessions(filter, bindContext(then), keysOf(options), options);
    }

    /** @param {(event: any) => unknown} then @param {CallOptions} [options] */
    onMembers(then, options = {}) {
        return this.listeners.toMembers(bindContext(then), options);
    }
}
