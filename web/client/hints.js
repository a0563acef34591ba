// hints.js - what a program means that uses the words of other systems. Names weft's words.

const HINTS_MAX = 100; // a program may make selectors of what its users type
/** @type {Set<string>} */ const given = new Set();

const OPTIONS = new Set(['principal', 'credentials', 'properties', 'reconnect', 'inOrder',
    'connectTimeout', 'wait', 'retry', 'timeout', 'signal', 'WebSocket', 'name', 'fresh', 'expiry',
    'will', 'deltas', 'window', 'debug', 'onFailure', 'aroundRequest', 'aroundHandler',
    'exposeErrors', 'silence']);
const OTHER_OPTIONS = /** @type {Record<string, string>} */ ({
    user: 'principal', username: 'principal', password: 'credentials', token: 'credentials',
});
const EVENTS = new Set(['state', 'ended', 'pushed', 'permissions']);

/** Says it once on the console. @param {string} text */
export function hint(text) {
    if (given.has(text) || given.size >= HINTS_MAX) return;
    given.add(text);
    console.warn(`weft: ${text}`);
}

/** Returns the options of connect() under weft's names. @param {Record<string, any>} options
 *  @returns {import('./weft.js').Options} */
export function readOptions(options) {
    /** @type {Record<string, any>} */
    const read = {};
    for (const name in options) {
        const own = Object.hasOwn(OTHER_OPTIONS, name) ? OTHER_OPTIONS[name] : name;
        read[own] = options[own] ?? options[name];
        if (!OPTIONS.has(own))
            hint(`connect() has no option "${name}". Options: ${[...OPTIONS].join(', ')}`);
    }
    return read;
}

/** @param {string} name */
export function checkEvent(name) {
    if (!EVENTS.has(name))
        hint(`there is no event "${name}": nothing will call this function. on('state', ..) `
            + "reports connections, on('ended', ..) revoked permissions. "
            + 'For a topic use subscribe()');
}

/** Returns what a selector of MQTT or NATS, or with `*`, is here. @param {string} selector */
export function translated(selector) {
    const parts = selector.split(selector.includes('/') ? '/' : '.'), last = parts.length - 1;
    const own = parts.map((part, at) => part === '*' ? '+'
        : at === last && (part === '#' || part === '>') ? '**' : part);
    return own.some((part, at) => part !== parts[at]) ? own.join('/') : selector;
}

/** Returns the selector. @param {string} selector */
export function checkSelector(selector) {
    if (typeof selector !== 'string') return selector; // the call itself names that
    const own = translated(selector);
    if (own !== selector)
        hint(`"${selector}" does not use weft's wildcards. Use "${own}": + matches one segment, `
            + 'and a final ** matches everything at and below');
    return selector;
}
