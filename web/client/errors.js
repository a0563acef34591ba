// errors.js - what calls are rejected with.
import { ERRORS } from './wire.js';

// The same in every client: docs/reference/errors.md. What a code of a later version means is
// not known, so it counts as well.
const MAY_HAVE_RUN = new Set(['HANDLER_ERROR', 'HANDLER_LOST', 'TIMEOUT', 'CANCELLED',
    'SESSION_CLOSED', 'OUTCOME_UNKNOWN', 'INVALID_MESSAGE', 'INTERNAL']);

/** Unknown outcomes that no retry can resolve. @type {WeakSet<Error>} */
export const FINAL = new WeakSet();

/** Errors for a session that listeners regard as gone. @type {WeakSet<Error>} */
export const GONE = new WeakSet();

/** @param {number} number */
export function errorName(number) {
    return /** @type {Record<number, string>} */ (ERRORS)[number] ?? `ERROR_${number}`;
}

export class WeftError extends Error {
    /**
     * @param {string} code a name from docs/reference/errors.md
     * @param {string} [message]
     * @param {{ line?: number, column?: number, reason?: string, mayHaveRun?: boolean,
     *           retry_after_ms?: number, is_final?: boolean, is_gone?: boolean,
     *           cause?: unknown }} [more]
     *     mayHaveRun: as the code says, if it is absent
     */
    constructor(code, message, more = {}) {
        super(message || code, more.cause === undefined ? undefined : { cause: more.cause });
        this.name = 'WeftError';
        this.incomplete = false;
        this.code = code;
        this.mayHaveRun = more.mayHaveRun
            ?? (MAY_HAVE_RUN.has(code) || code.startsWith('ERROR_'));
        /** @type {number | undefined} */ this.line = more.line;
        /** @type {number | undefined} */ this.column = more.column;
        /** @type {string | undefined} */ this.reason = more.reason;
        /** @type {number | undefined} */ this.retryAfter = more.retry_after_ms;
        if (more.is_final) FINAL.add(this);
        if (more.is_gone) GONE.add(this);
    }
}

/** @param {string} message */
export function mistake(message) {
    return new WeftError('INVALID_ARGUMENT', message);
}

/** Returns the lost nodes and stranded sessions that an answer reports, whether or not it is an
 *  error. @param {import('./codec.js').Fields} fields */
export function readUnreached(fields) {
    return {
        ...fields.silent_nodes && { silentNodes: fields.silent_nodes.split(',') },
        ...fields.stranded_nodes && { strandedNodes: fields.stranded_nodes.split(',') },
        ...fields.stranded_sessions && { strandedSessions: fields.stranded_sessions },
    };
}
