// chunks.js - reads a frame from the chunks in which it has arrived under Node.js, without joining
// them first. Only what spans two chunks is copied, and large bodies, each to a buffer of its own.
import { EMPTY, join, LARGE_BYTES, Reader, sizeOf, unshared, viewOf } from './codec.js';
import { hastenScavenge } from './scavenge.js';

const { Buffer } = /** @type {any} */ (globalThis);

export class ChunkReader extends Reader {
    #later; // the next one is last

    /** @param {Uint8Array[]} chunks the list is consumed */
    constructor(chunks) {
        super(chunks[0] ?? EMPTY, sizeOf(chunks));
        this.#later = chunks.reverse();
        chunks.pop();
    }

    /** @override @param {number} size */
    take(size) {
        if (this.at + size > this.bytes.length && size <= this.left) this.#gather(size);
        return super.take(size);
    }

    /** A large body is never a view, so that socket.js can free its chunk.
     *  @override @param {number} size */
    takeBody(size) {
        const body = super.takeBody(size);
        if (size < LARGE_BYTES) return body;
        hastenScavenge(size);
        return unshared(body);
    }

    /** Makes the next bytes contiguous. @param {number} size */
    #gather(size) {
        const parts = [];
        for (let chunk = this.bytes.subarray(this.at), missing = size; ;) {
            if (chunk.length > missing && parts.length > 0) {
                this.#later.push(chunk.subarray(missing));
                chunk = chunk.subarray(0, missing);
            }
            if (chunk.length > 0) parts.push(chunk);
            missing -= chunk.length;
            if (missing <= 0) break;
            chunk = /** @type {Uint8Array} */ (this.#later.pop());
        }
        this.bytes = parts.length === 1 ? parts[0] // the parts overwrite all of a new buffer
            : join(parts, new Uint8Array(Buffer.allocUnsafeSlow(size).buffer));
        this.data = viewOf(this.bytes);
        this.at = 0;
    }
}
