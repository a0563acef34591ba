/* handler_value.c - encodes and decodes a request handler's value in the directory. The options are
 * prefixes in a fixed order. */
#include "mesh/requests/handler_value.h"

#include "proto/hash.h"
#include "proto/writer.h"

#define SHARED "$Shared,"
#define STICKY "$Sticky,"
#define SLOTS "$Slots="
#define WORKER "$Worker="
#define SHARE "$Share="

enum {
    SLOTS_DIGITS = 4,
    SLOTS_BYTES = sizeof SLOTS - 1 + SLOTS_DIGITS + 1,
    IDENTITY_DIGITS = 16,
    IDENTITY_BYTES = sizeof WORKER - 1 + IDENTITY_DIGITS + 1,
    SHARE_DIGITS = 12,
    SHARE_BYTES = sizeof SHARE - 1 + SHARE_DIGITS + 1,
};

static_assert(REGISTRATION_POOL_KEYS_BYTES_MAX + sizeof(SHARED STICKY SLOTS) + SLOTS_DIGITS <=
                  OWNERSHIP_VALUE_BYTES_MAX,
              "all but the identity always fits");
static_assert(sizeof(SHARED STICKY) + SLOTS_BYTES + IDENTITY_BYTES + SHARE_BYTES +
                      HANDLER_VALUE_SHARE_KEYS_BYTES_MAX <=
                  OWNERSHIP_VALUE_BYTES_MAX,
              "with a share, everything fits");
static_assert(SLOTS_BYTES == 12 && sizeof SHARED == 9 && sizeof STICKY == 9,
              "handler_value_is_silent knows the offsets");

uint64_t handler_value_share(const struct registration *registration)
{
    if (!registration->has_share)
        return 0;
    uint32_t version = 0;
    if (registration->version.bytes > 0)
        version = (uint32_t)hash_mix(hash_fnv1a(HASH_FNV1A_SEED, registration->version)) | 1;
    return (uint64_t)version << 16 | (registration->share + 1U);
}

static void encode_number(struct writer *writer, const char *prefix, uint64_t number, int digits)
{
    writer_span(writer, span_text(prefix));
    for (int shift = 4 * (digits - 1); shift >= 0; shift -= 4)
        writer_u8(writer, (uint8_t) "0123456789abcdef"[number >> shift & 15]);
}

struct span handler_value_encode(const struct handler_value *value,
                                 uint8_t text[OWNERSHIP_VALUE_BYTES_MAX])
{
    struct writer writer;
    writer_init(&writer, text, OWNERSHIP_VALUE_BYTES_MAX);
    writer_span(&writer, span_text(value->is_shared ? SHARED : ""));
    writer_span(&writer, span_text(value->is_sticky ? STICKY : ""));
    if ((value->concurrency > 0 || value->is_silent) &&
        writer.left >= SLOTS_BYTES + value->keys.bytes) {
        encode_number(&writer, SLOTS, value->concurrency, SLOTS_DIGITS);
        writer_u8(&writer, value->is_silent ? '!' : ',');
    }
    if (value->identity != 0 && writer.left >= IDENTITY_BYTES + value->keys.bytes) {
        encode_number(&writer, WORKER, value->identity, IDENTITY_DIGITS);
        writer_u8(&writer, ',');
    }
    if (value->share != 0 && writer.left >= SHARE_BYTES + value->keys.bytes) {
        encode_number(&writer, SHARE, value->share, SHARE_DIGITS);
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

/* Removes a number with that prefix, and returns it. Returns 0 if the text begins with none. */
static uint64_t decode_number(struct span *text, const char *prefix, size_t digits)
{
    uint64_t number = 0;
    if (text->bytes <= strlen(prefix) + digits || !skip_prefix(text, prefix))
        return 0;
    for (size_t i = 0; i < digits; i++) {
        unsigned digit = text->data[i];
        number = number << 4 | ((digit <= '9' ? digit - '0' : digit - 'a' + 10) & 15);
    }
    *text = span_of(text->data + digits + 1, text->bytes - digits - 1);
    return number;
}

struct handler_value handler_value_decode_options(struct span text)
{
    struct handler_value value = {.is_shared = skip_prefix(&text, SHARED)};
    value.is_sticky = skip_prefix(&text, STICKY);
    const uint8_t *slots = text.data;
    value.concurrency = (uint16_t)decode_number(&text, SLOTS, SLOTS_DIGITS);
    value.is_silent = text.data != slots && slots[SLOTS_BYTES - 1] == '!';
    if (text.bytes >= SHARE_BYTES) { /* the shorter of the two */
        value.identity = decode_number(&text, WORKER, IDENTITY_DIGITS);
        value.share = decode_number(&text, SHARE, SHARE_DIGITS);
    }
    value.keys = text;
    return value;
}
