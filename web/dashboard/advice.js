// advice.js - finds likely mistakes in a valid filter. mesh/filter/advice.c has the same rules and
// messages, and explains them.
const FIXED = ['$Claims', '$ClientIP', '$ClientType', '$Connector', '$Country', '$Environment',
    '$Language', '$Latitude', '$Longitude', '$Name', '$Principal', '$Roles', '$ServerName',
    '$SessionId', '$StartTime', '$Transport'];
const TOKEN = /'(?:\\.|[^'\\])*'|"(?:\\.|[^"\\])*"|[^ \t\r\n'"()[\],]+/gs;
const LONG_KEY = 8, WARNINGS_MAX = 8;

/** @param {string} key */
function fold(key) {
    return key.slice(1).replace(/[_-]/g, '').toLowerCase();
}

/** Returns whether that many edits turn one text into the other.
 *  @param {string} a @param {string} b @param {number} edits @returns {boolean} */
function isWithin(a, b, edits) {
    if (a === '' || b === '' || edits === 0) return a === b || a.length + b.length <= edits;
    if (a[0] === b[0]) return isWithin(a.slice(1), b.slice(1), edits);
    const skips = [[1, 1], [1, 0], [0, 1], ...a[0] === b[1] && a[1] === b[0] ? [[2, 2]] : []];
    return skips.some(([i, j]) => isWithin(a.slice(i), b.slice(j), edits - 1));
}

/** @param {string} key */
function describeUnknown(key) {
    const intended = fold(key) === 'clientid' ? '$Name' : FIXED.find(fixed =>
        isWithin(fold(key), fold(fixed), fold(fixed).length >= LONG_KEY ? 2 : 1));
    return `no session has the key ${key}; `
        + (intended ? `did you mean ${intended}?` : "only weft's fixed keys begin with $");
}

/** @param {string} key @param {string[]} values without their quotes */
function checkValues(key, values) {
    if (key === '$Roles' && values.some(value => value.trim() !== '' && !value.includes('"')))
        return 'without inner quotes, a value of $Roles means no roles at all; write hasRoles '
            + `'admin' for one role, or '"admin"' for the exact set`;
    if (key === '$ClientIP' && values.some(value => /[/*]/.test(value)))
        return '$ClientIP is compared with single addresses; for a network, use matches';
    return '';
}

/** Returns the distinct messages about doubtful terms. @param {string} filter */
export function findWarnings(filter) {
    /** @type {string[]} */
    const tokens = filter.match(TOKEN) ?? [];
    const warnings = tokens.map((key, at) => {
        if (FIXED.includes(`$${key}`))
            return `${key} is an application's property; did you mean $${key}?`;
        if (key[0] !== '$') return '';
        if (!FIXED.includes(key)) return describeUnknown(key);
        if (!/^(is|eq|ne|in)$/i.test(tokens[at + 1] ?? '')) return '';
        const rest = tokens.slice(at + 2), end = rest.findIndex(token => !/^['"]/.test(token));
        const values = end < 0 ? rest : rest.slice(0, end);
        return checkValues(key, values.map(value => value.slice(1, -1)));
    });
    return [...new Set(warnings)].filter(Boolean).slice(0, WARNINGS_MAX);
}
