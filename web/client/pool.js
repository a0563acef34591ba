// pool.js - reuses the buffers of outgoing data. New ones for large messages would cause a full
// garbage collection every few hundred of them. No program ever gets one of these buffers.

/** By the logarithm of their size. The collector may take them all while they are not in use.
 *  @type {WeakRef<ArrayBufferLike[][]> | undefined} */
let pool;

const classOf = (/** @type {number} */ size) => 32 - Math.clz32(size - 1);

/** @param {number} size */
function sparesFor(size) {
    let spares = pool?.deref();
    if (!spares) pool = new WeakRef(spares = []);
    return spares[classOf(size)] ??= [];
}

/** Returns a buffer of at least this size, with arbitrary content. @param {number} size */
export function takeBuffer(size) {
    return sparesFor(size).pop() ?? new ArrayBuffer(2 ** classOf(size));
}

/** Takes a buffer that nothing reads any more. @param {ArrayBufferLike} buffer */
export function recycle(buffer) {
    const size = buffer.byteLength;
    if (size === 2 ** classOf(size)) sparesFor(size).push(buffer);
}
