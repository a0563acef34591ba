// codec.js - turns messages into bytes and back, by the tables in wire.js. It does not know what
// a message means.
//
// An integer is a number while that is exact, else a bigint. Fields that are zero, false or empty
// are absent. Bytes that were read are views of the frame they came in, so programs get them
// only through values.js.
import { mistake, WeftError } from './errors.js';
import { takeBuffer } from './pool.js';
import { KINDS, TABLES } from './wire.js';

/**
 * @typedef {keyof typeof KINDS} Kind
 * @typedef {keyof typeof TABLES} Table
 * @typedef {{ [name: string]: any }} Fields
 * @typedef {Uint8Array | string} Body a string is sent as UTF-8
 * @typedef {{ kind: Kind, flags?: number, correlation?: number | bigint, fields?: Fields,
 *             body?: Body }} Outgoing its fields may also be the result of encodeFields()
 * @typedef {{ kind: Kind | number, flags: number, correlation: number | bigint, fields: Fields,
 *             body: Uint8Array, bytes: number }} Incoming
 * @typedef {{ tag: number, name: string, type: string, isRequired: boolean, isMust: boolean,
 *             limit: number, seen?: Uint8Array, seenBytes: number, seenValue?: string }} Field
 *     seen: the bytes of the text or id that was read last
 * @typedef {{ fields: Field[], places: Map<string, number>, required: number }} Schema
 * @typedef {{ bytes: Uint8Array, from: number, to: number, tail: Uint8Array }} Encoded
 *     a message: a range of `bytes`, followed by `tail`, which is a large body
 */

export const WANTS_ANSWER = 1, MERGEABLE = 2, HAS_PATHS = 8, HAS_NUMBERS = 16;
export const EMPTY = new Uint8Array(0);
const VERSION = 1, CLIENT_CHANNEL = 1, MAGIC = 0x54464557;
const ENVELOPE_BYTES = 8, HEADER_BYTES = 16, PACK_MAX = 64, PACK_FIELDS_MAX = 512;
const FIELDS_BYTES_MAX = 65535;
// A buffer costs more than a small message, so these share one. A large body gets its own.
const SLAB_BYTES = 64 * 1024;
export const LARGE_BYTES = 8 * 1024;
const SHORT_BYTES = 80; // up to here, a loop is cheaper than a call of the encoder or decoder
export const ID_ZERO = '0000000000000000-0000000000000000'; // means none
const ID = /^[0-9a-f]{16}-[0-9a-f]{16}$/;

/** @type {Record<string, string>} */
const TYPES = { u: 'uint', f: 'bool', i: 'id', t: 'text', b: 'bytes' };

const encoder = new TextEncoder();
const decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

const schemas = new Map(Object.entries(TABLES).map(([name, rows]) => [name, parseTable(rows)]));
const schemaOf = (/** @type {unknown} */ table) => schemas.get(`${table}`) ?? parseTable('');
const kinds = new Map(Object.entries(KINDS).map(([kind, [number, table]]) =>
    [kind, { kind: /** @type {Kind} */ (kind), number: Number(number), schema: schemaOf(table) }]));
/** @type {{ kind: Kind, schema: Schema }[]} */
const kindsByNumber = [];
for (const known of kinds.values()) kindsByNumber[known.number] = known;
const [PATH] = schemaOf('request').fields;

/** @param {string} rows @returns {Schema} */
function parseTable(rows) {
    let last = 0;
    const fields = [...rows.matchAll(/(\d*) ?(\w+)([!?]?) ([a-z])(\d*) ?(\d*)/g)].map(
        ([, tag, name, need, type, bits, limit]) => ({
            tag: last = Number(tag) || last + 1, name: intern(name), type: TYPES[type],
            isRequired: need === '!', isMust: need === '?',
            limit: Number(limit) || 2 ** Number(bits) - 1 || Infinity,
            seen: undefined, seenBytes: -1, seenValue: undefined,
        }));
    return {
        fields, places: new Map(fields.map(({ name }, at) => [name, at])),
        required: fields.filter(field => field.isRequired).length,
    };
}

/** Returns the text as the key of an object, which engines compare by identity.
 *  @param {string} text */
function intern(text) {
    return Object.keys({ [text]: 0 })[0];
}

/** @param {string} text @returns {never} */
function malformed(text) {
    throw new WeftError('INVALID_MESSAGE', text);
}

/** @param {Uint8Array} bytes */
export function viewOf(bytes) {
    return new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}

/** Returns the bytes in a buffer of their own. @param {Body} body */
export function copyOf(body) {
    return typeof body === 'string' ? encoder.encode(body) : new Uint8Array(body);
}

/** Returns the bytes themselves if they fill their buffer, and else a copy that does.
 *  @param {Uint8Array} bytes */
export function unshared(bytes) {
    return bytes.length > SHORT_BYTES && bytes.length === bytes.buffer.byteLength ? bytes
        : new Uint8Array(bytes);
}

/** @param {Uint8Array[]} parts */
export function sizeOf(parts) {
    return parts.reduce((sum, { length }) => sum + length, 0);
}

/** Copies parts into one buffer. @param {Uint8Array[]} parts
 *  @param {Uint8Array} [whole] @returns {Uint8Array<any>} */
export function join(parts, whole = new Uint8Array(sizeOf(parts)), at = 0) {
    let end = at;
    for (const part of parts) {
        whole.set(part, end);
        end += part.length;
    }
    return whole;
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

const HEX = Array.from({ length: 256 }, (_, byte) => byte.toString(16).padStart(2, '0'));

/** @param {Uint8Array} bytes two little-endian halves */
function readId(bytes) {
    let id = '';
    for (let at = 0; at < 16; at++) id += (at === 8 ? '-' : '') + HEX[bytes[at ^ 7]];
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

/** Reads a text or an id. Most repeat the field's last one, which needs no decoding then.
 *  @param {Field} field @param {Uint8Array} bytes @param {number} at @param {number} size */
function readString(field, bytes, at, size) {
    const seen = field.seen ??= new Uint8Array(SHORT_BYTES), isId = field.type === 'id';
    if (size === field.seenBytes) {
        let same = 0;
        while (same < size && seen[same] === bytes[at + same]) same++;
        if (same === size) return field.seenValue;
    }
    if (isId && size !== 16) malformed(`${field.name} is not an id`);
    if (size > field.limit) malformed(`${field.name} is too long`);
    const view = bytes.subarray(at, at + size), value = isId ? readId(view) : readText(field, view);
    if (size <= SHORT_BYTES) {
        seen.set(view);
        field.seenBytes = size;
        field.seenValue = value;
    }
    return value;
}

/** @param {Field} field @param {Uint8Array} bytes @param {DataView} data @param {number} at
 *  @param {number} size */
function readValue(field, bytes, data, at, size) {
    if (field.type === 'uint') return readInteger(field, data, at, size);
    if (field.type === 'bool')
        return size === 1 && bytes[at] < 2 ? bytes[at] === 1
            : malformed(`${field.name} is neither 0 nor 1`);
    if (field.type === 'text' || field.type === 'id') return readString(field, bytes, at, size);
    if (size > field.limit) malformed(`${field.name} is too long`);
    return bytes.subarray(at, at + size);
}

/** @param {Schema} schema @param {Uint8Array} bytes
 *  @param {DataView} data of `bytes`; the messages of a frame share one, as views are expensive
 *  @param {number} from @param {number} end @returns {Fields} */
function readFields({ fields, required }, bytes, data, from, end) {
    /** @type {Fields} */
    const out = {};
    let at = from, last = 0, next = 0, missing = required;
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
        while (next < fields.length && fields[next].tag < tag) next++;
        const field = fields[next];
        if (field?.tag === tag) {
            out[field.name] = readValue(field, bytes, data, at + head, size);
            if (field.isRequired) missing--;
        } else if (isMust) {
            throw new WeftError('VERSION_MISMATCH', `field ${tag} is required but not supported`);
        }
        last = tag;
        at += head + size;
    }
    if (missing > 0)
        malformed(`${fields.find(one => one.isRequired && !(one.name in out))?.name} is missing`);
    return out;
}

/** Takes a frame's bytes in order. */
export class Reader {
    at = 0;

    /** @param {Uint8Array} bytes */
    constructor(bytes, left = bytes.length) {
        this.bytes = bytes;
        this.data = viewOf(bytes);
        this.left = left;
    }

    /** Returns where the next bytes are in `bytes` and `data`, which this may replace.
     *  @param {number} size */
    take(size) {
        if (size > this.left) malformed('a message is truncated');
        this.left -= size;
        this.at += size;
        return this.at - size;
    }

    /** @param {number} size */
    takeBody(size) {
        const at = this.take(size);
        return size > 0 ? this.bytes.subarray(at, at + size) : EMPTY;
    }
}

/** Takes a frame apart. Throws a WeftError if it can't be read.
 *  @param {Uint8Array | Reader} frame @returns {Incoming[]} */
export function decodeFrame(frame) {
    const reader = frame instanceof Reader ? frame : new Reader(frame), out = [];
    if (reader.left < ENVELOPE_BYTES) malformed('not a client frame');
    reader.take(ENVELOPE_BYTES);
    if (reader.data.getUint32(0, true) !== MAGIC || reader.bytes[5] !== CLIENT_CHANNEL)
        malformed('not a client frame');
    if (reader.bytes[4] !== VERSION)
        throw new WeftError('VERSION_MISMATCH', `the frame has version ${reader.bytes[4]}`);
    if (reader.left === 0) malformed('the frame has no message');
    while (reader.left > 0) {
        const at = reader.take(HEADER_BYTES), { bytes, data } = reader;
        const fieldsBytes = data.getUint16(at + 2, true), bodyBytes = data.getUint32(at + 4, true);
        if (fieldsBytes + bodyBytes > reader.left) malformed('a message is truncated');
        const known = kindsByNumber[bytes[at]], fieldsAt = reader.take(fieldsBytes);
        const fields = !known ? {}
            : readFields(known.schema, reader.bytes, reader.data, fieldsAt, fieldsAt + fieldsBytes);
        out.push({
            kind: known?.kind ?? bytes[at], flags: bytes[at + 1],
            correlation: readLong(data, at + 8), fields, body: reader.takeBody(bodyBytes),
            bytes: HEADER_BYTES + fieldsBytes + bodyBytes,
        });
    }
    return out;
}

/** Reads the parts of bytes that stand behind their lengths. @template T @param {Uint8Array} bytes
 *  @param {(from: number, end: number, data: DataView) => T} read */
function readParts(bytes, read) {
    const data = viewOf(bytes), out = [];
    for (let at = 0; at < bytes.length;) {
        if (at + 4 > bytes.length) malformed('a length is truncated');
        const end = at + 4 + data.getUint32(at, true);
        if (end > bytes.length) malformed('a part is truncated');
        out.push(read(at + 4, end, data));
        at = end;
    }
    return out;
}

/** Reads a run of groups, for example the rows of a listing.
 *  @param {Uint8Array | undefined} bytes @param {Table} table */
export function readGroups(bytes, table) {
    return !bytes ? []
        : readParts(bytes, (at, end, data) => readFields(schemaOf(table), bytes, data, at, end));
}

/** Reads the values of REQUESTS or RESPONSES. Consecutive numbers of a pack differ in their lowest
 *  six bits only. @param {Incoming} message
 *  @param {(string | number)[]} [labels] receives the path or the number of each, if it has them */
export function readPack({ kind, flags, correlation, body, bytes }, labels = []) {
    const labelled = flags & (kind === 'REQUESTS' ? HAS_PATHS : HAS_NUMBERS);
    /** @type {Uint8Array[]} */
    const values = [];
    const view = viewOf(labelled === HAS_NUMBERS ? body : EMPTY);
    readParts(body, (from, end) => {
        if (!labelled || labels.length > values.length) values.push(body.subarray(from, end));
        else if (kind === 'REQUESTS') labels.push(readString(PATH, body, from, end - from) ?? '');
        else if (end - from === 8) labels.push(Number(view.getBigUint64(from, true)));
        else malformed('a number of a pack is not 8 bytes');
    });
    if (labels.length > values.length) malformed('a path or number has no value');
    const room = labelled === HAS_NUMBERS ? PACK_MAX : PACK_MAX - (typeof correlation === 'number'
        ? correlation % PACK_MAX : Number(correlation % BigInt(PACK_MAX)));
    const fieldsBytes = bytes - HEADER_BYTES - body.length;
    if (values.length === 0 || values.length > room || fieldsBytes > PACK_FIELDS_MAX)
        malformed(`a pack of ${values.length} values and ${fieldsBytes} bytes of fields`);
    return values;
}

// ---- writing ----

/** @type {Uint8Array} */
export const ENVELOPE = Uint8Array.of(0, 0, 0, 0, VERSION, CLIENT_CHANNEL, 0, 0);
viewOf(ENVELOPE).setUint32(0, MAGIC, true);

/** Returns the text if it is a session's id, and throws otherwise. @param {string} id */
export function checkId(id) {
    if (!ID.test(id)) throw mistake(`${id} is not a session id`);
    return id;
}

/** Copies a body into a buffer of the pool. @param {Body} body */
function copyLarge(body) {
    const room = new Uint8Array(takeBuffer(body.length));
    if (typeof body !== 'string') return join([body], room).subarray(0, body.length);
    const { read, written } = encoder.encodeInto(body, room), begun = room.subarray(0, written);
    return read === body.length ? begun : join([begun, encoder.encode(body.slice(read))]);
}

/** Encodes messages one after the other into slabs, which are never overwritten. */
export class Writer {
    #bytes = EMPTY;
    #data = viewOf(EMPTY);
    #from = 0; // of what is being written
    #at = 0;

    /** Encodes a message, without an envelope. Throws a WeftError that names a bad field.
     *  @param {Outgoing} message @returns {Encoded} */
    message({ kind, flags = 0, correlation = 0, fields, body = EMPTY }) {
        const { number, schema } = /** @type {{ number: number, schema: Schema }} */ (
            kinds.get(kind));
        this.#at = this.#from;
        this.#reserve(HEADER_BYTES);
        if (fields instanceof Uint8Array) this.#put(fields);
        else this.#putFields(schema, fields);
        const fieldsBytes = this.#at - this.#from - HEADER_BYTES;
        if (fieldsBytes > FIELDS_BYTES_MAX)
            throw mistake(`the fields of ${kind} have ${fieldsBytes} bytes`);
        const tail = body.length >= LARGE_BYTES ? copyLarge(body) : EMPTY;
        const bodyBytes = tail.length || this.#put(body);
        const bytes = this.#bytes, data = this.#data, from = this.#from;
        bytes[from] = number;
        bytes[from + 1] = flags;
        data.setUint16(from + 2, fieldsBytes, true);
        data.setUint32(from + 4, bodyBytes, true);
        this.#setLong(from + 8, correlation);
        this.#from = this.#at;
        return { bytes, from, to: this.#at, tail };
    }

    /** Returns a run of groups, in a buffer of its own. @param {Fields[]} rows
     *  @param {Table} table */
    groups(rows, table) {
        this.#at = this.#from;
        for (const row of rows) {
            const offset = this.#reserve(4) - this.#from;
            this.#putFields(schemaOf(table), row);
            this.#data.setUint32(this.#from + offset, this.#at - this.#from - offset - 4, true);
        }
        const groups = this.#bytes.slice(this.#from, this.#at);
        if (this.#bytes.length > SLAB_BYTES) this.#from = this.#bytes.length; // not worth keeping
        return groups;
    }

    /** Returns the position of so many further bytes. What is being written may move to a new slab.
     *  @param {number} size */
    #reserve(size) {
        if (this.#at + size > this.#bytes.length) {
            const begun = this.#bytes.subarray(this.#from, this.#at);
            this.#bytes = new Uint8Array(Math.max(2 * begun.length + size,
                Math.min(2 * this.#bytes.length + 1024, SLAB_BYTES)));
            this.#bytes.set(begun);
            this.#data = viewOf(this.#bytes);
            this.#from = 0;
            this.#at = begun.length;
        }
        this.#at += size;
        return this.#at - size;
    }

    /** Returns the number of bytes. @param {Body} body */
    #put(body) {
        const isText = typeof body === 'string';
        const at = this.#reserve(isText ? 3 * body.length : body.length), bytes = this.#bytes;
        let size = body.length;
        if (!isText) {
            if (size > 0) bytes.set(body, at);
        } else if (size > SHORT_BYTES || !this.#setAscii(at, body)) {
            size = encoder.encodeInto(body, bytes.subarray(at)).written;
        }
        this.#at = at + size;
        return size;
    }

    /** Returns false if the text has a NUL or is not ASCII. @param {number} at
     *  @param {string} text */
    #setAscii(at, text) {
        const bytes = this.#bytes;
        for (let next = 0; next < text.length; next++) {
            const code = text.charCodeAt(next);
            if (code === 0 || code > 127) return false;
            bytes[at + next] = code;
        }
        return true;
    }

    /** @param {number} at @param {number | bigint} value */
    #setLong(at, value) {
        if (typeof value === 'bigint') return this.#data.setBigUint64(at, value, true);
        this.#data.setUint32(at, value, true);
        return this.#data.setUint32(at + 4, value / 2 ** 32, true);
    }

    /** Writes a field's tag and length, and returns the position of its value.
     *  @param {Field} field @param {number} size */
    #putHead(field, size) {
        const head = size < 254 ? 2 : size < 65536 ? 4 : 6, at = this.#reserve(head + size);
        this.#bytes[at] = field.isMust ? field.tag | 128 : field.tag;
        this.#bytes[at + 1] = head === 2 ? size : head === 4 ? 254 : 255;
        if (head === 6) this.#data.setUint32(at + 2, size, true);
        else if (head === 4) this.#data.setUint16(at + 2, size, true);
        return at + head;
    }

    /** @param {Field} field @param {number | bigint} value */
    #putInteger(field, value) {
        if (!(value >= 0 && value <= field.limit) || (typeof value === 'number' && value % 1 !== 0))
            throw mistake(`${field.name} can't be ${value}`);
        const size = value < 256 ? 1 : value < 65536 ? 2 : value < 2 ** 32 ? 4 : 8;
        const at = this.#putHead(field, size);
        if (size === 8) this.#setLong(at, typeof value === 'number' ? value : BigInt(value));
        else if (size === 4) this.#data.setUint32(at, Number(value), true);
        else if (size === 2) this.#data.setUint16(at, Number(value), true);
        else this.#bytes[at] = Number(value);
    }

    /** @param {Field} field @param {string} id */
    #putId(field, id) {
        checkId(id);
        const at = this.#putHead(field, 16);
        this.#setLong(at, BigInt(`0x${id.slice(0, 16)}`));
        this.#setLong(at + 8, BigInt(`0x${id.slice(17)}`));
    }

    /** @param {Field} field @param {any} value */
    #putBytes(field, value) {
        const isText = field.type === 'text', isString = typeof value === 'string';
        if (isString && value.length <= Math.min(field.limit, SHORT_BYTES)) {
            if (this.#setAscii(this.#putHead(field, value.length), value)) return;
            this.#at -= 2 + value.length;
        }
        if (!isString && (isText || !ArrayBuffer.isView(value)))
            throw mistake(`${field.name} is ${String(value).slice(0, 60)}, and must be a string`);
        const bytes = isString ? encoder.encode(value) : /** @type {Uint8Array} */ (value);
        if (!(bytes.length <= field.limit) || (isText && bytes.includes(0)))
            throw mistake(`${field.name} has ${bytes.length} bytes `
                + `or a NUL; ${field.limit} bytes without NUL are allowed`);
        const at = this.#putHead(field, bytes.length);
        this.#bytes.set(bytes, at);
    }

    /** @param {Schema} schema @param {Fields | undefined} given */
    #putFields({ fields, places }, given) {
        // Enumerating the few that are given is much cheaper than looking each one up by its name.
        const values = new Array(fields.length);
        for (const name in given) {
            const value = given[name], place = value ? places.get(name) : undefined;
            if (place !== undefined) values[place] = value;
        }
        for (let place = 0; place < fields.length; place++) {
            const field = fields[place], value = values[place];
            if (!field.isRequired && (!value || (typeof value === 'object' && value.length === 0)))
                continue;
            if (field.type === 'uint') this.#putInteger(field, value ?? given?.[field.name] ?? 0);
            else if (field.type === 'bool') this.#putInteger(field, value ? 1 : 0);
            else if (field.type === 'id') this.#putId(field, value ?? ID_ZERO);
            else this.#putBytes(field, value ?? '');
        }
    }
}

const writer = new Writer(); // for what no outbox holds

/** Encodes one message, as Writer does. @param {Outgoing} message */
export function encodeMessage(message) {
    const { bytes, from, to, tail } = writer.message(message), head = bytes.subarray(from, to);
    return tail.length > 0 ? join([head, tail]) : head;
}

/** Encodes fields for many messages. @param {Fields} fields @param {Table} table */
export function encodeFields(fields, table) {
    return writeGroups([fields], table).slice(4);
}

/** Joins encoded messages into a frame. @param {Uint8Array[]} parts */
export function makeFrame(parts) {
    return join([ENVELOPE, ...parts]);
}

/** Writes a run of groups. @param {Fields[]} rows @param {Table} table */
export function writeGroups(rows, table) {
    return writer.groups(rows, table);
}
