// values.js - JavaScript values as typed bytes, and back.
import { EMPTY, unshared } from './codec.js';
import { mistake, WeftError } from './errors.js';

const JSON_TYPE = 1, STRING = 2, BINARY = 3, INT64 = 4, DOUBLE = 5;
const TYPES = { json: JSON_TYPE, string: STRING, binary: BINARY, int64: INT64, double: DOUBLE };
const TYPE_NAMES = /** @type {Type[]} */ (Object.keys(TYPES));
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

/** Finds what JSON would leave out of a value, and returns its place and the reason. Only a failure
 *  builds a text. @param {any} value @returns {string | undefined} */
function findLost(value) {
    if (typeof value.toJSON === 'function') return undefined;
    if (!isPlain(value)) {
        const name = nameOf(value);
        const what = LOST[name] ? `${name}; ${LOST[name]}`
            : isStream(value) ? 'a stream; a handler can return one alone'
            : bytesOf(value) && 'bytes; send them alone, or as base64';
        if (what) return `: JSON can't hold ${what}`;
    }
    if (Array.isArray(value)) {
        for (let at = 0; at < value.length; at++) {
            const inner = value[at], lost = typeof inner === 'object' && inner && findLost(inner);
            if (lost) return `.${at}${lost}`;
        }
        return undefined;
    }
    for (const key in value) {
        const inner = value[key], lost = typeof inner === 'object' && inner && findLost(inner);
        if (lost) return `.${key}${lost}`;
    }
    return undefined;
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
    const lost = typeof value === 'object' && value && findLost(value);
    if (lost) throw mistake(`value${lost}`);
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
 *  @param {{ encode: (text: string) => Uint8Array }} [utf8] */
export function toWire(given, utf8 = encoder) {
    const { type, body } = toBody(given);
    return { type, body: typeof body === 'string' ? utf8.encode(body) : body };
}

/** As toWire, but leaves a text to the codec, which encodes it straight into its message.
 *  @param {any} given @returns {{ type: number, body: import('./codec.js').Body }} */
export function toBody(given) {
    const isTyped = given instanceof Typed, value = isTyped ? given.value : given;
    const type = isTyped ? given.type : typeOf(given), number = TYPES[type];
    if (number === undefined) throw mistake(`unknown type "${type}": use ${TYPE_NAMES.join(', ')}`);
    if (type === 'json') return { type: number, body: toJson(value) };
    if (type === 'string') return { type: number, body: String(value) };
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
    return TYPE_NAMES[number - 1] ?? 'binary';
}

/** Reads a value. An int64 is a number while that is exact. Bytes get a buffer of their own.
 *  @param {number | undefined} type @param {Uint8Array} [body]
 *  @param {boolean} [isKept] the body is read again, so the program may not have it
 *  @returns {any} */
export function fromWire(type, body = EMPTY, isKept = false) {
    if (type === JSON_TYPE) return JSON.parse(decoder.decode(body));
    if (type === STRING) return stringDecoder.decode(body);
    if (type !== INT64 && type !== DOUBLE) return isKept ? new Uint8Array(body) : unshared(body);
    const data = new DataView(body.buffer, body.byteOffset, body.byteLength);
    if (type === DOUBLE) return data.getFloat64(0, true);
    const integer = data.getBigInt64(0, true);
    return BigInt.asIntN(53, integer) === integer ? Number(integer) : integer;
}
