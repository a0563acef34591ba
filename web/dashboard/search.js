// search.js - makes a session filter of what people type. Plain words match any part of what weft
// knows of a session, and the beginning of its id; the filter language works too.
import { quote } from './format.js';

const FIXED = ['$Principal', '$Name', '$ServerName', '$ClientIP', '$Roles'];
const ID = /^[\da-f]{4}[\da-f-]*$/i; // or its beginning; a letter or two are in most ids
const TRANSPORT = /^(mqtt|http|websocket)$/i; // only whole: most sessions share one
const KEYS_MAX = 12; // each one costs every node a comparison for each session and word
const LANGUAGE = /^(\(|(not|has|hasroles)\b|all$|[^\s"'()[\],]+\s+(is|eq|ne|in|matches)\b)/i;

/** @param {string} text */
export function isFilter(text) {
    return LANGUAGE.test(text.trim());
}

/** @param {string} text @param {string[]} keys of the sessions' own properties */
export function toFilter(text, keys) {
    if (isFilter(text)) return text;
    const words = text.match(/"[^"]*"|[^\s"]+/g) ?? [];
    const tests = words.map(word => word.replaceAll('"', '')).filter(Boolean).map(word => {
        const escaped = word.replace(/[^\p{L}\p{N}_]/gu, '\\$&');
        const parts = [...FIXED, ...keys.slice(0, KEYS_MAX)]
            .map(key => `${key} matches ${quote(`(?is).*${escaped}.*`)}`);
        if (TRANSPORT.test(word)) parts.push(`$Transport is ${quote(word.toLowerCase())}`);
        if (ID.test(word)) parts.push(`$SessionId matches ${quote(`(?is)${escaped}.*`)}`);
        return `(${parts.join(' or ')})`;
    });
    return tests.join(' and ') || 'all';
}

/** Accepts MQTT's spelling of a selector: a final `#`, and empty levels, as in `/a/#`.
 *  @param {string} text @param {boolean} [isMqtt] outer slashes count even without a `#` */
export function toSelector(text, isMqtt = /(^|\/)#$/.test(text)) {
    if (!isMqtt || text === '') return text;
    return text.replace(/(^|\/)#$/, '$1**').split('/').map(level => level || '#e').join('/');
}
