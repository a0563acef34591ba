/* handler_value.c - the options are prefixes in a fixed order. */
#include "mesh/requests/handler_value.h"

#include "proto/request.h"
#include "proto/writer.h"

#define SHARED "$Shared,"
#define STICKY "$Sticky,"
#define LIMITED "$Limited,"
#define WORKER "$Worker="

enum { IDENTITY_DIGITS = 16, IDENTITY_BYTES = sizeof WORKER - 1 + IDENTITY_DIGITS + 1 };

_Static_assert(REGISTRATION_POOL_KEYS_BYTES_MAX + sizeof(SHARED STICKY LIMITED) - 1 <=
                   OWNERSHIP_VALUE_BYTES_MAX,
               "the flags always fit");

static const char digits[] = "0123456789abcdef";

struct span handler_value_encode(const struct handler_value *value,
                                 uint8_t text[OWNERSHIP_VALUE_BYTES_MAX])
{
    struct writer writer;
    writer_init(&writer, text, OWNERSHIP_VALUE_BYTES_MAX);
    writer_span(&writer, span_text(value->is_shared ? SHARED : ""));
    writer_span(&writer, span_text(value->is_sticky ? STICKY : ""));
    writer_span(&writer, span_text(value->is_limited ? LIMITED : ""));
    if (value->identity != 0 && writer.left >= IDENTITY_BYTES + value->keys.bytes) {
        writer_span(&writer, span_text(WORKER));
        for (int shift = 4 * (IDENTITY_DIGITS - 1); shift >= 0; shift -= 4)
            writer_u8(&writer, (uint8_t)digits[value->identity >> shift & 15]);
        writer_u8(&writer, ',');
    }
    writer_span(&writer, value->keys);
    return span_of(text, OWNERSHIP_VALUE_BYTES_MAX - writer.left);
}

/* Removes the prefix, and returns true, if the text begins with it. */
static bool skip_prefix(struct span *text, const char *prefix)
{
    size_t bytes = strlen(prefix);
    if (text->bytes < bytes || memcmp(text->data, prefix, bytes) != 0)
        return false;
    *text = span_of(text->data + bytes, text->bytes - bytes);
    return true;
}

struct handler_value handler_value_decode_options(struct span text)
{
    struct handler_value value = {.is_shared = skip_prefix(&text, SHARED)};
    value.is_sticky = skip_prefix(&text, STICKY);
    value.is_limited = skip_prefix(&text, LIMITED);
    if (text.bytes >= IDENTITY_BYTES && skip_prefix(&text, WORKER)) {
        for (size_t i = 0; i < IDENTITY_DIGITS; i++) {
            unsigned digit = text.data[i] <= '9' ? text.data[i] - (unsigned)'0'
                                                 : text.data[i] - (unsigned)'a' + 10;
            value.identity = value.identity << 4 | (digit & 15);
        }
        text = span_of(text.data + IDENTITY_DIGITS + 1, text.bytes - IDENTITY_DIGITS - 1);
    }
    value.keys = text;
    return value;
}
