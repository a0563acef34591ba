// stream.source.js - reads the streams that a handler can return through one interface: generators
// and other iterators, async iterables, web streams and Node.js streams.

// The chunks of a byte stream are arbitrary, and that of a Blob can exceed the largest message.
const CHUNK_BYTES_MAX = 64 * 1024;

/**
 * @typedef {{ done?: boolean, value?: any }} Step
 * @typedef {object} Source
 * @property {() => Step | Promise<Step>} next
 * @property {() => unknown} stop ends it early, if possible also while `next` is pending
 */

/** Splits the large chunks of a byte stream. @param {Source} source @returns {Source} */
function limitChunks(source) {
    /** @type {Uint8Array | undefined} */
    let rest;
    const take = (/** @type {Step} */ step) => {
        const { value } = step;
        const isLarge = value instanceof Uint8Array && value.length > CHUNK_BYTES_MAX;
        rest = isLarge ? value.subarray(CHUNK_BYTES_MAX) : undefined;
        return isLarge ? { value: value.subarray(0, CHUNK_BYTES_MAX) } : step;
    };
    return {
        next: () => (rest ? take({ value: rest }) : Promise.resolve(source.next()).then(take)),
        stop: source.stop,
    };
}

/** @param {ReadableStream} stream */
function isByteStream(stream) {
    try {
        stream.getReader({ mode: 'byob' }).releaseLock();
        return true;
    } catch {
        return false;
    }
}

/** Uses a reader, because the stream's iterator cannot cancel a pending read, and Safari has none.
 *  @param {ReadableStream} stream @returns {Source} */
function openWebStream(stream) {
    const hasBytes = isByteStream(stream), reader = stream.getReader();
    const source = { next: () => reader.read(), stop: () => reader.cancel() };
    return hasBytes ? limitChunks(source) : source;
}

/** @param {any} stream @returns {Source} */
function openNodeStream(stream) {
    // The iterator listens only from its first read, and an unhandled error ends the process.
    stream.on('error', () => {});
    const iterator = stream[Symbol.asyncIterator]();
    const source = { next: () => iterator.next(), stop: () => stream.destroy() };
    return stream.readableObjectMode ? source : limitChunks(source);
}

/** @param {any} stream a value for which isStream() holds @returns {Source} */
export function openSource(stream) {
    if (typeof stream.getReader === 'function') return openWebStream(stream);
    if (typeof stream.pipe === 'function' && typeof stream.destroy === 'function')
        return openNodeStream(stream);
    const iterator = stream[Symbol.asyncIterator]?.() ?? stream;
    return { next: () => iterator.next(), stop: () => iterator.return?.() };
}
