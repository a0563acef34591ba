/* pack.h - batches of requests or responses that share their fields. A pack's correlation is that
 * of its first message, and the others count up from it. Its body holds the length-prefixed values:
 *
 *     +-------+-------+-------+-------+--
 *     | bytes | value | bytes | value | ..
 *     | u32   |       | u32   |       |
 *     +-------+-------+-------+-------+--
 *
 * In REQUESTS with MESSAGE_HAS_PATHS, each value is preceded by its request's path, and in
 * RESPONSES with MESSAGE_HAS_NUMBERS by its correlation as a u64. Both have such a length too.
 *
 * Removing the first message leaves a valid pack.
 * Memory: spans point into the frame. */
#ifndef WEFT_PROTO_PACK_H
#define WEFT_PROTO_PACK_H

#include "proto/envelope.h"

enum {
    PACK_MESSAGES_MAX = 64, /* their numbers differ in the lowest six bits only */
    PACK_LENGTH_BYTES = 4,  /* before each value */
    PACK_NUMBER_BYTES = 8,
    /* A receiver may process the fields once for each message. With a long filter or a deep path,
     * 64 messages would cost the receiver far more than the sender. */
    PACK_FIELDS_BYTES_MAX = 512,
    /* Senders end a pack here: a larger one saves nothing, and is read only once it is whole. */
    PACK_BYTES_AIM = 32 * 1024,
};

/* Returns whether message `number` may follow message `last` in a pack. */
static inline bool pack_may_follow(uint64_t last, uint64_t number)
{
    return number == last + 1 && number % PACK_MESSAGES_MAX != 0;
}

/* Returns whether all messages of the pack have its fields and consecutive numbers. */
static inline bool pack_is_uniform(const struct message *pack)
{
    return (pack->flags & (MESSAGE_HAS_PATHS | MESSAGE_HAS_NUMBERS)) == 0;
}

/* Returns the number of messages in a pack, or 0 if it is malformed and must not be used. */
uint32_t pack_count(const struct message *pack);

/* Removes the first message from a valid pack. Returns false if none is left. The message may have
 * a `path`, so decode a request with request_read.
 *   kind  the kind of the single message */
bool pack_next(struct message *pack, uint8_t kind, struct message *first);

/* Appends a value or a path to the body of a pack. */
static inline void pack_write(struct writer *body, struct span bytes)
{
    writer_u32(body, (uint32_t)bytes.bytes);
    writer_span(body, bytes);
}

/* Splits the encoded fields of a request into its path, which is not validated, and the others.
 * Returns false for a path whose length takes more than one byte, and for malformed fields. */
static inline bool pack_split_fields(struct span fields, struct span *path, struct span *others)
{
    enum { PATH_TAG = 1, HEAD_BYTES = 2, SHORT_LENGTH_MAX = 253 };
    if (fields.bytes <= HEAD_BYTES || fields.data[0] != PATH_TAG)
        return false;
    size_t bytes = fields.data[1];
    if (bytes == 0 || bytes > SHORT_LENGTH_MAX || HEAD_BYTES + bytes >= fields.bytes)
        return false;
    *path = span_of(fields.data + HEAD_BYTES, bytes);
    *others = span_of(path->data + bytes, fields.bytes - HEAD_BYTES - bytes);
    return true;
}

#endif
