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

/** The program's errors with which a call has ended. @type {WeakSet<Error>} */
const HOOKED = new WeakSet();

// Registered, because a program's dependencies may bring a second copy of this package.
const IS_OF_PROGRAM = Symbol.for('weft.isOfProgram');

/** @typedef {{ line?: number, column?: number, reason?: string, retry_after_ms?: number,
 *              mayHaveRun?: boolean }} Details mayHaveRun: as the code says, if it is absent */

/** @param {number} number */
export function errorName(number) {
    return /** @type {Record<number, string>} */ (ERRORS)[number] ?? `ERROR_${number}`;
}

/** What programs import as WeftError. The library's own errors are of a subclass, so that a
 *  handler's rejection differs from one that merely passes through it (failures.js). */
export const ProgramError = class WeftError extends Error {
    /** @param {string} code a name from docs/reference/errors.md @param {string} [message]
     *  @param {{ appCode?: string, cause?: unknown } & Details} [more] */
    constructor(code, message, more = {}) {
        super(message || code, more.cause === undefined ? undefined : { cause: more.cause });
        this.name = 'WeftError';
        this.incomplete = false;
        this.code = /** @type {import('./weft.js').ErrorCode} */ (code);
        this.appCode = checkAppCode(more.appCode, code);
        if (this[IS_OF_PROGRAM] && 'app_code' in more) throw mistake('write app_code as appCode');
        this.mayHaveRun = more.mayHaveRun
            ?? (MAY_HAVE_RUN.has(code) || code.startsWith('ERROR_'));
        /** @type {number | undefined} */ this.line = more.line;
        /** @type {number | undefined} */ this.column = more.column;
        /** @type {string | undefined} */ this.reason = more.reason;
        /** @type {number | undefined} */ this.retryAfter = more.retry_after_ms;
    }

    get [IS_OF_PROGRAM]() {
        return true;
    }
};

export class WeftError extends ProgramError {
    /** @param {string} code @param {string} [message]
     *  @param {{ app_code?: string, is_final?: boolean, is_gone?: boolean, cause?: unknown }
     *      & Details} [more] */
    constructor(code, message, more = {}) {
        super(code, message, more);
        this.appCode = more.app_code || undefined;
        if (more.is_final) FINAL.add(this);
        if (more.is_gone) GONE.add(this);
    }

    /** @override */
    get [IS_OF_PROGRAM]() {
        return false;
    }
}

/** @param {unknown} appCode @param {string} code @returns {string | undefined} */
function checkAppCode(appCode, code) {
    if (appCode === undefined) return undefined;
    if (typeof appCode !== 'string' || !/^[\w.-]{1,64}$/.test(appCode))
        throw mistake(`appCode is the ${typeof appCode} "${String(appCode).slice(0, 70)}", and `
            + 'must be a string of 1 to 64 ASCII letters, digits, "_", "." or "-"');
    if (code !== 'REJECTED' && code !== 'HANDLER_ERROR')
        throw mistake(`appCode requires the code REJECTED or HANDLER_ERROR, not ${code}`);
    return appCode;
}

/** Returns whether the program has created the error, other than in the hook of a call.
 *  @param {any} error */
export function isDeliberate(error) {
    return error?.[IS_OF_PROGRAM] === true && !HOOKED.has(error);
}

/** Notes that `aroundRequest` has ended a call with this error, and throws it.
 *  @param {unknown} error @returns {never} */
export function throwFromCall(error) {
    if (isDeliberate(error)) HOOKED.add(/** @type {Error} */ (error));
    throw error;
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
