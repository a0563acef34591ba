// resolver.js - under Node.js, looks up the addresses of a name and connects to a chosen one. A
// WebSocket by itself takes the first address that accepts TCP, even if that node drains. The Host
// header and the certificate check still use the name. Browsers offer no such choice.
// It replaces Node's own WebSocket with that of socket.js, which is faster. Bundlers for browsers
// take browser.js instead.
// It also finds a WebSocket's TCP connection, because Node's own class cannot abort it.
import { NodeSocket } from './socket.js';

const PROTOCOL = 'weft.1';
const platform = /** @type {any} */ (globalThis);
// Where undici, which implements Node's WebSocket, keeps the global dispatcher for each version of
// its handler interface. A program that imports the package undici may have both.
const DISPATCHERS = [1, 2].map(version => Symbol.for(`undici.globalDispatcher.${version}`));
const DIRECT = new Set(['Agent', 'Dispatcher1Wrapper']);

/** @typedef {{ bytesRead?: number, destroy?: () => void }} Stream */
/** @type {WeakMap<WebSocket, Stream>} */ const streams = new WeakMap();

/** Returns whether the class is that of the package `ws`. @param {typeof WebSocket} Socket */
function isPackage(Socket) {
    return 'terminate' in (Socket.prototype ?? {});
}

/** Returns the global dispatchers, the older interface first. */
function dispatchers() {
    return DISPATCHERS.map(key => platform[key]).filter(Boolean);
}

/** Returns whether the class is undici's. Test environments replace the global class with others,
 *  which take no options. @param {typeof WebSocket} Socket @returns {boolean} */
function isUndici(Socket) {
    return dispatchers().length > 0 && String(Socket).includes('WebSocketInit');
}

/** Returns whether the class is Node's own, and the program has installed no proxy.
 *  @param {typeof WebSocket} Socket */
function isDirect(Socket) {
    return Socket === platform.WebSocket && dispatchers().length > 0
        && dispatchers().every(({ constructor }) => DIRECT.has(constructor.name));
}

/** Returns the TCP or TLS connection of a WebSocket that has opened, if the platform shows it.
 *  @param {WebSocket} socket @returns {Stream | undefined} */
export function streamOf(socket) {
    return streams.get(socket) ?? /** @type {any} */ (socket)._socket;
}

/** Returns the IP addresses of the URL's host, or one empty string if there is no choice.
 *  @param {typeof WebSocket} Socket @param {string} url @returns {Promise<string[]>} */
export async function resolve(Socket, url) {
    const { hostname } = new URL(url);
    const canChoose = platform.process?.versions?.node
        && (isPackage(Socket) || isDirect(Socket));
    if (!canChoose || /^\[|^[\d.]+$/.test(hostname)) return [''];
    try {
        const { lookup } = platform.process.getBuiltinModule('node:dns/promises');
        /** @type {{ address: string }[]} */
        const found = await lookup(hostname, { all: true });
        return found.length > 1 ? [...new Set(found.map(({ address }) => address))] : [''];
    } catch {
        return ['']; // the WebSocket reports the error, or has a proxy that knows the name
    }
}

/** Opens a WebSocket. @param {typeof WebSocket} Socket @param {string} url
 *  @param {string} address from resolve() @returns {WebSocket} */
export function openSocket(Socket, url, address) {
    if (!address && !isUndici(Socket)) return new Socket(url, PROTOCOL);
    const Class = /** @type {any} */ (Socket), family = address.includes(':') ? 6 : 4;
    if (isPackage(Socket)) {
        /** @type {(name: string, options: { all?: boolean }, done: Function) => void} */
        const lookup = (_, { all }, done) =>
            void setTimeout(() => done(null, all ? [{ address, family }] : address, family));
        return new Class(url, PROTOCOL, { lookup });
    }
    // With HTTP/2, which undici 8 (Node 26) offers, a WebSocket is a stream on a pooled
    // connection, so a redial would reuse the connection that has just fallen silent.
    const aim = (/** @type {any} */ request) =>
        ({ ...address ? redirect(request, address) : request, allowH2: false });
    const dispatcher = dispatchers().at(-1);
    // Only undici's class answers a proxy's challenge with the user and password of the URL.
    if (Socket === platform.WebSocket && isUndici(Socket) && dispatcher.upgrade
        && !new URL(url).username)
        return /** @type {any} */ (
            new NodeSocket(url, PROTOCOL, request => dispatcher.upgrade(aim(request))));
    /** @type {(request: any, handler: any) => boolean} */
    const dispatch = (request, handler) => {
        for (const name of ['onUpgrade', 'onRequestUpgrade']) {
            const upgrade = handler[name];
            if (!upgrade) continue;
            handler[name] = (/** @type {any[]} */ ...values) => {
                streams.set(socket, values.at(-1));
                return upgrade.apply(handler, values);
            };
        }
        return dispatchers().at(handler.onConnect ? 0 : -1).dispatch(aim(request), handler);
    };
    const { webSocketOptions } = dispatcher;
    const socket = new Class(url,
        { protocols: [PROTOCOL], dispatcher: { dispatch, webSocketOptions } });
    return socket;
}

/** Returns undici's request with another IP address.
 *  @param {any} request @param {string} address */
function redirect(request, address) {
    const origin = new URL(request.origin), { host, hostname: servername } = origin;
    origin.hostname = address.includes(':') ? `[${address}]` : address;
    return { ...request, origin: origin.origin, servername, headers: { ...request.headers, host } };
}
