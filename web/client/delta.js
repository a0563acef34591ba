// delta.js - rebuilds a value from its base and a delta: docs/reference/protocol/topics.md.

const VALUE_BYTES_MAX = 1024 * 1024;

/** Returns the new value in its own buffer, or undefined if the delta is malformed or was made for
 *  a base of another size. @param {Uint8Array} base @param {Uint8Array} delta */
export function applyDelta(base, delta) {
    let at = 0;
    /** Reads LEB128 of at most 4 bytes. Returns Infinity, which fails every bound, if it is bad. */
    const readInteger = () => {
        for (let value = 0, shift = 0; shift < 28 && at < delta.length; shift += 7) {
            const byte = delta[at++];
            value |= (byte & 127) << shift;
            if (byte < 128) return value;
        }
        return Infinity;
    };
    const baseBytes = readInteger(), valueBytes = readInteger();
    if (baseBytes !== base.length || valueBytes > VALUE_BYTES_MAX) return undefined;
    const value = new Uint8Array(valueBytes);
    let written = 0;
    while (at < delta.length) {
        const instruction = readInteger(), length = Math.floor(instruction / 2);
        const isCopy = instruction % 2 === 1, source = isCopy ? base : delta;
        const from = isCopy ? readInteger() : at;
        if (length === 0 || written + length > valueBytes || from + length > source.length)
            return undefined;
        value.set(source.subarray(from, from + length), written);
        written += length;
        if (!isCopy) at += length;
    }
    return written === valueBytes ? value : undefined;
}
