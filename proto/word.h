/* word.h - tests eight bytes of text at once. The result of a test has the high bit set in each
 * matching byte. Tests look at the low seven bits, so the caller deals with non-ASCII bytes. */
#ifndef WEFT_PROTO_WORD_H
#define WEFT_PROTO_WORD_H

#include "proto/span.h"

#define WORD_OF(byte) (UINT64_C(0x0101010101010101) * (byte))
#define WORD_HIGH WORD_OF(0x80)

/* Returns eight bytes, with the first one lowest. */
static inline uint64_t word_load(const uint8_t *data)
{
    uint64_t word;
    memcpy(&word, data, sizeof word);
    return __BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__ ? word : __builtin_bswap64(word);
}

/* Returns fewer than eight bytes in the same order, followed by zeros. */
static inline uint64_t word_load_short(struct span text)
{
    uint64_t word = 0;
    for (size_t left = text.bytes; left > 0; left--)
        word = word << 8 | text.data[left - 1];
    return word;
}

static inline uint64_t word_below(uint64_t word, uint8_t limit)
{
    return ~((word | WORD_HIGH) - WORD_OF(limit)) & WORD_HIGH;
}

static inline uint64_t word_equal(uint64_t word, uint8_t byte)
{
    return word_below(word ^ WORD_OF(byte), 1);
}

/* Returns the index of the first match in a result that is not 0. */
static inline size_t word_first(uint64_t matches)
{
    return (size_t)__builtin_ctzll(matches) / 8;
}

#endif
