// retries.js - the option `retry`: gives each write an identity, and resends it until it is
// answered. The cluster executes each identity at most once.
//
// (R1) A write is encoded only when a connection can take it, so that `age_ms`, `after` and
//      `settled` are current.
// (R2) After a failed attempt, its path sends nothing until its other attempts have ended, because
//      the sequencer refuses those too. Other paths continue.
// (R3) A removal has no identity. It waits for all earlier writes, and later ones wait until it is
//      sent.
// (R4) All attempts in flight use one connection, which keeps their order during a migration.
// (R5) An error has mayHaveRun if any attempt may have been executed. Even a failed condition does
//      not rule that out: the attempt may have run on the other side of a partition.
// (R6) Emitted messages share one lane, because they are ordered across paths. Level 1 may be
//      delivered twice. Level 2 is resent only to a node that has its key.
// (R7) A refusal by the rate limit is retried, and its delay applies to all waiting writes. The
//      backlog of a lost connection leaves as one burst, however slowly the program wrote it.
import { cancelled, checkSignal, GRACE_MS, TIMEOUT_MS } from './calls.js';
import { copyOf } from './codec.js';
import { after, milliseconds, pause } from './durations.js';
import { FINAL, WeftError } from './errors.js';

const TRANSIENT = new Set(['CLUSTER_REPARTITION', 'OUTCOME_UNKNOWN']);
const EMIT_LANE = Symbol('emit');
// The first retry is immediate. Later pauses double, up to about the duration of a takeover.
const PAUSE_MS = 20, PAUSE_MAX_MS = 250;
const REPEAT_PAUSE_MAX_MS = 1000; // a partition outlasts a takeover
const RECEIPT_MS = 600000; // nodes deduplicate for this long, so a later retry is never answered
const WAITING_BYTES_MAX = 16 * 1024 * 1024, FIELDS_BYTES = 128; // like the outbox

/**
 * @typedef {import('./codec.js').Body} Body
 * @typedef {import('./calls.js').Answer} Answer
 * @typedef {import('./codec.js').Fields} Fields
 * @typedef {{ last?: Write, inFlight: number, waiting: number, pauseMs: number, dueAt: number }}
 *     Lane the unanswered writes to one path
 * @typedef {object} Write
 * @property {number} seq
 * @property {'SET' | 'REMOVE' | 'EMIT'} kind
 * @property {Fields} fields
 * @property {Uint8Array} body
 * @property {Lane} lane
 * @property {Write} [previous] in its lane
 * @property {Write} [next]
 * @property {number} timeout
 * @property {number} madeAt
 * @property {number} deadline
 * @property {AbortSignal} [signal]
 * @property {(answer: Answer) => void} resolve
 * @property {(error: unknown) => void} reject
 * @property {() => void} [stopWaiting] present while it waits to be sent
 * @property {{ at: number, session: string, user: number, keyEpoch: number }} [first] attempt
 * @property {WeftError} [error] the first uncertain outcome, or else the last refusal
 */

function randomId() {
    const words = new Uint32Array(4);
    if (globalThis.crypto) globalThis.crypto.getRandomValues(words);
    else words.forEach((_, at) => (words[at] = Math.random() * 2 ** 32)); // React Native
    const hex = [...words].map(word => word.toString(16).padStart(8, '0'));
    return `${hex[0]}${hex[1]}-${hex[2]}${hex[3]}`;
}

/** @param {Write['kind']} kind @param {Fields} fields */
function laneKey(kind, { path }) {
    return kind === 'EMIT' ? EMIT_LANE : path;
}

/** @param {Write} write */
function sizeOf({ fields, body }) {
    return FIELDS_BYTES + String(fields.path ?? fields.selector).length + body.length;
}

/** Returns whether a node that lacks members has refused a call that depends on grants.
 *  @param {WeftError} error */
function awaitsGrants({ code, message }) {
    return code === 'NOT_READY' && message.includes('writes.min_members');
}

/** Returns the error of a write at its deadline. @param {Write} write */
function timedOut({ error }) {
    if (error && !error.mayHaveRun) return error;
    return new WeftError('TIMEOUT', 'no node answered in time',
        { mayHaveRun: error !== undefined, cause: error });
}

export class Retries {
    /** Unanswered, by `seq`. @type {Map<number, Write>} */ #writes = new Map();
    /** By path; removals share one. @type {Map<unknown, Lane>} */ #lanes = new Map();
    /** @type {ReturnType<typeof setTimeout> | undefined} */ #timer;
    /** Of the attempts in flight. @type {unknown} */ #connection;
    #producer = randomId();
    #last = 0;
    #settled = 1;
    #inFlight = 0;
    #waitingBytes = 0;
    #waitingRemovals = 0;
    #isPaused = false; // writes have waited for a connection, and go first
    #timerAt = Infinity;
    #limitedUntil = 0; // the end of the rate limit's delay
    #logins = 0; // in progress
    #user = 0; // changes when the principal may have changed
    #calls;
    #session;

    /** @param {import('./calls.js').Calls} calls @param {import('./session.js').Session} session */
    constructor(calls, session) {
        this.#calls = calls;
        this.#session = session;
    }

    /** Sends a write or a removal, and returns its answer. The timeout covers all attempts.
     *  @param {Write['kind']} kind @param {Fields} fields @param {Body | undefined} body
     *  @param {import('./weft.js').CallOptions} options @returns {Promise<Answer>} */
    call(kind, fields, body, options) {
        return new Promise((resolve, reject) => {
            const { signal } = options, isExact = options.timeout !== undefined;
            const timeout = milliseconds(options.timeout ?? TIMEOUT_MS, 'timeout');
            checkSignal(signal);
            if (signal?.aborted) throw cancelled(signal, false);
            if (this.#waitingBytes > WAITING_BYTES_MAX)
                throw new WeftError('OVERLOADED', `${this.#waitingBytes} bytes wait to be sent`);
            const lane = this.#lanes.get(laneKey(kind, fields))
                ?? { inFlight: 0, waiting: 0, pauseMs: 0, dueAt: 0 };
            const madeAt = performance.now();
            /** @type {Write} */
            const write = {
                seq: ++this.#last, kind, fields, lane, previous: lane.last, timeout, madeAt,
                deadline: madeAt + timeout + (isExact ? 0 : GRACE_MS), signal, resolve, reject,
                body: copyOf(body ?? ''), // the program may reuse its buffer
            };
            if (lane.last) lane.last.next = write;
            lane.last = write;
            this.#lanes.set(laneKey(kind, fields), lane);
            this.#writes.set(write.seq, write);
            this.#isPaused ||= !this.#isConnected();
            const isBlocked = this.#isPaused || this.#waitingRemovals > 0 || lane.waiting > 0
                || (kind === 'REMOVE' && write.seq !== this.#settled);
            if (isBlocked && this.#session.state !== 'closed') this.#wait(write);
            else this.#send(write, isExact ? timeout : undefined);
        });
    }

    /** Repeats a read or a registration while the node has suspended its grants, and searches for
     *  another node meanwhile. The timeout covers all attempts.
     *  @template T @param {(options: import('./calls.js').CallOptions) => Promise<T>} send
     *  @param {import('./calls.js').CallOptions} options @returns {Promise<T>} */
    async repeat(send, options, defaultMs = TIMEOUT_MS) {
        const deadline = performance.now() + milliseconds(options.timeout ?? defaultMs, 'timeout');
        for (let ms = PAUSE_MS; ; ms = Math.min(2 * ms, REPEAT_PAUSE_MAX_MS)) {
            try {
                const result = await send(options);
                if (ms > PAUSE_MS) this.#session.endQuorumSearch();
                return result;
            } catch (error) {
                if (!awaitsGrants(/** @type {WeftError} */ (error))) throw error;
                this.#session.beginQuorumSearch();
                const left = Math.max(0, deadline - performance.now());
                await pause(Math.min(ms, left), options.signal);
                const timeout = deadline - performance.now();
                if (timeout < PAUSE_MS) throw error;
                options = { ...options, timeout, isRepeatable: true };
            }
        }
    }

    /** Waits for a login. Identities are per principal, so earlier attempts are not resent.
     *  @param {Promise<unknown>} call */
    async login(call) {
        this.#logins++;
        try {
            await call;
        } finally {
            this.#logins--;
            this.#user++;
        }
    }

    /** Resumes sending. @param {boolean} isResumed if not, the session has its first user again */
    opened(isResumed) {
        if (!isResumed && this.#user > 0) this.#user++;
        if (this.#writes.size === 0) return;
        this.#isPaused = true;
        for (const lane of this.#lanes.values()) lane.pauseMs = lane.dueAt = 0;
        this.#schedule(0);
    }

    /** Fails the writes that wait. @param {WeftError} error why the session has ended */
    closed({ code, message, reason }) {
        for (const write of this.#writes.values())
            if (write.stopWaiting)
                this.#fail(write, new WeftError(code, message, { reason, mayHaveRun: false }));
    }

    /** Returns half the timeout of the oldest write once that much has passed, and else Infinity.
     *  A node that is silent for so long must be probed, or no time is left for a retry. */
    patience() {
        const write = this.#writes.get(this.#settled);
        const isLate = write && performance.now() - write.madeAt >= write.timeout / 2;
        return isLate ? write.timeout / 2 : Infinity;
    }

    #isConnected() {
        const { state, here } = this.#session;
        return state === 'open' && (this.#inFlight === 0 || this.#connection === here);
    }

    /** @param {Write} write @param {number} [timeout] of this attempt */
    #send(write, timeout) {
        const { kind, lane, first, signal } = write, now = performance.now();
        const order = kind !== 'REMOVE' && { seq: write.seq, after: write.previous?.seq };
        const identity = kind === 'SET' && {
            producer: this.#producer, settled: this.#settled,
            age_ms: first && 1 + Math.ceil(now - first.at),
        };
        const fields = { ...write.fields, ...order, ...identity };
        const { id: session, keyEpoch } = this.#session;
        write.first ??= { at: now, session, user: this.#logins > 0 ? NaN : this.#user, keyEpoch };
        lane.inFlight++;
        this.#inFlight++;
        this.#connection = this.#session.here;
        const options = { timeout, signal, isResent: kind !== 'REMOVE' };
        this.#calls.call(kind, fields, write.body, options).then(answer => {
            this.#endAttempt(write);
            if (kind !== 'REMOVE') this.#session.endQuorumSearch();
            this.#settle(write);
            write.resolve(answer);
        }, error => {
            this.#endAttempt(write);
            this.#attemptFailed(write, error);
        });
    }

    /** @param {Write} write */
    #endAttempt({ lane }) {
        lane.inFlight--;
        this.#inFlight--;
        if (this.#inFlight === 0 && this.#isPaused) this.#schedule(0);
    }

    /** @param {Write} write @param {WeftError} error */
    #attemptFailed(write, error) {
        const { code, mayHaveRun, retryAfter } = error, { lane } = write;
        if (code === 'TIMEOUT' && !mayHaveRun) return this.#fail(write, timedOut(write));
        const isUnrouted = write.kind === 'EMIT' && code === 'CLUSTER_ROUTING';
        const isTransient = TRANSIENT.has(code) || isUnrouted || retryAfter || awaitsGrants(error);
        if (!isTransient || write.kind === 'REMOVE' || this.#session.state === 'closed')
            return this.#fail(write, error);
        if (retryAfter) this.#limitedUntil = performance.now() + retryAfter;
        // Only the text distinguishes a lack of members from a change of sequencers.
        if (awaitsGrants(error)
            || (code === 'CLUSTER_REPARTITION' && error.message.includes('writes.min_members')))
            this.#session.beginQuorumSearch();
        if (FINAL.has(error)) {
            if (!write.error || write.error.mayHaveRun) return this.#fail(write, error);
            // All earlier attempts were refused, so their records are not needed.
            write.first = write.error = undefined;
        } else if (code === 'OUTCOME_UNKNOWN' && !mayHaveRun) { // no node has received this attempt
            if (!write.error) write.first = undefined;
        } else if (!write.error?.mayHaveRun) {
            write.error = error;
        }
        if (write.signal?.aborted) return this.#fail(write, cancelled(write.signal, false));
        this.#wait(write);
        if (lane.inFlight > 0) return undefined;
        lane.dueAt = performance.now() + lane.pauseMs;
        this.#schedule(lane.pauseMs);
        lane.pauseMs = Math.min(Math.max(2 * lane.pauseMs, PAUSE_MS), PAUSE_MAX_MS);
        return undefined;
    }

    /** @param {Write} write */
    #wait(write) {
        const { signal } = write;
        const abort = () => signal && this.#fail(write, cancelled(signal, false));
        const timer = after(() => this.#fail(write, timedOut(write)),
            Math.max(write.deadline - performance.now(), 0));
        const count = (/** @type {number} */ sign) => {
            write.lane.waiting += sign;
            this.#waitingBytes += sign * sizeOf(write);
            if (write.kind === 'REMOVE') this.#waitingRemovals += sign;
        };
        count(1);
        signal?.addEventListener('abort', abort);
        write.stopWaiting = () => {
            write.stopWaiting = undefined;
            count(-1);
            clearTimeout(timer);
            signal?.removeEventListener('abort', abort);
        };
    }

    /** @param {Write} write @param {WeftError} error */
    #fail(write, error) {
        if (write.error?.mayHaveRun) error.mayHaveRun = true;
        this.#settle(write);
        write.reject(error);
    }

    /** Forgets a write whose call has ended, and wakes those that waited for it.
     *  @param {Write} write */
    #settle(write) {
        const { lane, previous, next } = write;
        write.stopWaiting?.();
        if (previous) previous.next = next;
        else lane.pauseMs = lane.dueAt = 0;
        if (next) next.previous = previous;
        else lane.last = previous;
        if (!lane.last) this.#lanes.delete(laneKey(write.kind, write.fields));
        this.#writes.delete(write.seq);
        while (this.#settled <= this.#last && !this.#writes.has(this.#settled)) this.#settled++;
        if (this.#writes.size === 0) {
            clearTimeout(this.#timer);
            this.#timerAt = Infinity;
            this.#isPaused = false;
        } else if (lane.inFlight === 0 && this.#waitingBytes > 0) {
            this.#schedule(0);
        }
    }

    /** Sends waiting writes after a pause, unless that is due earlier. @param {number} ms */
    #schedule(ms) {
        const at = performance.now() + ms;
        if (at >= this.#timerAt) return;
        clearTimeout(this.#timer);
        this.#timerAt = at;
        this.#timer = setTimeout(() => this.#sendWaiting(), ms);
    }

    #sendWaiting() {
        this.#timerAt = Infinity;
        this.#isPaused = !this.#isConnected();
        if (this.#isPaused) return;
        const now = performance.now(), resumed = new Set();
        for (const write of this.#writes.values()) {
            const { lane } = write, dueAt = Math.max(lane.dueAt, this.#limitedUntil);
            if (!write.stopWaiting) continue;
            if (write.kind === 'REMOVE' && write.seq !== this.#settled) break;
            if (lane.inFlight > 0 && !resumed.has(lane)) continue;
            if (dueAt > now) {
                this.#schedule(dueAt - now);
            } else if (write.deadline <= now) {
                this.#fail(write, timedOut(write));
            } else if (write.error && !this.#mayResend(write, now)) {
                this.#fail(write, write.error);
            } else {
                resumed.add(lane);
                write.stopWaiting();
                this.#send(write, write.deadline - now);
            }
        }
    }

    /** @param {Write} write @param {number} now */
    #mayResend({ kind, first, fields, error }, now) {
        const hasKey = kind === 'EMIT' && fields.delivery === 2 && error?.mayHaveRun;
        if (hasKey && first?.keyEpoch !== this.#session.keyEpoch) return false;
        return first?.user === this.#user && this.#logins === 0 && now - first.at < RECEIPT_MS
            && (!fields.remove_with_session || first.session === this.#session.id);
    }
}
