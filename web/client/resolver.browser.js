// resolver.browser.js - stands in for resolver.js in bundles for browsers, which can neither choose
// an address nor see a TCP connection. The field `browser` of package.json selects it.

/** @type {typeof import('./resolver.js').streamOf} */
export const streamOf = () => undefined;

/** @type {typeof import('./resolver.js').resolve} */
export const resolve = async () => [''];

/** @type {typeof import('./resolver.js').openSocket} */
export const openSocket = (Socket, url) => new Socket(url, 'weft.1');
