/* span.c - sorted arrays, trimming, UTF-8 validation and hexadecimal numbers. */
#include "proto/span.h"

bool span_search(const struct span *sorted, size_t count, struct span key, size_t *index)
{
    size_t low = 0, high = count;
    bool is_found = false;
    while (low < high && !is_found) {
        size_t middle = low + (high - low) / 2;
        int order = span_compare(sorted[middle], key);
        if (order < 0)
            low = middle + 1;
        else
            high = middle;
        is_found = order == 0;
    }
    *index = high;
    return is_found;
}

bool span_insert(struct span *sorted, size_t *count, size_t count_max, struct span key)
{
    size_t index;
    if (span_search(sorted, *count, key, &index))
        return true;
    if (*count == count_max)
        return false;
    memmove(&sorted[index + 1], &sorted[index], (*count - index) * sizeof key);
    sorted[index] = key;
    (*count)++;
    return true;
}

struct span span_trimmed(struct span text)
{
    while (text.bytes > 0 && byte_is_blank(text.data[0]))
        text = span_of(text.data + 1, text.bytes - 1);
    while (text.bytes > 0 && byte_is_blank(text.data[text.bytes - 1]))
        text.bytes--;
    return text;
}

struct span span_truncated(struct span text, size_t bytes_max)
{
    if (text.bytes <= bytes_max)
        return text;
    text.bytes = bytes_max;
    while (text.bytes > 0 && (text.data[text.bytes] & 0xc0) == 0x80)
        text.bytes--;
    return text;
}

/* Returns whether any of the eight bytes is NUL or has its high bit set. A borrow sets 0x80 only in
 * a zero byte or the one above it, and the slow path then decides. */
static bool has_nul_or_high(const uint8_t *data)
{
    uint64_t word;
    memcpy(&word, data, sizeof word);
    return (((word - UINT64_C(0x0101010101010101)) | word) & UINT64_C(0x8080808080808080)) != 0;
}

/* Returns the bytes, 1..4, of the well-formed UTF-8 character at `at`; 0 when there is none.
 * The ranges are those of the Unicode standard, table 3-7: no overlong form, no surrogate, nothing
 * above U+10FFFF. */
static inline size_t character_bytes(struct span text, size_t at)
{
    uint8_t first = text.data[at];
    size_t left = text.bytes - at;
    if (first < 0x80)
        return first == 0 ? 0 : 1;
    if (first < 0xc2 || first > 0xf4)
        return 0;
    size_t bytes = first < 0xe0 ? 2 : first < 0xf0 ? 3 : 4;
    if (left < bytes)
        return 0;
    uint8_t low = first == 0xe0 ? 0xa0 : first == 0xf0 ? 0x90 : 0x80;
    uint8_t high = first == 0xed ? 0x9f : first == 0xf4 ? 0x8f : 0xbf;
    uint8_t second = text.data[at + 1];
    if (second < low || second > high)
        return 0;
    for (size_t i = 2; i < bytes; i++) {
        if ((text.data[at + i] & 0xc0) != 0x80)
            return 0;
    }
    return bytes;
}

size_t span_character_bytes(struct span text)
{
    return text.bytes == 0 ? 0 : character_bytes(text, 0);
}

static __attribute__((noinline)) bool is_utf8_text(struct span text)
{
    size_t at = 0;
    while (at < text.bytes) {
        if (text.bytes - at >= 8 && !has_nul_or_high(&text.data[at])) {
            at += 8;
            continue;
        }
        /* An ASCII tail: test the last eight bytes, since those before are already checked. */
        if (text.bytes >= 8 && text.bytes - at < 8 && !has_nul_or_high(&text.data[text.bytes - 8]))
            return true;
        size_t bytes = character_bytes(text, at);
        if (bytes == 0)
            return false;
        at += bytes;
    }
    return true;
}

bool span_is_text(struct span text)
{
    if (text.bytes < 8 || has_nul_or_high(&text.data[text.bytes - 8]))
        return is_utf8_text(text);
    for (size_t at = 0; at < text.bytes - 8; at += 8) {
        if (has_nul_or_high(&text.data[at]))
            return is_utf8_text(span_of(&text.data[at], text.bytes - at));
    }
    return true;
}

bool span_parse_hex(struct span text, uint64_t *number)
{
    *number = 0;
    for (size_t i = 0; i < text.bytes; i++) {
        uint8_t byte = text.data[i];
        bool is_digit = byte >= '0' && byte <= '9', is_letter = byte >= 'a' && byte <= 'f';
        if (!is_digit && !is_letter)
            return false;
        *number = *number << 4 | (uint64_t)(is_digit ? byte - '0' : byte - 'a' + 10);
    }
    return true;
}
