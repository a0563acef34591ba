// values.js - JavaScript values as typed bytes, and back.
import { EMPTY } from './codec.js';
import { mistake, WeftError } from './errors.js';

const JSON_TYPE = 1, STRING = 2, BINARY = 3, INT64 = 4, DOUBLE = 5;
const TYPES = { json: JSON_TYPE, string: STRING, binary: BINARY, int64: INT64, double: DOUBLE };
// What holds something that JSON.stringify turns into {}, and what to send instead.
const LOST = /** @type {Record<string, string>} */ ({
    Blob: 'send await value.arrayBuffer()', File: 'send await value.arrayBuffer()',
    Error: 'send its message', Map: 'send an object', Promise: 'await it first',
    Response: 'send its body', Set: 'send an array',
});
const encoder = new TextEncoder(), decoder = new TextDecoder();
const stringDecoder = new TextDecoder('utf-8', { ignoreBOM: true }); // keeps a leading U+FEFF

/** @typedef {import('./weft.js').Type} Type */

/** A value with the type that it is to have in the mesh. */
export class Typed {
    /** @param {Type} type @param {any} value */
    constructor(type, value) {
        this.type = type;
        this.value = value;
    }
}

/** Returns the bytes of all that browsers have for them, or undefined.
 *  @param {any} value @returns {Uint8Array | undefined} */
function bytesOf(value) {
    if (value instanceof Uint8Array) return value;
    if (ArrayBuffer.isView(value))
        return new Uint8Array(value.buffer, value.byteOffset, value.byteLength);
    return nameOf(value) === 'ArrayBuffer' ? new Uint8Array(value) : undefined;
}

/** Whether it is what JSON is made for. @param {object} value */
function isPlain(value) {
    const { constructor } = value;
    return constructor === Object || constructor === Array;
}

/** Returns the name of a built-in class, also of one from another window. @param {unknown} value */
function nameOf(value) {
    return Object.prototype.toString.call(value).slice(8, -1);
}

/** Returns whether a value yields its contents piece by piece. Arrays, strings and other
 *  collections do not, and neither does anything that has a JSON form. @param {any} value */
export function isStream(value) {
    if (typeof value !== 'object' || value === null) return false;
    const isAsync = typeof (value[Symbol.asyncIterator] ?? value.getReader) === 'function';
    return (isAsync || (typeof value.next === 'function' && Symbol.iterator in value))
        && typeof value.toJSON !== 'function';
}

/** @param {unknown} value @returns {Type} */
function typeOf(value) {
    if (typeof value === 'string') return 'string';
    if (typeof value === 'bigint') return 'int64';
    const isObject = typeof value === 'object' && value !== null && !isPlain(value);
    return isObject && bytesOf(value) ? 'binary' : 'json';
}

/** Throws if JSON would leave out what a value holds. @param {any} value @param {string} where */
function refuseLost(value, where) {
    if (typeof value.toJSON === 'function') return;
    if (!isPlain(value)) {
        const name = nameOf(value);
        if (LOST[name]) throw mistake(`${where}: JSON can't hold ${name}; ${LOST[name]}`);
        if (isStream(value))
            throw mistake(`${where}: JSON can't hold a stream; a handler can return one alone`);
        if (bytesOf(value))
            throw mistake(`${where}: JSON can't hold bytes; send them alone, or as base64`);
    }
    for (const key in value) {
        const inner = value[key];
        if (typeof inner === 'object' && inner !== null) refuseLost(inner, `${where}.${key}`);
    }
}

/** Returns the JSON text of a value. @param {any} value */
function toJson(value) {
    if (typeof value === 'number' && !Number.isFinite(value))
        throw mistake(`JSON can't hold ${value}; use typed('double', ${value})`);
    let text;
    try {
        text = JSON.stringify(value);
    } catch (error) {
        throw mistake(`the value can't be JSON: ${/** @type {Error} */ (error).message}`);
    }
    if (text === undefined && value !== undefined)
        throw mistake(`a ${typeof value} can't be sent`);
    if (typeof value === 'object' && value !== null) refuseLost(value, 'value');
    return text ?? 'null';
}

/** @param {(data: DataView) => void} write */
function eightBytes(write) {
    const data = new DataView(new ArrayBuffer(8));
    write(data);
    return new Uint8Array(data.buffer);
}

/** @param {any} value */
function toInteger(value) {
    try {
        const integer = BigInt(value);
        if (BigInt.asIntN(64, integer) === integer) return integer;
    } catch { /* it is no integer */ }
    throw mistake(`${value} is not an int64`);
}

/** Gives a number the type of a topic. @param {any} value @param {Type} type
 *  @param {string} path */
export function convert(value, type, path) {
    const number = Number(value), isExact = typeof value === 'number' || BigInt(number) === value;
    const fits = type === 'int64' ? Number.isInteger(number)
        : type === 'string' || (type !== 'binary' && isExact);
    if (fits) return new Typed(type, type === 'json' ? number : value);
    throw new WeftError('TOPIC_EXISTS_MISMATCH',
        `"${path}" has values of the type ${type}; ${value} does not fit`);
}

/** Returns the value's type and bytes. @param {any} given
 *  @param {{ encode: (text: string) => Uint8Array }} [utf8]
 *  @returns {{ type: number, body: Uint8Array }} */
export function toWire(given, utf8 = encoder) {
    const { type, value } = given instanceof Typed ? given : { type: typeOf(given), value: given };
    const number = TYPES[type];
    if (number === undefined)
        throw mistake(`unknown type "${type}": use ${Object.keys(TYPES).join(', ')}`);
    if (type === 'json') return { type: number, body: utf8.encode(toJson(value)) };
    if (type === 'string') return { type: number, body: utf8.encode(String(value)) };
    if (type === 'double')
        return { type: number, body: eightBytes(data => data.setFloat64(0, Number(value), true)) };
    if (type === 'int64')
        return {
            type: number, body: eightBytes(data => data.setBigInt64(0, toInteger(value), true)),
        };
    const bytes = bytesOf(value);
    if (!bytes) throw mistake('a binary value must be a Uint8Array or another type of bytes');
    return { type: number, body: bytes };
}

/** @param {number} number @returns {Type} */
export function typeName(number) {
    return /** @type {Type} */ (Object.keys(TYPES)[number - 1] ?? 'binary');
}

/** Reads a value. An int64 is a number while that is exact. @param {number | undefined} type
 *  @param {Uint8Array} [body] @returns {any} */
export function fromWire(type, body = EMPTY) {
    if (type === JSON_TYPE) return JSON.parse(decoder.decode(body));
    if (type === STRING) return stringDecoder.decode(body);
    if (type !== INT64 && type !== DOUBLE) return body;
    const data = new DataView(body.buffer, body.byteOffset, body.byteLength);
    if (type === DOUBLE) return data.getFloat64(0, true);
    const integer = data.getBigInt64(0, true);
    return BigInt.asIntN(53, integer) === integer ? Number(integer) : integer;
}
