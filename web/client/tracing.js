// tracing.js - the commands that show what happens to other clients: docs/operations/tracing.md.
import { readGroups } from './codec.js';
import { milliseconds } from './durations.js';
import { mistake } from './errors.js';
import { checkSelector } from './hints.js';
import { fromWire } from './values.js';

const POLL_MS = 200, SAMPLE_POLL_MS = 1000;
const POLL_TIMEOUT_MS = 2500; // a node ends a trace 5 s after its last poll
const STOP = 1, INT64 = 4, TOP_MAX = 512;

/**
 * @typedef {import('./codec.js').Fields} Fields
 * @typedef {import('./weft.js').TraceRow} TraceRow
 * @typedef {import('./weft.js').TraceResult} TraceResult
 * @typedef {import('./weft.js').TraceOptions} TraceOptions
 * @typedef {(fields: Fields, options: import('./weft.js').CallOptions) => Promise<any>} Send
 */

let traces = 0;

/** @param {number} ms */
const pause = ms => new Promise(resolve => setTimeout(resolve, ms));

/** JSON stays text, as it may be truncated. @param {number} [type] @param {Uint8Array} bytes */
function readPayload(type, bytes = new Uint8Array()) {
    if (!type) return undefined;
    try {
        return type >= INT64 ? String(fromWire(type, bytes))
            : new TextDecoder('utf-8', { fatal: true }).decode(bytes);
    } catch {
        return bytes;
    }
}

/** @param {Fields} row @returns {TraceRow} */
function traceRow(row) {
    const { event, node, session, principal = '', name = '', address = '', path = '' } = row;
    const { reason = '', detail = '', group = '', delivery = 0 } = row;
    return {
        event, node, session, principal, name, address, path, reason, detail, group, delivery,
        time: Number(row.at_ms ?? 0), count: Number(row.count ?? 1), bytes: Number(row.bytes ?? 0),
        payload: readPayload(row.type, row.payload), traceparent: row.traceparent ?? '',
        request: row.request ? row.request.toString(16).padStart(16, '0') : '',
        ...readEnd(row),
    };
}

/** Returns the worker and the times, if the row ends a request. @param {Fields} row */
function readEnd(row) {
    if (!row.is_timed && !row.took_us) return {};
    const { worker_principal: principal = '', worker_name: name = '' } = row;
    const ms = (/** @type {string} */ part) => Number(row[`${part}_us`] ?? 0) / 1000;
    return {
        worker: row.worker && { session: row.worker, principal, name, node: row.worker_node ?? '' },
        took: ms('took'), ahead: row.ahead ?? 0, retries: row.retries ?? 0,
        ...(row.is_timed || row.worker) && { waited: ms('waited') },
        ...row.is_timed && { travelled: ms('travelled'), ran: ms('ran') },
    };
}

/** Returns the fields that select requests. @param {TraceOptions} options */
function selectRequests({ request, traceId, failed, slow, reason }) {
    if (request && !/^(?!0+$)[0-9a-f]{16}$/.test(request))
        throw mistake('request must be the 16 hexadecimal digits of an event\'s request');
    const trace = /^(?:[0-9a-f]{2}-)?([0-9a-f]{32})(?:-[0-9a-f]{16}-[0-9a-f]{2})?$/i
        .exec(traceId ?? '');
    if (traceId && !trace)
        throw mistake('traceId must be 32 hexadecimal digits, or a whole traceparent');
    return {
        request: request ? BigInt(`0x${request}`) : undefined, trace_id: trace?.[1], reason,
        only_failed: failed,
        took_us: slow ? Math.ceil(milliseconds(slow, 'slow') * 1000) : undefined,
    };
}

/** @param {Send} send @param {TraceOptions} options @param {Fields} [fields]
 *  @returns {Promise<TraceResult>} */
export async function query(send, options, fields) {
    const { filter, client, address, topic = '', limit, timeout, signal } = options;
    const answer = await send(
        { filter, name: client, address, selector: checkSelector(topic), limit,
            ...selectRequests(options), ...fields },
        { timeout, signal });
    return { ...answer, rows: answer.rows.map(traceRow) };
}

/** @param {Send} send @param {(batch: TraceResult) => unknown} then
 *  @param {TraceOptions} options */
export async function follow(send, then, { signal, ...selection }) {
    const options = { ...selection, timeout: POLL_TIMEOUT_MS };
    const fields = { trace: ++traces, with_details: true };
    while (!signal?.aborted) {
        const batch = await query(send, options, fields);
        batch.rows.sort((a, b) => a.time - b.time);
        if (!signal?.aborted) then(batch);
        await pause(POLL_MS);
    }
    await query(send, options, { ...fields, action: STOP }).catch(() => {}); // else it expires
}

/** @param {Send} send @param {TraceOptions & { duration?: import('./weft.js').Duration }} given */
export async function sample(send, { duration = 3000, limit = 10, ...selection }) {
    const options = { ...selection, timeout: POLL_TIMEOUT_MS }, trace = ++traces;
    const start = performance.now(), end = start + milliseconds(duration, 'duration');
    do {
        const poll = await query(send, options, { trace, limit: 1 });
        if (!poll.nodes.some(({ isOk }) => isOk)) return { ...poll, duration: 0 };
        await pause(Math.max(0, Math.min(SAMPLE_POLL_MS, end - performance.now())));
    } while (performance.now() < end);
    const took = performance.now() - start;
    const result = await query(send, options, { trace, limit: TOP_MAX, action: STOP });
    /** @type {Map<string, TraceRow>} */
    const sums = new Map();
    for (const row of result.rows) {
        const key = `${row.session} ${row.path}`, { count = 0, bytes = 0 } = sums.get(key) ?? {};
        sums.set(key, { ...row, count: count + row.count, bytes: bytes + row.bytes });
    }
    const sorted = [...sums.values()].sort((a, b) => b.count - a.count);
    const rows = ['topic', 'publisher'].flatMap(kind =>
        sorted.filter(({ event }) => event === kind).slice(0, limit));
    return { ...result, rows, duration: took };
}

/** Returns the statistics in a session's row, if its node reports them. @param {Fields} row */
export function readStats(row) {
    return {
        peakCalls: row.calls ?? 0, received: Number(row.received ?? 0), sent: Number(row.sent ?? 0),
        dropped: Number(row.dropped ?? 0), inFlight: row.in_flight ?? 0,
        lastActivity: Number(row.active_ms ?? 0), disconnectReason: row.disconnect_reason ?? '',
        oldestMs: Number(row.oldest_ms ?? 0),
        ...row.inbox_messages_max && { inboxMessagesMax: row.inbox_messages_max,
            inboxBytesMax: row.inbox_bytes_max, isDormant: !!row.is_dormant },
    };
}

/** @param {Fields} row */
export function readTerms(row) {
    return {
        subscriptionOptions: readGroups(row.selectors, 'subscription').map(
            ({ selector, emitted = false, delivery = 0, group = '' }) =>
                ({ selector, emitted, delivery, group })),
        keepalive: (row.keepalive_s ?? 0) * 1000, grantsTotal: row.grants_total ?? 0,
        grants: readGroups(row.grants, 'property').map(({ key, value }) => [key, value]),
        will: row.will_path && {
            path: row.will_path, delivery: row.will_delivery ?? 0, retain: !!row.will_retain,
            delay: (row.will_delay_s ?? 0) * 1000,
            payload: readPayload(row.will_type, row.will_value),
        },
    };
}
