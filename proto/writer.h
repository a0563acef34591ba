/* writer.h - bounds-checked writing into a buffer that the caller owns.
 *
 * Callers measure first, so an overflow is a bug. It marks the writer bad and writes nothing past
 * the end; the buffer's owner then requires !is_bad. */
#ifndef WEFT_PROTO_WRITER_H
#define WEFT_PROTO_WRITER_H

#include "proto/span.h"

enum { WRITER_IS_LITTLE = __BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__ }; /* this machine */

struct writer {
    uint8_t *next;
    size_t left;
    bool is_bad;
};

/* Starts at the first byte of the buffer, which must outlive the writer. */
static inline void writer_init(struct writer *writer, void *buffer, size_t bytes)
{
    *writer = (struct writer){.next = buffer, .left = bytes};
}

/* Reserves `bytes` bytes, at least one. On overflow, returns false and marks the writer bad. */
static inline bool writer_advance(struct writer *writer, size_t bytes)
{
    if (writer->is_bad || writer->left < bytes) {
        writer->is_bad = true;
        return false;
    }
    writer->next += bytes;
    writer->left -= bytes;
    return true;
}

/* Like writer_advance, but returns the bytes or NULL. Testing that result costs a second branch. */
static inline uint8_t *writer_claim(struct writer *writer, size_t bytes)
{
    uint8_t *claimed = writer->next;
    return writer_advance(writer, bytes) ? claimed : NULL;
}

/* Append a little-endian integer. Inline, because every message passes here. Integers are copied
 * whole, because gcc 12 would assemble a vector from an id's single bytes one at a time. */
static inline void writer_u8(struct writer *writer, uint8_t value)
{
    uint8_t *b = writer->next;
    if (writer_advance(writer, 1))
        b[0] = value;
}

static inline void writer_u16(struct writer *writer, uint16_t value)
{
    uint8_t *b = writer->next;
    uint16_t wire = WRITER_IS_LITTLE ? value : __builtin_bswap16(value);
    if (writer_advance(writer, 2))
        memcpy(b, &wire, sizeof wire);
}

static inline void writer_u32(struct writer *writer, uint32_t value)
{
    uint8_t *b = writer->next;
    uint32_t wire = WRITER_IS_LITTLE ? value : __builtin_bswap32(value);
    if (writer_advance(writer, 4))
        memcpy(b, &wire, sizeof wire);
}

static inline void writer_u64(struct writer *writer, uint64_t value)
{
    uint8_t *b = writer->next;
    uint64_t wire = WRITER_IS_LITTLE ? value : __builtin_bswap64(value);
    if (writer_advance(writer, 8))
        memcpy(b, &wire, sizeof wire);
}

/* Appends a tag, a length of at most 255 and that many bytes, with one bounds check. It is always
 * inlined, so that a constant length makes the copy a single store. */
static inline __attribute__((always_inline)) void writer_tagged(struct writer *writer, uint8_t tag,
                                                                const void *value, size_t bytes)
{
    uint8_t *b = writer->next;
    if (!writer_advance(writer, 2 + bytes))
        return;
    b[0] = tag;
    b[1] = (uint8_t)bytes;
    if (bytes > 0)
        memcpy(&b[2], value, bytes);
}

/* Returns the member at `offset` of a struct to fill in. For schema.c. */
static inline void *writer_member(void *message, size_t offset)
{
    return (uint8_t *)message + offset;
}

static inline void writer_span(struct writer *writer, struct span bytes)
{
    if (bytes.bytes == 0)
        return;
    uint8_t *b = writer->next;
    if (writer_advance(writer, bytes.bytes))
        memcpy(b, bytes.data, bytes.bytes);
}

#endif
