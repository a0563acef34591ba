// properties.js - a session's properties as an object, and back.
import { readGroups, writeGroups } from './codec.js';
import { mistake } from './errors.js';

/** @param {Uint8Array} [bytes] @returns {Record<string, string>} */
export function readProperties(bytes) {
    if (!bytes) return {};
    return Object.fromEntries(readGroups(bytes, 'property').filter(row => !row.is_absent)
        .map(row => [row.key, row.value ?? '']));
}

/** Reads the values before a change; null means absent. @param {Uint8Array} [bytes] */
export function readPrevious(bytes) {
    return Object.fromEntries(readGroups(bytes, 'property')
        .map(row => [row.key, row.is_absent ? null : row.value ?? '']));
}

/** Leaves out those that are undefined, as JSON does.
 *  @template T @param {Record<string, T>} properties @returns {[string, T][]} */
export function entriesOf(properties) {
    if (properties === null || typeof properties !== 'object')
        throw mistake("the properties must be an object, such as { desk: 'eu' }");
    return Object.entries(properties).filter(([, value]) => value !== undefined);
}

/** null removes a property. @param {Record<string, string | null>} properties */
export function writeProperties(properties) {
    return writeGroups(entriesOf(properties).map(([key, value]) => value === null
        ? { key, is_absent: true } : { key, value: String(value) }), 'property');
}

/** Joins the keys of properties that are to be read, as the wire has them.
 *  @param {import('./weft.js').KeysOptions} options */
export function keysOf({ properties, keys = [] }) {
    return (properties ?? keys).join(',');
}
