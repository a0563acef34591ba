// headers.js - the headers of emitted messages, requests and responses.
import { readGroups, writeGroups } from './codec.js';
import { mistake, WeftError } from './errors.js';

export const HEADERS_BYTES_MAX = 32 * 1024;
const RESERVED = /^(:|weft-)/i; // in requests and responses
const decoder = new TextDecoder('utf-8', { ignoreBOM: true });

/**
 * @typedef {import('./weft.js').Header} Header
 * @typedef {NonNullable<import('./weft.js').EmitOptions['headers']>} Given
 */

/** Returns the headers as new pairs. Throws if one is malformed.
 *  @param {Given} headers @returns {Header[]} */
export function headerPairs(headers) {
    const bad = () => mistake('headers takes an object, or [name, value] pairs, of strings');
    if (typeof headers !== 'object') throw bad();
    const pairs = Symbol.iterator in headers ? [...headers] : Object.entries(headers);
    return pairs.map(pair => {
        const [name, value] = Array.isArray(pair) && pair.length === 2 ? pair : [];
        const isValue = typeof value === 'string' ? !value.includes('\0') || name === ':correlation'
            : value instanceof Uint8Array && name === ':correlation';
        if (typeof name !== 'string' || !isValue) throw bad();
        return /** @type {Header} */ ([name, value]);
    });
}

/** As headerPairs, for a request or a response, whose values are all text.
 *  @param {import('./weft.js').RequestHeaders} headers */
export function requestPairs(headers) {
    return /** @type {import('./weft.js').RequestHeader[]} */ (headerPairs(headers));
}

/** Returns a program's list of headers. Throws if it was used as an object, which would lose them.
 *  @template T @param {T[]} pairs @param {string} name */
export function checkList(pairs, name) {
    if (Object.keys(pairs).length > pairs.length)
        throw mistake(`${name} is a list: push [name, value], or assign an object`);
    return pairs;
}

/** @param {Header[]} pairs @param {number} bytesMax */
export function writeHeaders(pairs, bytesMax) {
    const isLong = pairs.some(([name, value]) => name.length + value.length > bytesMax);
    const bytes = isLong ? undefined
        : writeGroups(pairs.map(([name, value]) => ({ name, value })), 'emit_header');
    if (!bytes || bytes.length > bytesMax)
        throw new WeftError('LIMIT_REACHED', `the headers have more than ${bytesMax} bytes`);
    return bytes;
}

/** Encodes the headers of a request or a response. Throws if a node would refuse them.
 *  @param {Given} headers */
export function writeRequestHeaders(headers) {
    const pairs = headerPairs(headers);
    for (const [name] of pairs)
        if (RESERVED.test(name))
            throw mistake(`the header "${name.slice(0, 60)}" is reserved, like all names that `
                + 'begin with : or weft-');
    return writeHeaders(pairs, HEADERS_BYTES_MAX);
}

/** @param {Uint8Array | undefined} bytes @returns {Header[]} */
export function readHeaders(bytes) {
    return !bytes ? [] : readGroups(bytes, 'emit_header').map(
        ({ name = '', value = new Uint8Array() }) =>
            [name, name === ':correlation' ? value.slice() : decoder.decode(value)]);
}

/** Decodes the headers of a request or a response, whose values are all text.
 *  @param {Uint8Array | undefined} bytes */
export function readRequestHeaders(bytes) {
    return /** @type {import('./weft.js').RequestHeader[]} */ (readHeaders(bytes));
}
