// resolver.js - under Node.js, looks up the addresses of a name and connects to a chosen one. A
// WebSocket by itself takes the first address that accepts TCP, even if that node drains. The Host
// header and the certificate check still use the name. Browsers offer no such choice.

const PROTOCOL = 'weft.1';
const platform = /** @type {any} */ (globalThis);

/** Returns whether the class is that of the package `ws`. @param {typeof WebSocket} Socket */
function isPackage(Socket) {
    return 'terminate' in (Socket.prototype ?? {});
}

/** Returns the dispatcher of Node's own WebSocket, unless the program has installed a proxy.
 *  @param {typeof WebSocket} Socket */
function dispatcherOf(Socket) {
    if (Socket !== platform.WebSocket) return undefined;
    const dispatcher = platform[Symbol.for('undici.globalDispatcher.2')]
        ?? platform[Symbol.for('undici.globalDispatcher.1')];
    return dispatcher?.constructor.name === 'Agent' ? dispatcher : undefined;
}

/** Returns the IP addresses of the URL's host, or one empty string if there is no choice.
 *  @param {typeof WebSocket} Socket @param {string} url @returns {Promise<string[]>} */
export async function resolve(Socket, url) {
    const { hostname } = new URL(url);
    const canChoose = platform.process?.versions?.node
        && (isPackage(Socket) || dispatcherOf(Socket));
    if (!canChoose || /^\[|^[\d.]+$/.test(hostname)) return [''];
    const name = 'node:dns/promises'; // hidden from bundlers for browsers
    try {
        const { lookup } = await import(/* webpackIgnore: true */ /* @vite-ignore */ name);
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
    if (!address) return new Socket(url, PROTOCOL);
    const Class = /** @type {any} */ (Socket), family = address.includes(':') ? 6 : 4;
    if (isPackage(Socket)) {
        /** @type {(name: string, options: { all?: boolean }, done: Function) => void} */
        const lookup = (_, { all }, done) =>
            void setTimeout(() => done(null, all ? [{ address, family }] : address, family));
        return new Class(url, PROTOCOL, { lookup });
    }
    /** @type {(request: any, handler: unknown) => boolean} */
    const dispatch = (request, handler) => {
        const origin = new URL(request.origin), { host, hostname: servername } = origin;
        origin.hostname = family === 6 ? `[${address}]` : address;
        return dispatcherOf(Socket).dispatch({
            ...request, origin: origin.origin, servername, headers: { ...request.headers, host },
        }, handler);
    };
    return new Class(url, { protocols: [PROTOCOL], dispatcher: { dispatch } });
}
