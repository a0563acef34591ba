/* reader.h - bounds-checked reading from a byte buffer. In proto/, only the reader, the writer and
 * span.h do pointer arithmetic.
 *
 * The first read past the end marks the reader bad; that is sticky, and all later values are 0.
 * Memory: spans point into the input. */
#ifndef WEFT_PROTO_READER_H
#define WEFT_PROTO_READER_H

#include "proto/span.h"

struct reader {
    const uint8_t *next;
    size_t left;
    bool is_bad;
};

/* Starts at the first byte of the input, which must outlive the reader. Inline, like the integers,
 * so that a compiler keeps a short-lived reader in registers. */
static inline void reader_init(struct reader *reader, struct span input)
{
    *reader = (struct reader){.next = input.data, .left = input.bytes};
}

/* Consumes `bytes` bytes, at least one. If fewer remain, returns false and marks the reader bad. */
static inline bool reader_advance(struct reader *reader, size_t bytes)
{
    if (reader->is_bad || reader->left < bytes) {
        reader->is_bad = true;
        return false;
    }
    reader->next += bytes;
    reader->left -= bytes;
    return true;
}

/* Like reader_advance, but returns the bytes or NULL. Testing that result costs a second branch. */
static inline const uint8_t *reader_take(struct reader *reader, size_t bytes)
{
    const uint8_t *taken = reader->next;
    return reader_advance(reader, bytes) ? taken : NULL;
}

/* Return the next integer, little-endian, or 0 from a bad reader. Integers are built byte by byte,
 * so the machine's byte order and alignment do not matter; compilers make one load of it. Inline,
 * because every message passes here. */
static inline uint8_t reader_u8(struct reader *reader)
{
    const uint8_t *b = reader->next;
    return reader_advance(reader, 1) ? b[0] : 0;
}

static inline uint16_t reader_u16(struct reader *reader)
{
    const uint8_t *b = reader->next;
    if (!reader_advance(reader, 2))
        return 0;
    return (uint16_t)(b[0] | b[1] << 8);
}

static inline uint32_t reader_u32(struct reader *reader)
{
    const uint8_t *b = reader->next;
    if (!reader_advance(reader, 4))
        return 0;
    return (uint32_t)b[0] | (uint32_t)b[1] << 8 | (uint32_t)b[2] << 16 | (uint32_t)b[3] << 24;
}

static inline uint64_t reader_u64(struct reader *reader)
{
    const uint8_t *b = reader->next;
    if (!reader_advance(reader, 8))
        return 0;
    return (uint64_t)b[0] | (uint64_t)b[1] << 8 | (uint64_t)b[2] << 16 | (uint64_t)b[3] << 24 |
           (uint64_t)b[4] << 32 | (uint64_t)b[5] << 40 | (uint64_t)b[6] << 48 |
           (uint64_t)b[7] << 56;
}

/* Consumes `bytes` bytes. If fewer remain, returns an empty span and marks the reader bad. */
static inline struct span reader_span(struct reader *reader, size_t bytes)
{
    const uint8_t *b = reader->next;
    return bytes > 0 && reader_advance(reader, bytes) ? span_of(b, bytes) : span_of(NULL, 0);
}

/* Returns the member at `offset` of a struct. For schema.c, whose tables hold offsets. */
static inline const void *reader_member(const void *message, size_t offset)
{
    return (const uint8_t *)message + offset;
}

/* Returns the unread rest. */
struct span reader_rest(const struct reader *reader);

#endif
