// context.js - keeps the AsyncLocalStorage values of one call into the program from all others.
//
// The messages of a frame are dispatched in one asynchronous context, which is that of whoever
// opened the socket. Without this, a value that one handler sets with enterWith(), such as its
// user, would be that of the next request too.

// Not imported, so that browsers and their bundlers never look for the module.
const AsyncResource = /** @type {any} */ (globalThis).process
    ?.getBuiltinModule?.('node:async_hooks')?.AsyncResource;

/** Calls a function. A thenable that it returns, such as a query builder, starts its work only when
 *  it is awaited, so it is resolved here, in the call's context.
 *  @param {Function} callback @param {unknown[]} values */
function start(callback, values) {
    const result = callback(...values);
    return typeof result?.then === 'function' ? Promise.resolve(result) : result;
}

/** Returns a function that starts each call of `callback` in the present context, and discards what
 *  the call changes there. Returns `callback` itself in a browser, or if it is no function.
 *  @template T @param {T} callback @returns {T} */
export function bindContext(callback) {
    if (!AsyncResource || typeof callback !== 'function') return callback;
    const resource = new AsyncResource('weft');
    return /** @type {T} */ ((/** @type {unknown[]} */ ...values) =>
        resource.runInAsyncScope(start, undefined, callback, values));
}
