/* message.h - encodes and decodes the messages of a frame. All integers are little-endian.
 *
 *     0      1       2              4            8             16
 *     +------+-------+--------------+------------+-------------+--------+------+
 *     | kind | flags | fields_bytes | body_bytes | correlation | fields | body |
 *     | u8   | u8    | u16          | u32        | u64         |        |      |
 *     +------+-------+--------------+------------+-------------+--------+------+
 *
 * Memory: decoded spans point into the frame. */
#ifndef WEFT_PROTO_MESSAGE_H
#define WEFT_PROTO_MESSAGE_H

#include "proto/schema.h"

enum {
    MESSAGE_HEADER_BYTES = 16,
    MESSAGE_FLAGS_AT = 1,        /* offset of flags in the header */
    MESSAGE_FIELDS_BYTES_AT = 2, /* offset of fields_bytes in the header */
    MESSAGE_BODY_BYTES_AT = 4,   /* offset of body_bytes */
    MESSAGE_FIELDS_BYTES_MAX = 65535,
};

enum message_flag {
    MESSAGE_WANTS_ANSWER = 1, /* a receiver that does not know the kind answers VERSION_MISMATCH */
    /* Only to a client with `takes_mergeable`: */
    MESSAGE_MERGEABLE = 2,   /* an UPDATE that the path's next one replaces, if that has it too */
    MESSAGE_UNCONFLATED = 4, /* conflation is off for it and for the rest of the frame */
    /* Only to a receiver with `takes_paths`; see pack.h: */
    MESSAGE_HAS_PATHS = 8,    /* of REQUESTS */
    MESSAGE_HAS_NUMBERS = 16, /* of RESPONSES */
};

struct message {
    uint8_t kind;
    uint8_t flags;
    uint64_t correlation;
    struct span fields;
    struct span body;
    struct span path; /* of a request from a pack with paths: it replaces that of the fields */
};

/* Writes header and fields. The caller then writes exactly body_bytes of body.
 *   schema  NULL for a kind without fields
 * More than MESSAGE_FIELDS_BYTES_MAX of fields mark the writer as bad. */
void message_encode(const struct schema *schema, const void *fields, uint8_t kind, uint8_t flags,
                    uint64_t correlation, size_t body_bytes, struct writer *writer);

/* A header is two 64-bit words: kind, flags and lengths, then the correlation. It is accessed by
 * word, because each message passes here several times. */
enum { MESSAGE_FLAGS_BIT = 8, MESSAGE_FIELDS_BYTES_BIT = 16, MESSAGE_BODY_BYTES_BIT = 32 };

static inline void message_header_encode(uint8_t kind, uint8_t flags, uint64_t correlation,
                                         size_t fields_bytes, size_t body_bytes,
                                         struct writer *writer)
{
    writer_u64(writer, (uint64_t)kind | (uint64_t)flags << MESSAGE_FLAGS_BIT |
                           (uint64_t)fields_bytes << MESSAGE_FIELDS_BYTES_BIT |
                           (uint64_t)body_bytes << MESSAGE_BODY_BYTES_BIT);
    writer_u64(writer, correlation);
}

/* Writes the header and the already encoded fields of a forwarded message. The caller then writes
 * exactly body_bytes of body. */
static inline void message_forward(uint8_t kind, uint8_t flags, uint64_t correlation,
                                   struct span fields, size_t body_bytes, struct writer *writer)
{
    if (fields.bytes > MESSAGE_FIELDS_BYTES_MAX || body_bytes > UINT32_MAX)
        writer->is_bad = true;
    message_header_encode(kind, flags, correlation, fields.bytes, body_bytes, writer);
    writer_span(writer, fields);
}

/* Returns the number of bytes that message_encode writes, without the body. */
size_t message_measure(const struct schema *schema, const void *fields);

/* Reads the next message. Returns false at the end of the frame (*error is ERROR_OK), or if the
 * rest is malformed (ERROR_INVALID_MESSAGE). */
ERROR_MUST_CHECK
bool message_next(struct reader *frame, struct message *message, enum error *error);

/* Skips the next message and stores its length, header included. Returns the same as message_next,
 * at half the cost. */
ERROR_MUST_CHECK
bool message_skip(struct reader *frame, size_t *bytes, enum error *error);

/* Builds a message from a head (header and fields) and a separately stored body. Returns false if
 * the head is malformed or has another body length. */
ERROR_MUST_CHECK
bool message_of_parts(struct span head, struct span body, struct message *message);

#endif
