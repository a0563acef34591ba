// browser.js - stands in for the modules that only Node.js needs, in bundles for browsers. The
// field `browser` of package.json lists them. A page that has no bundler loads the originals.

/** @type {typeof import('./resolver.js').streamOf} */
export const streamOf = () => undefined;

/** @type {typeof import('./resolver.js').resolve} */
export const resolve = async () => [''];

/** @type {typeof import('./resolver.js').openSocket} */
export const openSocket = (Socket, url) => new Socket(url, 'weft.1');

/** @type {typeof import('./context.js').bindContext} */
export const bindContext = callback => callback;

// The rest only relieves the garbage collector, at rates that no page reaches.
export const Pending = Map;

/** @type {typeof import('./pool.js').takeBuffer} */
export const takeBuffer = size => new ArrayBuffer(size);

/** @type {typeof import('./pool.js').recycle} */
export const recycle = () => {};

/** @type {typeof import('./scavenge.js').hastenScavenge} */
export const hastenScavenge = () => {};
