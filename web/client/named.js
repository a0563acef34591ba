// named.js - the options of connect() for a named session, as fields of HELLO.
import { copyOf, writeGroups } from './codec.js';
import { milliseconds } from './durations.js';
import { EMIT_OPTIONS, writeEmit } from './emitter.js';
import { mistake } from './errors.js';
import { checkOptions } from './options.js';

const SECONDS_MAX = 2 ** 32 - 1;

/** @param {import('./weft.js').Duration | undefined} given @param {string} name */
function seconds(given, name) {
    return Math.min(Math.ceil(milliseconds(given ?? 0, name) / 1000), SECONDS_MAX);
}

/** Returns undefined for a session without a name. Throws if an option is wrong.
 *  @param {import('./weft.js').Options} options
 *  @returns {import('./codec.js').Fields | undefined} */
export function namedFields({ name, fresh, expiry, will }) {
    if (name === undefined && !fresh && !expiry && !will) return undefined;
    if (typeof name !== 'string' || name === '')
        throw mistake('name must be a string that is not empty; fresh, expiry and will require it');
    // The name takes the place of the token.
    const named = { name, is_fresh: !!fresh, expiry_s: seconds(expiry, 'expiry'), reconnect_ms: 0 };
    if (!will) return named;
    checkOptions('will', will, ['path', 'value', 'delay', ...EMIT_OPTIONS]);
    const { fields, body } = writeEmit(will.path, will.value, will);
    return {
        ...named, will: writeGroups([fields], 'emit'), will_value: copyOf(body),
        will_delay_s: seconds(will.delay, 'delay'),
    };
}
