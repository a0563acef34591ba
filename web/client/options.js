// options.js - validates the options of calls. Those that delete or overwrite something reject
// what they do not know, because it may be a condition or a dry run. The others only warn.
import { mistake } from './errors.js';
import { hint } from './hints.js';

/** Every call takes these. */
export const CALL_OPTIONS = ['timeout', 'signal'];

/** Returns the names of the options that are set and not known.
 *  @param {Record<string, any> | undefined} options @param {string[]} known */
export function unknownOptions(options, known) {
    const unknown = [];
    for (const name in options)
        if (options[name] !== undefined && !known.includes(name)) unknown.push(name);
    return unknown;
}

/** Warns once about each unknown option. @param {string} what names the call
 *  @param {object | undefined} options @param {string[]} known */
export function warnOptions(what, options, known) {
    if (typeof options === 'number' || typeof options === 'string')
        hint(`${what} ignores its last argument. It takes an object with ${known.join(', ')}`);
    else if (typeof options === 'object')
        for (const name of unknownOptions(options, known))
            hint(`${what} ignores the option "${name}". It takes ${known.join(', ')}`);
}

/** Throws INVALID_ARGUMENT unless `options` is absent or an object with known options only.
 *  @param {string} what names the call or argument @param {object | undefined} options
 *  @param {string[]} known */
export function checkOptions(what, options, known) {
    if (options === undefined) return;
    if (typeof options !== 'object' || options === null)
        throw mistake(`${what} takes an object with ${known.join(', ')}; `
            + `got ${String(options).slice(0, 60)}`);
    const [name] = unknownOptions(options, known);
    if (name !== undefined)
        throw mistake(`${what} has no option "${name}", so nothing was changed. `
            + `It takes ${known.join(', ')}`);
}

/** Returns a count as a number. Throws if it is none: the wire would carry NaN as 0, which means
 *  "keep nothing" or "no limit". @param {unknown} given @param {string} name */
export function readCount(given, name) {
    if (given === undefined || given === null) return undefined;
    const count = given === '' || typeof given === 'boolean' ? NaN : Number(given);
    if (!Number.isInteger(count) || count < 0)
        throw mistake(`${name} can't be ${given}; it takes a non-negative integer`);
    return count;
}
