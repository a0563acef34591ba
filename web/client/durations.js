// durations.js - times as programs write them: 5000, '5s' or '2m'.
import { mistake } from './errors.js';

const UNITS = /** @type {Record<string, number>} */ (
    { ms: 1, s: 1000, m: 60000, h: 3600000, d: 86400000 });
const TIMER_MAX_MS = 2 ** 31 - 1; // a timer for longer would fire at once

/** Returns milliseconds. @param {import('./weft.js').Duration} given @param {string} name */
export function milliseconds(given, name) {
    if (typeof given === 'number' && given >= 0) return given;
    const [, number, unit] = /^(\d+(?:\.\d+)?)(ms|s|m|h|d)$/.exec(String(given)) ?? [];
    const ms = Number(number) * UNITS[unit];
    if (Number.isNaN(ms))
        throw mistake(`${name} takes milliseconds or a string such as '5s', not "${given}"`);
    return ms;
}

/** Calls a function later; never if the time is longer than timers reach.
 *  @param {() => void} then @param {number} ms */
export function after(then, ms) {
    return ms > TIMER_MAX_MS ? undefined : setTimeout(then, ms);
}

/** Waits, but no longer than until the signal is aborted. @param {number} ms
 *  @param {AbortSignal} [signal] */
export function pause(ms, signal) {
    return new Promise(resolve => {
        const end = () => {
            clearTimeout(timer);
            signal?.removeEventListener('abort', end);
            resolve(undefined);
        };
        const timer = setTimeout(end, ms);
        signal?.addEventListener('abort', end);
    });
}

/** Waits while a condition holds, but no longer than ms.
 *  @param {() => boolean} holds @param {number} ms */
export async function waitWhile(holds, ms) {
    for (const end = Date.now() + ms; holds() && Date.now() < end;) await pause(5);
}
