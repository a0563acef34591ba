// codec.js - turns messages into bytes and back, by the tables in wire.js. It does not know what
// a message means.
//
// An integer is a number while that is exact, else a bigint. Fields that are zero, false or empty
// are absent. Bytes that were read are views of the frame they came in.
import { WeftError } from './errors.js';
import { KINDS, TABLES } from './wire.js';

/**
 * @typedef {keyof typeof KINDS} Kind
 * @typedef {keyof typeof TABLES} Table
 * @typedef {{ [name: string]: any }} Fields
 * @typedef {{ kind: Kind, flags?: number, correlation?: number | bigint, fields?: Fields,
 *             body?: Uint8Array }} Outgoing
 * @typedef {{ kind: Kind | number, flags: number, correlation: number | bigint, fields: Fields,
 *             body: Uint8Array, bytes: number }} Incoming
 * @typedef {{ tag: number, name: string, type: string, isRequired: boolean, isMust: boolean,
 *             limit: number }} Field
 */

export const WANTS_ANSWER = 1, MERGEABLE = 2, HAS_PATHS = 8;
export const EMPTY = new Uint8Array(0);
const VERSION = 1, CLIENT_CHANNEL = 1, MAGIC = 0x54464557;
const ENVELOPE_BYTES = 8, HEADER_BYTES = 16, PACK_MAX = 64, PACK_FIELDS_MAX = 512;
const FIELDS_BYTES_MAX = 65535;
const LARGE_BYTES = 8 * 1024; // of a body whose copies cost more than the rest of its message
export const ID_ZERO = '0000000000000000-0000000000000000'; // means none
const ID = /^[0-9a-f]{16}-[0-9a-f]{16}$/;

const encoder = new TextEncoder();
const decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

/** @type {Map<string, Field[]>} */
const schemas = new Map(Object.entries(TABLES).map(([name, rows]) => [name, rows.map(parseRow)]));
/** @type {{ kind: Kind, schema: Field[] }[]} */
const kindsByNumber = [];
for (const [kind, { number, table }] of Object.entries(KINDS))
    kindsByNumber[number] = { kind: /** @type {Kind} */ (kind), schema: schemas.get(table) ?? [] };

const [PATH] = schemas.get('request') ?? [], NO_DATA = viewOf(EMPTY);

/** @param {string} row @returns {Field} */
function parseRow(row) {
    const [tag, name, type, limit] = row.split(' ');
    return {
        tag: Number(tag), name: name.replace(/[!?]$/, ''), type, isRequired: name.endsWith('!'),
        isMust: name.endsWith('?'), limit: limit === undefined ? Infinity : Number(limit),
    };
}

/** @param {string} text @returns {never} */
function malformed(text) {
    throw new WeftError('INVALID_MESSAGE', text);
}

/** @param {Uint8Array} bytes */
function viewOf(bytes) {
    return new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}

// ---- reading ----

/** @param {DataView} data @param {number} at @returns {number | bigint} */
function readLong(data, at) {
    const high = data.getUint32(at + 4, true);
    return high < 2 ** 21 ? high * 2 ** 32 + data.getUint32(at, true) : data.getBigUint64(at, true);
}

/** @param {Field} field @param {DataView} data @param {number} at @param {number} size */
function readInteger(field, data, at, size) {
    const value = size === 1 ? data.getUint8(at) : size === 2 ? data.getUint16(at, true)
        : size === 4 ? data.getUint32(at, true) : size === 8 ? readLong(data, at)
        : malformed(`${field.name}: an integer of ${size} bytes`);
    return value <= field.limit ? value : malformed(`${field.name} is over its limit`);
}

/** @param {DataView} data @param {number} at */
function readId(data, at) {
    const half = (/** @type {number} */ from) =>
        data.getBigUint64(from, true).toString(16).padStart(16, '0');
    const id = `${half(at)}-${half(at + 8)}`;
    return id === ID_ZERO ? undefined : id;
}

/** @param {Field} field @param {Uint8Array} bytes */
function readText(field, bytes) {
    let text = '';
    try {
        text = decoder.decode(bytes);
    } catch {
        malformed(`${field.name} is not valid UTF-8`);
    }
    return text.includes('\0') ? malformed(`${field.name} has a NUL`) : text;
}

/** @param {Field} field @param {Uint8Array} bytes @param {DataView} data @param {number} at
 *  @param {number} size */
function readValue(field, bytes, data, at, size) {
    if (field.type === 'uint') return readInteger(field, data, at, size);
    if (field.type === 'bool')
        return size === 1 && bytes[at] < 2 ? bytes[at] === 1
            : malformed(`${field.name} is neither 0 nor 1`);
    if (field.type === 'id')
        return size === 16 ? readId(data, at) : malformed(`${field.name} is not an id`);
    if (size > field.limit) malformed(`${field.name} is too long`);
    const value = bytes.subarray(at, at + size);
    return field.type === 'text' ? readText(field, value) : value;
}

/** @param {Uint8Array} bytes @param {Field[]} schema
 *  @param {DataView} [data] of `bytes`; the messages of a frame share one, as views are expensive
 *  @param {number} [from] @param {number} [end] @returns {Fields} */
function readFields(bytes, schema, data = viewOf(bytes), from = 0, end = bytes.length) {
    /** @type {Fields} */
    const out = {};
    let at = from, last = 0, next = 0;
    while (at < end) {
        const tag = bytes[at] & 127, isMust = bytes[at] > 127;
        let size = bytes[at + 1], head = 2;
        if (size >= 254) {
            head = size === 254 ? 4 : 6;
            if (at + head > end) malformed('a length is truncated');
            size = size === 254 ? data.getUint16(at + 2, true) : data.getUint32(at + 2, true);
        }
        if (tag <= last) malformed(`tag ${tag} is out of order`);
        if (!(at + head + size <= end)) malformed(`field ${tag} is truncated`);
        while (next < schema.length && schema[next].tag < tag) next++;
        const field = schema[next];
        if (field?.tag === tag) out[field.name] = readValue(field, bytes, data, at + head, size);
        else if (isMust)
            throw new WeftError('VERSION_MISMATCH', `field ${tag} is required but not supported`);
        last = tag;
        at += head + size;
    }
    for (const field of schema)
        if (field.isRequired && !(field.name in out)) malformed(`${field.name} is missing`);
    return out;
}

/** Takes a frame apart. Throws a WeftError if it can't be read.
 *  @param {Uint8Array} frame @returns {Incoming[]} */
export function decodeFrame(frame) {
    const data = viewOf(frame), out = [];
    if (frame.length < ENVELOPE_BYTES || data.getUint32(0, true) !== MAGIC
        || frame[5] !== CLIENT_CHANNEL)
        malformed('not a client frame');
    if (frame[4] !== VERSION)
        throw new WeftError('VERSION_MISMATCH', `the frame has version ${frame[4]}`);
    if (frame.length === ENVELOPE_BYTES) malformed('the frame has no message');
    for (let at = ENVELOPE_BYTES; at < frame.length;) {
        if (at + HEADER_BYTES > frame.length) malformed('a message header is truncated');
        const fieldsAt = at + HEADER_BYTES, bodyAt = fieldsAt + data.getUint16(at + 2, true);
        const end = bodyAt + data.getUint32(at + 4, true), known = kindsByNumber[frame[at]];
        if (end > frame.length) malformed('a message is truncated');
        out.push({
            kind: known?.kind ?? frame[at], flags: frame[at + 1],
            correlation: readLong(data, at + 8),
            fields: known ? readFields(frame, known.schema, data, fieldsAt, bodyAt) : {},
            body: frame.subarray(bodyAt, end), bytes: end - at,
        });
        at = end;
    }
    return out;
}

/** Splits bytes into parts that stand behind their lengths.
 *  @param {Uint8Array} bytes @returns {Uint8Array[]} */
function readParts(bytes) {
    const data = viewOf(bytes), out = [];
    for (let at = 0; at < bytes.length;) {
        if (at + 4 > bytes.length) malformed('a length is truncated');
        const end = at + 4 + data.getUint32(at, true);
        if (end > bytes.length) malformed('a part is truncated');
        out.push(bytes.subarray(at + 4, end));
        at = end;
    }
    return out;
}

/** Reads a run of groups, for example the rows of a listing.
 *  @param {Uint8Array | undefined} bytes @param {Table} table */
export function readGroups(bytes, table) {
    const schema = schemas.get(table) ?? [];
    return readParts(bytes ?? EMPTY).map(group => readFields(group, schema));
}

/** Reads the values of REQUESTS or RESPONSES. All numbers of a pack differ in their lowest six
 *  bits only. @param {Incoming} message
 *  @param {string[]} [paths] receives the path of each request, if the pack has them */
export function readPack(message, paths = []) {
    let values = readParts(message.body);
    if (message.kind === 'REQUESTS' && message.flags & HAS_PATHS) {
        if (values.length % 2 === 1) malformed('a path has no value');
        for (let at = 0; at < values.length; at += 2)
            paths.push(readValue(PATH, values[at], NO_DATA, 0, values[at].length));
        values = values.filter((_, at) => at % 2 === 1);
    }
    const room = PACK_MAX - Number(BigInt(message.correlation) % BigInt(PACK_MAX));
    const fieldsBytes = message.bytes - HEADER_BYTES - message.body.length;
    if (values.length === 0 || values.length > room || fieldsBytes > PACK_FIELDS_MAX)
        malformed(`a pack of ${values.length} values and ${fieldsBytes} bytes of fields`);
    return values;
}

// ---- writing ----

const ENVELOPE = Uint8Array.of(0, 0, 0, 0, VERSION, CLIENT_CHANNEL, 0, 0);
viewOf(ENVELOPE).setUint32(0, MAGIC, true);

/** Bytes that grow. One for all that is written, as nothing is written in two places at once.
 *  @type {{ bytes: Uint8Array, data: DataView, used: number }} */
const scratch = { bytes: new Uint8Array(4096), data: new DataView(new ArrayBuffer(0)), used: 0 };
scratch.data = viewOf(scratch.bytes);

/** @param {number} bytes */
function reserve(bytes) {
    const { used } = scratch;
    if (used + bytes > scratch.bytes.length) {
        const more = new Uint8Array(Math.max(scratch.bytes.length * 2, used + bytes));
        more.set(scratch.bytes.subarray(0, used));
        scratch.bytes = more;
        scratch.data = viewOf(more);
    }
    scratch.used += bytes;
    return used;
}

/** Takes out what was written; a large buffer is not kept. */
function takeWritten() {
    const out = scratch.bytes.slice(0, scratch.used);
    if (scratch.bytes.length > 1 << 20) {
        scratch.bytes = new Uint8Array(4096);
        scratch.data = viewOf(scratch.bytes);
    }
    return out;
}

/** @param {Uint8Array} bytes */
function put(bytes) {
    const at = reserve(bytes.length);
    scratch.bytes.set(bytes, at);
}

/** @param {Field} field @param {number} size */
function putHead(field, size) {
    const at = reserve(size < 254 ? 2 : size < 65536 ? 4 : 6);
    scratch.bytes[at] = field.isMust ? field.tag | 128 : field.tag;
    scratch.bytes[at + 1] = size < 254 ? size : size < 65536 ? 254 : 255;
    if (size >= 65536) scratch.data.setUint32(at + 2, size, true);
    else if (size >= 254) scratch.data.setUint16(at + 2, size, true);
}

/** @param {Field} field @param {number | bigint} value */
function putInteger(field, value) {
    if (!(value >= 0 && value <= field.limit) || (typeof value === 'number' && value % 1 !== 0))
        throw new WeftError('INVALID_ARGUMENT', `${field.name} can't be ${value}`);
    const size = value < 256 ? 1 : value < 65536 ? 2 : value < 2 ** 32 ? 4 : 8;
    putHead(field, size);
    const at = reserve(size);
    if (size === 8) scratch.data.setBigUint64(at, BigInt(value), true);
    else if (size === 4) scratch.data.setUint32(at, Number(value), true);
    else if (size === 2) scratch.data.setUint16(at, Number(value), true);
    else scratch.bytes[at] = Number(value);
}

/** Returns the text if it is a session's id, and throws otherwise. @param {string} id */
export function checkId(id) {
    if (!ID.test(id)) throw new WeftError('INVALID_ARGUMENT', `${id} is not a session id`);
    return id;
}

/** @param {Field} field @param {string} id */
function putId(field, id) {
    checkId(id);
    putHead(field, 16);
    const at = reserve(16);
    scratch.data.setBigUint64(at, BigInt(`0x${id.slice(0, 16)}`), true);
    scratch.data.setBigUint64(at + 8, BigInt(`0x${id.slice(17)}`), true);
}

/** @param {Field[]} schema @param {Fields} fields */
function writeFields(schema, fields) {
    for (const field of schema) {
        const value = fields[field.name];
        if (!field.isRequired && (!value || value.length === 0)) continue;
        if (field.type === 'uint') putInteger(field, value ?? 0);
        else if (field.type === 'id') putId(field, value ?? ID_ZERO);
        else if (field.type === 'bool') {
            putHead(field, 1);
            scratch.bytes[reserve(1)] = value ? 1 : 0;
        } else {
            const isText = field.type === 'text';
            if (value && typeof value !== 'string' && (isText || !ArrayBuffer.isView(value)))
                throw new WeftError('INVALID_ARGUMENT',
                    `${field.name} is ${String(value).slice(0, 60)}, and must be a string`);
            const bytes = typeof value === 'string' ? encoder.encode(value) : value || EMPTY;
            if (bytes.length > field.limit || (isText && bytes.includes(0)))
                throw new WeftError('INVALID_ARGUMENT', `${field.name} has ${bytes.length} bytes `
                    + `or a NUL; ${field.limit} bytes without NUL are allowed`);
            putHead(field, bytes.length);
            put(bytes);
        }
    }
}

/** Writes one message, without an envelope. Throws a WeftError that names a bad field.
 *  @param {Outgoing} message */
export function encodeMessage({ kind, flags = 0, correlation = 0, fields = {}, body = EMPTY }) {
    const { number, table } = KINDS[kind];
    scratch.used = 0;
    reserve(HEADER_BYTES);
    writeFields(schemas.get(table) ?? [], fields);
    const fieldsBytes = scratch.used - HEADER_BYTES;
    if (fieldsBytes > FIELDS_BYTES_MAX)
        throw new WeftError('INVALID_ARGUMENT', `the fields of ${kind} have ${fieldsBytes} bytes`);
    const isLarge = body.length >= LARGE_BYTES;
    if (!isLarge) put(body);
    const { bytes, data } = scratch;
    bytes[0] = number;
    bytes[1] = flags;
    data.setUint16(2, fieldsBytes, true);
    data.setUint32(4, body.length, true);
    data.setBigUint64(8, BigInt(correlation), true);
    return isLarge ? takeLarge(body) : takeWritten();
}

/** Takes out what was written, followed by a large body. An envelope precedes the result in its
 *  buffer, so that it needs no further copy if it is alone in its frame.
 *  @param {Uint8Array} body */
function takeLarge(body) {
    const frame = new Uint8Array(ENVELOPE_BYTES + scratch.used + body.length);
    frame.set(ENVELOPE);
    frame.set(scratch.bytes.subarray(0, scratch.used), ENVELOPE_BYTES);
    frame.set(body, ENVELOPE_BYTES + scratch.used);
    return frame.subarray(ENVELOPE_BYTES);
}

/** Joins the results of encodeMessage into a frame. @param {Uint8Array[]} messages */
export function makeFrame(messages) {
    const [first] = messages;
    if (messages.length === 1 && first.length > LARGE_BYTES && first.byteOffset === ENVELOPE_BYTES)
        return new Uint8Array(first.buffer);
    scratch.used = 0;
    put(ENVELOPE);
    messages.forEach(put);
    return takeWritten();
}

/** Writes a run of groups. @param {Fields[]} rows @param {Table} table */
export function writeGroups(rows, table) {
    scratch.used = 0;
    for (const row of rows) {
        const at = reserve(4);
        writeFields(schemas.get(table) ?? [], row);
        scratch.data.setUint32(at, scratch.used - at - 4, true);
    }
    return takeWritten();
}
