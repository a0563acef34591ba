// failures.js - what a caller learns of an exception in a handler, and what the worker logs.
//
// Only the handler's author knows whether a request had no effect, and which texts a caller may
// read. So only an error that the program has created chooses the outcome. One that came out of a
// call to weft describes that inner call, and the handler may have had an effect before it.
import { isDeliberate, ProgramError } from './errors.js';

const REJECTED = 1, HANDLER_ERROR = 2, MESSAGE_CHARACTERS = 300;
const HIDDEN = 'the handler failed; see its log';

/** Returns the response fields for an error that is meant for the caller, and else undefined.
 *  @param {any} error @returns {import('./codec.js').Fields | undefined} */
function intended(error) {
    if (isDeliberate(error)) {
        const { code, appCode } = error;
        if (code === 'OVERLOADED') return { outcome: REJECTED, is_overloaded: true };
        if (code === 'REJECTED') return { outcome: REJECTED, app_code: appCode };
        if (code === 'HANDLER_ERROR') return { outcome: HANDLER_ERROR, app_code: appCode };
    }
    return error instanceof ProgramError && error.appCode
        ? { outcome: HANDLER_ERROR, app_code: error.appCode } : undefined;
}

/** @param {any} error */
function textOf(error) {
    try {
        return String(error?.message ?? error).replaceAll('\0', ' ').slice(0, MESSAGE_CHARACTERS);
    } catch { // anything can be thrown, also an object without toString()
        return HIDDEN;
    }
}

/** Returns the response fields for a handler that has thrown.
 *  @param {unknown} error @param {boolean} isExposed the option `exposeErrors`
 *  @returns {import('./codec.js').Fields} */
export function failureFields(error, isExposed) {
    const fields = intended(error);
    if (fields || isExposed) return { outcome: HANDLER_ERROR, ...fields, message: textOf(error) };
    const isOfCall = error instanceof ProgramError && !isDeliberate(error);
    return { outcome: HANDLER_ERROR, message: isOfCall ? `${HIDDEN} (${error.code})` : HIDDEN };
}

/** Logs an exception with its stack, unless it is meant for the caller, or is merely how a
 *  cancelled handler ends. @param {any} error @param {string} path @param {boolean} isCancelled */
export function logFailure(error, path, isCancelled) {
    const isAbort = error?.name === 'AbortError'
        || error?.code === 'CANCELLED' || error?.code === 'SESSION_CLOSED';
    // The caller chooses the path, so it must not be read as a format, or begin a new line.
    if (!intended(error) && !(isCancelled && isAbort))
        console.error('weft: the handler of %s failed:', JSON.stringify(path), error);
}
