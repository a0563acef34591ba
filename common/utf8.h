/* utf8.h - encodes Unicode code points as UTF-8. proto/span.h validates and truncates such text. */
#ifndef WEFT_COMMON_UTF8_H
#define WEFT_COMMON_UTF8_H

#include <stddef.h>
#include <stdint.h>

/* Writes a character as UTF-8 and returns how many bytes it takes, at most 4. */
static inline size_t utf8_encode(uint8_t *text, uint32_t c)
{
    size_t bytes = c < 0x80 ? 1 : c < 0x800 ? 2 : c < 0x10000 ? 3 : 4;
    static const uint8_t leads[] = {0, 0, 0xc0, 0xe0, 0xf0};
    for (size_t i = bytes - 1; i > 0; i--, c >>= 6)
        text[i] = (uint8_t)(0x80 | (c & 0x3f));
    text[0] = (uint8_t)(leads[bytes] | c);
    return bytes;
}

#endif
