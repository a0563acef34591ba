/* json_base64.c - whole groups are converted by table. The last one goes to libsodium, which
 * implements the rules for padding. */
#include "daemon/http/json_base64.h"

#include "common/base64.h"
#include "daemon/http/json_write.h"

enum { GROUP_BYTES = 3, GROUP_DIGITS = 4, VARIANT = sodium_base64_VARIANT_ORIGINAL };

static const char digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

#define VALUES_2(digit, value) [digit] = (value) + 1, [(digit) + 1] = (value) + 2
#define VALUES_4(digit, value) VALUES_2(digit, value), VALUES_2((digit) + 2, (value) + 2)
#define VALUES_8(digit, value) VALUES_4(digit, value), VALUES_4((digit) + 4, (value) + 4)
#define VALUES_10(digit, value) VALUES_8(digit, value), VALUES_2((digit) + 8, (value) + 8)
#define VALUES_26(digit, value)                                                                    \
    VALUES_10(digit, value), VALUES_8((digit) + 10, (value) + 10),                                 \
        VALUES_8((digit) + 18, (value) + 18)

/* Each digit's value plus 1, and 0 for other bytes. */
static const uint8_t values[256] = {VALUES_26('A', 0), VALUES_26('a', 26),
                                    VALUES_10('0', 52), ['+'] = 63, ['/'] = 64};

void json_base64_write(struct bytebuf *out, struct span bytes)
{
    const size_t length = (bytes.bytes + GROUP_BYTES - 1) / GROUP_BYTES * GROUP_DIGITS;
    json_write_name(out, nullptr);
    bytebuf_append(out, "\"", 1);
    if (out->has_failed || !bytebuf_reserve(out, out->bytes + length + 2))
        return;
    char *to = out->data + out->bytes;
    size_t at = 0;
    for (; bytes.bytes - at >= GROUP_BYTES; at += GROUP_BYTES, to += GROUP_DIGITS) {
        const uint8_t *from = bytes.data + at;
        const uint32_t group = (uint32_t)from[0] << 16 | (uint32_t)from[1] << 8 | from[2];
        to[0] = digits[group >> 18];
        to[1] = digits[group >> 12 & 63];
        to[2] = digits[group >> 6 & 63];
        to[3] = digits[group & 63];
    }
    if (at < bytes.bytes)
        sodium_bin2base64(to, GROUP_DIGITS + 1, bytes.data + at, bytes.bytes - at, VARIANT);
    out->bytes += length;
    bytebuf_append(out, "\"", 1);
}

/* Returns a digit's value. For other bytes, all bits are set. */
static uint32_t value_of(uint8_t digit)
{
    return (uint32_t)(values[digit] - 1);
}

bool json_base64_decode(struct span text, uint8_t *to, struct span *decoded)
{
    size_t at = 0, bytes = 0, last_bytes = 0;
    for (; text.bytes - at > GROUP_DIGITS; at += GROUP_DIGITS, bytes += GROUP_BYTES) {
        const uint8_t *from = text.data + at;
        const uint32_t group = value_of(from[0]) << 18 | value_of(from[1]) << 12 |
                               value_of(from[2]) << 6 | value_of(from[3]);
        if (group >> 24 != 0)
            return false;
        to[bytes] = (uint8_t)(group >> 16);
        to[bytes + 1] = (uint8_t)(group >> 8);
        to[bytes + 2] = (uint8_t)group;
    }
    if (at < text.bytes &&
        base64_decode(to + bytes, text.bytes - at, (const char *)text.data + at, text.bytes - at,
                      nullptr, &last_bytes, nullptr, VARIANT) != 0)
        return false;
    *decoded = span_of(to, bytes + last_bytes);
    return true;
}
