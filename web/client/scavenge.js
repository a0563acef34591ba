// scavenge.js - lets V8 free large payloads in its cheap collections of the young generation.
//
// V8 schedules those by the heap alone, but counts buffers towards a full collection. A program
// that allocates little else would have a full one for each 12 MB that it receives, which doubles
// its CPU time.

const SLOT_BYTES = 8, ARRAY_SLOTS_MAX = 8192; // larger arrays would not be allocated as cheaply
const BUFFER_BYTES_MIN = 8 * 1024; // a smaller buffer's message causes enough garbage by itself
/** @type {unknown[]} */ const sink = []; // or the compiler would remove the allocations

/** Allocates garbage of half the size of a new buffer. @param {number} size */
export function hastenScavenge(size) {
    if (size < BUFFER_BYTES_MIN) return;
    for (let slots = Math.ceil(size / 2 / SLOT_BYTES); slots > 0; slots -= ARRAY_SLOTS_MAX)
        sink[0] = new Array(Math.min(slots, ARRAY_SLOTS_MAX));
}
