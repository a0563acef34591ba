// calls.js - which answer belongs to which call. Each call ends once: with its answer, at its
// deadline, or because the node that had it is lost.
import { WANTS_ANSWER } from './codec.js';
import { after, milliseconds } from './durations.js';
import { errorName, mistake, readUnreached, WeftError } from './errors.js';
import { readRequestHeaders } from './headers.js';
import { Pending } from './pending.js';

export const TIMEOUT_MS = 10000;
export const GRACE_MS = 2000; // a node reports a timeout itself, unless its connection is lost
// These are sent even after their timeout, or the node would keep what the program has stopped.
/** @type {Set<unknown>} */
const ENDS = new Set(['UNREGISTER', 'UNSUBSCRIBE', 'UNLISTEN']);

/**
 * @typedef {import('./codec.js').Body} Body
 * @typedef {import('./codec.js').Incoming} Incoming
 * @typedef {import('./outbox.js').Held} Held
 * @typedef {{ fields: import('./codec.js').Fields, body: Uint8Array, kind?: string | number }}
 *     Answer
 * @typedef {import('./connection.js').Connection} Connection
 * @typedef {{ resolve: (answer: Answer) => void, reject: (error: WeftError) => void, held: Held,
 *             connection: Connection, dueAt: number, isRepeatable: boolean, isChange: boolean,
 *             isRequest: boolean, ended?: Promise<Answer>, part?: (message: Incoming) => void,
 *             done?: (answer: Answer) => void, isResent: boolean, isEnd: boolean,
 *             subject?: string, wasCutOff?: boolean, stream?: Stream,
 *             timer?: ReturnType<typeof setTimeout> }} Call
 *     wasCutOff: an earlier node may have executed it
 * @typedef {import('./stream.receiver.js').Sink} Sink
 * @typedef {{ sink: Sink, gapMs: number, endsAt: number,
 *             acknowledge?: (consumed: number) => void }} Stream
 *     acknowledge: present from the first piece on
 * @typedef {import('./weft.js').CallOptions & { isRepeatable?: boolean,
 *             part?: (message: Incoming) => void, begun?: (number: number) => void,
 *             done?: (answer: Answer) => void, isResent?: boolean,
 *             connection?: Connection, sink?: Sink }} CallOptions
 */

/** What an aborted call is rejected with: it has the name of the signal's reason.
 *  @param {AbortSignal} signal @param {boolean} mayHaveRun */
export function cancelled({ reason }, mayHaveRun) {
    const error = new WeftError('CANCELLED', reason?.message ?? 'the call was aborted',
        { mayHaveRun, cause: reason });
    error.name = reason?.name ?? 'AbortError';
    return error;
}

/** @param {AbortSignal | null} [signal] */
export function checkSignal(signal) {
    if (signal && typeof signal.addEventListener !== 'function')
        throw mistake('`signal` must be the signal of an AbortController');
}

/** Identifies the handler or listener that a call begins or ends, if any.
 *  @param {import('./codec.js').Kind} kind @param {import('./codec.js').Fields} fields */
function subjectOf(kind, fields) {
    if (kind === 'REGISTER' || kind === 'UNREGISTER') return `path ${fields.kind} ${fields.path}`;
    if (kind === 'LISTEN' || kind === 'UNLISTEN') return `events ${fields.what} ${fields.room}`;
    return undefined;
}

/** @param {Call | undefined} call */
const hasPieces = call => call?.stream?.acknowledge !== undefined;

export class Calls {
    /** @type {Pending<number, Call>} */ #calls = new Pending();
    /** @type {ReturnType<typeof setInterval> | undefined} */ #timer;
    /** Earlier writes and commands by ID, at the former node. @type {Promise<void> | null} */
    #changes = null;
    #streams = 0; // calls that have received a piece
    #last = 1; // HELLO's
    #say;
    #here;
    #isOpen;

    /** @param {(message: import('./codec.js').Outgoing, connection?: Connection) => Held} say
     *  @param {() => Connection} here the connection in use @param {() => boolean} isOpen */
    constructor(say, here, isOpen) {
        this.#say = say;
        this.#here = here;
        this.#isOpen = isOpen;
    }

    /** The calls that wait for the node. A stream that has begun may wait for its program. */
    get size() {
        return this.#calls.size - this.#streams;
    }

    /** Sends a message and returns its answer. begun gets its number. done is called when it is
     *  done at the session's present node, before the next message of that node is read.
     *  isRepeatable: may be carried out twice, so another node is asked if the first one is lost.
     *  isResent: the caller encodes it again for another node, even if it was never written.
     *  @param {import('./codec.js').Kind} kind @param {import('./codec.js').Fields} fields
     *  @param {Body} [body] @param {CallOptions} [options] @returns {Promise<Answer>} */
    call(kind, fields, body, options = {}) {
        try { // an async function would cost every call two more promises
            return this.#begin(kind, fields, body, options);
        } catch (error) {
            return Promise.reject(error);
        }
    }

    /** @param {import('./codec.js').Kind} kind @param {import('./codec.js').Fields} fields
     *  @param {Body | undefined} body @param {CallOptions} options @returns {Promise<Answer>} */
    #begin(kind, fields, body, options) {
        const { isRepeatable = false, isResent = false, part, signal, begun, done, sink } = options;
        const isChange = kind === 'SET' || kind === 'REMOVE' || kind === 'EMIT'
            || (kind === 'COMMAND' && !!fields.session);
        const isRequest = kind === 'REQUEST';
        const timeout = milliseconds(options.timeout ?? TIMEOUT_MS, 'timeout');
        // A node times out a request that it has received. For all else only this client can.
        const isExact = isRequest ? !this.#isOpen() : options.timeout !== undefined;
        checkSignal(signal);
        if (isChange && this.#changes)
            return this.#changes.then(() => this.#begin(kind, fields, body, options));
        if (signal?.aborted) throw cancelled(signal, false);
        const number = ++this.#last, connection = options.connection ?? this.#here();
        const held = this.#say({ kind, flags: WANTS_ANSWER, correlation: number, fields, body },
            connection);
        const subject = subjectOf(kind, fields);
        held.isRepeatable = isRepeatable || subject !== undefined;
        begun?.(number);
        const now = Date.now(), totalMs = sink?.totalMs || Infinity;
        this.#timer ??= setInterval(() => this.#endLate(), 1000);
        /** @type {Promise<Answer>} */
        const ended = new Promise((resolve, reject) => this.#calls.set(number, {
            resolve, reject, held, connection, isRepeatable, isChange, isRequest, part, done,
            isResent, isEnd: !isRequest && ENDS.has(kind), subject,
            dueAt: now + Math.min(timeout, totalMs) + GRACE_MS, ended: undefined,
            timer: isExact ? after(() => this.#expireUnanswered(number), timeout) : undefined,
            stream: sink && { sink, gapMs: timeout, endsAt: now + totalMs },
        }));
        if (isChange) /** @type {Call} */ (this.#calls.get(number)).ended = ended;
        return signal ? this.#heed(signal, number, ended) : ended;
    }

    /** Sends a message that has no answer. If a node refuses it, the ERROR finds no call.
     *  @param {import('./codec.js').Kind} kind @param {import('./codec.js').Fields} fields */
    post(kind, fields) {
        this.#say({ kind, fields, correlation: ++this.#last });
    }

    /** Ends a call at once if its signal is aborted.
     *  @param {AbortSignal} signal @param {number} number @param {Promise<Answer>} ended */
    async #heed(signal, number, ended) {
        const cancel = () => this.#giveUp(number, mayHaveRun => cancelled(signal, mayHaveRun));
        signal.addEventListener('abort', cancel);
        try {
            return await ended;
        } finally {
            signal.removeEventListener('abort', cancel);
        }
    }

    /** Ends the call that the message answers; false if there is none.
     *  @param {number} number @param {Answer} answer @param {Connection} [connection] */
    answer(number, answer, connection) {
        const { fields } = answer, code = fields.code ?? fields.outcome ?? 0;
        const asked = this.#calls.get(number);
        if (asked?.done && asked.connection !== connection) return true; // the new node answers
        const call = this.#take(number);
        if (code === 0) {
            call?.done?.(answer);
            call?.resolve(answer);
        } else if (call) {
            const error = new WeftError(errorName(code), fields.text ?? fields.message,
                { ...fields, mayHaveRun: call.wasCutOff || hasPieces(call) || undefined });
            const headers = fields.headers && { headers: readRequestHeaders(fields.headers) };
            call.reject(Object.assign(error, headers, readUnreached(fields)));
        }
        return call !== undefined;
    }

    /** Hands on a message that comes before the answer. @param {Incoming} message */
    part(message) {
        this.#calls.get(Number(message.correlation))?.part?.(message);
    }

    /** Passes STREAM_DATA to its stream, which is never repeated from then on.
     *  @param {Incoming} message @param {Connection} connection */
    piece(message, connection) {
        const correlation = Number(message.correlation), call = this.#calls.get(correlation);
        if (!call?.stream || call.connection !== connection) return;
        const { stream } = call;
        if (!stream.acknowledge) {
            this.#streams++;
            call.isRepeatable = false;
            stream.acknowledge = consumed => {
                if (!this.#calls.get(correlation)) return;
                this.#say({ kind: 'STREAM_ACK', correlation, fields: { consumed } }, connection);
            };
        }
        this.#extend(call, stream, Date.now());
        stream.sink.receive(message, stream.acknowledge);
    }

    /** Ends and cancels the streams that have begun. @param {() => WeftError} why */
    endStreams(why) {
        for (const [number, call] of this.#calls) if (hasPieces(call)) this.#giveUp(number, why);
    }

    /** The session goes to another node. Returns the messages that it gets: of calls that no node
     *  has begun, or that may be repeated. If the connection is over, all other calls end; else
     *  they are answered over it, and later changes wait for earlier ones.
     *  @param {Connection} connection @param {boolean} isOver */
    leave(connection, isOver) {
        const kept = [], changes = [], repeated = new Set();
        for (const [number, call] of this.#calls) {
            if (call.connection !== connection) continue;
            const wasWritten = call.held.wasWritten || hasPieces(call);
            // A stream that ran at both nodes would have two handlers that send it pieces.
            const isRepeatable = call.isRepeatable && (isOver || !call.stream);
            // If a registration is repeated without its end, the new node keeps it.
            if (isRepeatable || repeated.has(call.subject)
                || (isOver && !wasWritten && !call.isResent)) {
                if (call.subject) repeated.add(call.subject);
                call.wasCutOff ||= call.isRequest && wasWritten;
                call.connection = this.#here();
                kept.push(call.held);
            } else if (isOver) {
                this.#take(number)?.reject(new WeftError('OUTCOME_UNKNOWN',
                    'the node was lost, or its session, before it answered',
                    { mayHaveRun: wasWritten }));
            } else if (call.isChange) {
                changes.push(call.ended);
            }
        }
        if (changes.length > 0)
            this.#changes = Promise.allSettled(changes).then(() => {
                this.#changes = null;
            });
        return kept;
    }

    /** The session is over. @param {WeftError} error */
    endAll({ code, message, reason }) {
        clearInterval(this.#timer);
        for (const [number] of [...this.#calls]) {
            const call = /** @type {Call} */ (this.#take(number));
            call.reject(new WeftError(code, message,
                { reason, mayHaveRun: call.held.wasWritten }));
        }
    }

    #endLate() {
        if (this.#calls.size === 0) { // not earlier, or each lone call would start a timer
            clearInterval(this.#timer);
            this.#timer = undefined;
        }
        const now = Date.now();
        for (const [number, call] of this.#calls) {
            const { stream } = call;
            if (stream?.acknowledge && (this.#isOpen() || !stream.sink.isAwaited()))
                this.#extend(call, stream, now);
            if (call.dueAt < now) this.#expire(number);
        }
    }

    /** The node times the gaps of a stream. This client does so only while it is disconnected, and
     *  its program waits for a piece. @param {Call} call @param {Stream} stream
     *  @param {number} now */
    #extend(call, { gapMs, endsAt }, now) {
        call.dueAt = Math.min(now + gapMs, endsAt) + GRACE_MS;
    }

    /** @param {number} number */
    #expireUnanswered(number) {
        if (!hasPieces(this.#calls.get(number))) this.#expire(number);
    }

    /** @param {number} number */
    #expire(number) {
        const call = this.#calls.get(number), why = (/** @type {boolean} */ mayHaveRun) =>
            new WeftError('TIMEOUT', 'no node answered in time', { mayHaveRun });
        if (call?.isEnd) {
            call.dueAt = Infinity;
            call.reject(why(call.held.wasWritten));
        } else {
            this.#giveUp(number, why);
        }
    }

    /** Ends a call here. If no node has its message, none will get it.
     *  @param {number} number @param {(mayHaveRun: boolean) => WeftError} why */
    #giveUp(number, why) {
        const call = this.#take(number);
        if (!call) return;
        const isSent = !call.connection.outbox.withdraw(call.held);
        if (isSent && call.isRequest)
            this.#say({ kind: 'CANCEL', correlation: number }, call.connection);
        call.reject(why(isSent));
    }

    /** @param {number} number */
    #take(number) {
        const call = this.#calls.get(number);
        this.#calls.delete(number);
        if (hasPieces(call)) this.#streams--;
        if (call?.timer) clearTimeout(call.timer);
        return call;
    }
}
