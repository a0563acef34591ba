// format.js - numbers, times and values for people.
import { typed } from '../client/weft.js';

const LINE_CHARACTERS = 200;

/** @param {number} value */
export function count(value) {
    if (value >= 1e6) return `${(value / 1e6).toFixed(1)} M`;
    if (value >= 1e5) return `${Math.round(value / 1e3)} k`;
    return Math.round(value).toLocaleString('en').replace(/,/g, '\u202f');
}

/** Like count(), but a small rate does not look like none. @param {number} value */
export function rareCount(value) {
    return value > 0 && value < 1 ? '< 1' : count(value);
}

/** @param {number} value @param {string} one @param {string} [many] */
export function some(value, one, many = `${one}s`) {
    return `${count(value)} ${value === 1 ? one : many}`;
}

/** @param {number} us */
export function duration(us) {
    if (us >= 1e6) return `${(us / 1e6).toFixed(1)} s`;
    if (us >= 1e3) return `${(us / 1e3).toFixed(us < 1e4 ? 1 : 0)} ms`;
    return `${Math.round(us)} µs`;
}

/** @param {number} seconds */
export function age(seconds) {
    if (seconds < 90) return `${Math.max(0, Math.round(seconds))} s`;
    if (seconds < 5400) return `${Math.round(seconds / 60)} min`;
    if (seconds < 172800) return `${Math.round(seconds / 3600)} h`;
    return `${Math.round(seconds / 86400)} d`;
}

/** Describes the time that a value has left; empty if it does not expire. @param {number} [ms] */
export function expiry(ms) {
    return ms ? `expires in ${age(Math.ceil(ms / 1000))}` : '';
}

/** Today a time, else also the day. @param {number} ms since 1970 */
export function moment(ms) {
    const at = new Date(ms), time = at.toTimeString().slice(0, 8);
    return at.toDateString() === new Date().toDateString() ? time
        : `${at.toLocaleDateString('en', { day: 'numeric', month: 'short' })} ${time.slice(0, 5)}`;
}

/** Cuts a name in its middle: names of nodes and users differ at both ends.
 *  @param {string} name @param {number} characters */
export function fit(name, characters) {
    const half = Math.max(1, (characters - 1) >> 1);
    return name.length <= characters ? name : `${name.slice(0, half)}…${name.slice(-half)}`;
}

/** @param {number} value */
export function bytes(value) {
    if (value < 1024) return some(value, 'byte');
    return value < 1048576 ? `${(value / 1024).toFixed(1)} KiB`
        : `${(value / 1048576).toFixed(1)} MiB`;
}

/** @param {number} part of 1 */
export function percent(part) {
    if (part === 0) return '0';
    return part < 0.0001 ? '< 0.01 %' : `${(part * 100).toFixed(part < 0.1 ? 2 : 0)} %`;
}

/** Quotes a text for a session filter. @param {string} text */
export function quote(text) {
    return `'${text.replace(/['"\\]/g, '\\$&')}'`;
}

/** Reads what was typed as a value of that type. @param {string} text
 *  @param {import('../client/weft.js').Type} type */
export function parse(text, type) {
    if (type === 'string') return typed(type, text);
    if (type === 'int64') return typed(type, BigInt(text.trim()));
    if (type === 'double') {
        if (text.trim() === '' || Number.isNaN(Number(text)))
            throw new Error(`"${text}" is not a number`);
        return typed(type, Number(text));
    }
    return typed('json', JSON.parse(text));
}

/** A whole value as text. @param {any} value */
export function whole(value) {
    if (value instanceof Uint8Array) {
        const hex = [...value.subarray(0, 4096)].map(byte => byte.toString(16).padStart(2, '0'));
        return hex.join(' ') + (value.length > 4096 ? ' …' : '');
    }
    return typeof value === 'string' ? value : String(JSON.stringify(value, null, 2) ?? value);
}

/** A value in one line. @param {any} value */
export function brief(value) {
    if (value instanceof Uint8Array) return some(value.length, 'byte');
    const text = typeof value === 'string' ? value : String(JSON.stringify(value) ?? value);
    return text.length > LINE_CHARACTERS ? `${text.slice(0, LINE_CHARACTERS)} …` : text;
}
