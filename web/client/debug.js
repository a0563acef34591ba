// debug.js - the option `debug`: explains on the console why a read has found nothing.
//
// Values, published messages and emitted messages are read in different ways, and the wrong way is
// not an error. The node cannot notice the mistake, because emitted messages reach only nodes with
// a subscriber. So the client tries the other ways itself, which costs calls and traffic.
import { hint } from './hints.js';
import { selectorPattern } from './paths.js';
import { trimmed } from './updates.js';

/** @typedef {import('./client.js').Wire} Wire @typedef {import('./topics.js').Topics} Topics */

const SILENCE_MS = 1000; // current values arrive well within this time

/** Returns the default of `debug`. Bundlers replace exactly this expression. */
export function isDevelopment() {
    try {
        // @ts-ignore: only Node declares it
        return process.env.NODE_ENV === 'development';
    } catch {
        return false;
    }
}

/** Watches for emitted messages while an ordinary subscription receives nothing. Returns the
 *  function that ends this. The options leave the session's other subscriptions as they are.
 *  @param {import('./inbox.js').Inbox} inbox @param {string} selector */
export function probeEmitted(inbox, selector) {
    const probe = new AbortController(), { signal } = probe;
    const timer = setTimeout(() => inbox.subscribe(selector, (_, update) => {
        if (!update.isEmitted || update.isRetained || update.missed) return;
        hint(`"${selector}" has only emitted messages. Use \`emitted: true\` or useEmitted()`);
        probe.abort();
    }, { signal, skipOwn: true, replay: 'never' }).catch(() => {}), SILENCE_MS);
    return () => {
        clearTimeout(timer);
        probe.abort();
    };
}

/** Explains why fetch() found no value. @param {Wire} wire @param {string} selector */
export async function explainFetch(wire, selector) {
    if (selectorPattern(selector)) return;
    const { fields } = await wire.call('FETCH', { selector, history: true, limit: 1 });
    if (fields.total)
        hint(`"${selector}" has messages, not a value. Use history(), \`last\` or useMessages()`);
}

/** Explains why history() found no message. @param {Wire} wire @param {Topics} topics
 *  @param {string} given */
export async function explainHistory(wire, topics, given) {
    const path = trimmed(given);
    // fetch() would explain its own empty result, and blame the program if a message has arrived.
    if ((await wire.call('FETCH', { selector: path, without_values: true })).fields.total)
        hint(`"${path}" has a value, not messages. Use fetch() or useTopicState()`);
    else if (!(await topics.rules()).some(({ selector }) =>
        selectorPattern(selector)?.test(path) ?? selector === path))
        hint(`"${path}" has no history, because no retention rule matches it. Use keep()`);
}
