// emitter.js - emit(): validates and sends emitted messages.
//
// Level 0 is not answered, so a round trip follows each burst, and emit() waits for that of the
// burst before. This paces the program by what the node has processed.
import { cancelled, checkSignal } from './calls.js';
import { EMPTY, encodeFields } from './codec.js';
import { milliseconds } from './durations.js';
import { mistake, WeftError } from './errors.js';
import { headerPairs, HEADERS_BYTES_MAX, writeHeaders } from './headers.js';
import { hint } from './hints.js';
import { CALL_OPTIONS, checkOptions } from './options.js';
import { trimmed } from './updates.js';
import { toBody } from './values.js';

export const EMIT_OPTIONS = ['headers', 'delivery', 'retain', 'ttl', 'withSender'];
const OPTIONS = [...EMIT_OPTIONS, ...CALL_OPTIONS];
const BINARY = 3;
const RETAINED_HEADERS_BYTES_MAX = 3 * 1024;
const TTL_MS_MIN = 1000, TTL_MS_MAX = 3653 * 86400000;
// A message counts for at least 512 bytes, so two bursts have at most 1,024. That is the default
// window, which is all that a subscriber in the same event loop can receive in one turn.
const BURST_BYTES = 256 * 1024, MESSAGE_BYTES = 512;
const QUEUED = Object.freeze({ dropped: 0 }), QUEUED_NOW = Promise.resolve(QUEUED);
const NOT_A_PATH = /^$|\*|\/\/|(^|\/)\+(\/|$)/;

/**
 * @typedef {import('./codec.js').Fields} Fields
 * @typedef {import('./weft.js').EmitOptions} EmitOptions
 */

/** Returns a level of delivery. @param {unknown} given */
export function readDelivery(given = 0) {
    if (given !== 0 && given !== 1 && given !== 2)
        throw mistake(`delivery is ${JSON.stringify(given)}, and can be 0, 1 or 2`);
    return given;
}

/** Returns the fields and body of an EMIT or a will. It checks what the node would, because level 0
 *  gets no answer. @param {string} given the path @param {any} value @param {EmitOptions} options
 *  @returns {{ fields: Fields, body: import('./codec.js').Body }} */
export function writeEmit(given, value, { headers, delivery, retain, ttl, withSender }) {
    const path = trimmed(given), clears = !!retain && value === undefined;
    if (NOT_A_PATH.test(path))
        throw new WeftError('INVALID_PATH', `"${path.slice(0, 100)}" is empty, or has a wildcard `
            + 'or an empty segment');
    const ms = ttl === Infinity ? 0 : Math.ceil(milliseconds(ttl ?? 0, 'ttl'));
    if (ms !== 0 && (ms < TTL_MS_MIN || ms > TTL_MS_MAX))
        throw mistake(`ttl is ${ttl}, and can be 1 s to 10 years`);
    const { type, body } = clears ? { type: BINARY, body: EMPTY } : toBody(value);
    const fields = {
        path, type, delivery: readDelivery(delivery), ttl_ms: ms, retain: !!retain, clears,
        with_sender: !!withSender,
        headers: headers && writeHeaders(headerPairs(headers),
            retain ? RETAINED_HEADERS_BYTES_MAX : HEADERS_BYTES_MAX),
    };
    return { fields, body };
}

/** Reports the failure of a message that nobody waits for. @param {WeftError} error */
export function reportRefusal({ code, message }) {
    hint(`an emitted message was not delivered: ${code}: ${message}`);
}

export class Emitter {
    // A durable session may still hold the keys of an earlier process.
    #key = Math.floor(Math.random() * 2 ** 52);
    #burstBytes = 0;
    /** The answers to the last two bursts. emit() returns the earlier one. */
    #last = QUEUED_NOW;
    #beforeLast = QUEUED_NOW;
    /** The last message without options, whose path is valid. Its successors often have the same.
     *  @type {{ path: string, fields: Fields, encoded?: Uint8Array } | undefined} */
    #previous;
    #wire;
    #session;

    /** @param {import('./client.js').Wire} wire @param {import('./session.js').Session} session */
    constructor(wire, session) {
        this.#wire = wire;
        this.#session = session;
    }

    /** @param {string} path @param {any} value @param {EmitOptions} [options]
     *  @returns {Promise<{ dropped: number }>} */
    emit(path, value, options) {
        if (options !== undefined) return this.#emitWith(path, value, options);
        try { // an async function would cost a tenth more
            const previous = this.#previous;
            if (!previous || previous.path !== path) {
                const { fields, body } = writeEmit(path, value, {});
                this.#previous = { path, fields, encoded: undefined };
                return this.#queue(fields, body);
            }
            const { type, body } = toBody(value), { fields } = previous;
            return this.#queue(type === fields.type
                ? previous.encoded ??= encodeFields(fields, 'emit') : { ...fields, type }, body);
        } catch (error) {
            return Promise.reject(error);
        }
    }

    /** @param {string} path @param {any} value @param {EmitOptions} options */
    async #emitWith(path, value, options) {
        checkOptions('emit()', options, OPTIONS);
        const { fields, body } = writeEmit(path, value, options), { signal } = options;
        checkSignal(signal);
        if (signal?.aborted) throw cancelled(signal, false);
        if (fields.delivery === 0 && !fields.retain) return await this.#queue(fields, body);
        const key = fields.delivery === 2 ? ++this.#key : 0;
        try {
            const answer = await this.#wire.call('EMIT', { ...fields, key }, body, options);
            return { dropped: answer.fields.dropped ?? 0 };
        } finally { // the release fails only if the session is over
            if (key) this.#wire.stand('ACK', { key }).catch(() => {});
        }
    }

    /** @param {Fields} fields @param {import('./codec.js').Body} body */
    #queue(fields, body) {
        const held = this.#session.say({ kind: 'EMIT', fields, body });
        held.isPortable = true;
        this.#burstBytes += Math.max(held.size, MESSAGE_BYTES);
        if (this.#burstBytes >= BURST_BYTES) {
            const settle = () => QUEUED; // after a timeout too; the outbox then fills
            this.#burstBytes = 0;
            this.#beforeLast = this.#last;
            this.#last = this.#wire.roundTrip().then(settle, settle);
        }
        return this.#beforeLast;
    }
}
