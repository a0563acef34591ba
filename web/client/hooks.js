// hooks.js - the options `aroundRequest` and `aroundHandler`, with which a program traces or times
// all its requests.
//
// The outcome of a call is that of next(), whatever the hook returns. So a hook that omits `return`
// or catches the error cannot turn a failure into a success. Only an error of its own replaces it.
import { mistake } from './errors.js';

/** Throws unless both hooks are absent or functions. @param {import('./weft.js').Hooks} options */
export function checkHooks({ aroundRequest, aroundHandler }) {
    for (const [name, hook] of Object.entries({ aroundRequest, aroundHandler }))
        if (hook !== undefined && hook !== null && typeof hook !== 'function')
            throw mistake(`${name} is ${String(hook).slice(0, 60)}, and must be a function`);
}

/** Runs a call inside a hook, and settles when both have ended.
 *  @template S, T @param {string} name of the option
 *  @param {(subject: S, next: () => Promise<void>) => unknown} hook @param {S} subject
 *  @param {() => T | Promise<T>} run @returns {Promise<T>} */
export async function around(name, hook, subject, run) {
    /** @type {Promise<T> | undefined} */
    let outcome;
    let mayRun = true;
    const next = () => {
        if (!mayRun) throw mistake(`${name} must call next() once, before it ends`);
        mayRun = false;
        outcome = new Promise(resolve => resolve(run()));
        const ended = outcome.then(() => {});
        ended.catch(() => {}); // the hook need not await it
        return ended;
    };
    try {
        await hook(subject, next);
    } finally {
        mayRun = false;
        await outcome?.catch(() => {});
    }
    if (!outcome) throw mistake(`${name} has ended without calling next()`);
    return outcome;
}
