/* response_stream.h - the messages of a streamed response. They carry the request's correlation,
 * and have the same format on every hop.
 *
 *     caller                                        handler
 *       REQUEST {window} -------------------------->
 *       <---------------------- STREAM_DATA {offset}    while offset < consumed + window
 *       STREAM_ACK {consumed} --------------------->
 *       <-------------- RESPONSE {is_stream, offset}    the only end
 *
 * Offsets serve both flow control and loss detection. Each STREAM_DATA advances the offset by
 * response_stream_cost.
 * Memory: spans point into the frame. */
#ifndef WEFT_PROTO_RESPONSE_STREAM_H
#define WEFT_PROTO_RESPONSE_STREAM_H

#include "proto/schema.h"

enum {
    /* What the libraries ask for. Everything in transit can delay the other calls of a connection,
     * so it is no more than one large piece. */
    STREAM_WINDOW_BYTES_DEFAULT = 64 * 1024,
    STREAM_WINDOW_BYTES_MAX = 4 * 1024 * 1024,
    /* Each message counts this much more than its body, so a window also bounds their number. */
    STREAM_MESSAGE_COST_BYTES = 64,
    STREAM_LENGTH_BYTES = 4, /* before each piece */
    /* A sender adds no piece to a message that would then be longer. */
    STREAM_BATCH_BYTES_MAX = 16 * 1024,
};

/* KIND_STREAM_DATA: one or more pieces of the same type. Body: the values, each preceded by its
 * length as a u32. Between nodes, an empty body is a probe, which asks for STREAM_ACK or CANCEL. */
struct stream_data {
    uint8_t type;        /* enum value_type */
    uint64_t offset;     /* the cost of all earlier STREAM_DATA of this response */
    struct span headers; /* the response's; only at offset 0 */
};

/* KIND_STREAM_ACK: the caller's program has taken all pieces before this offset. */
struct stream_ack {
    uint64_t consumed;
};

static inline uint64_t response_stream_cost(size_t body_bytes)
{
    return (uint64_t)body_bytes + STREAM_MESSAGE_COST_BYTES;
}

/* Returns the number of pieces in a body, or 0 if it is malformed or they cannot have that type. */
uint32_t response_stream_count(uint8_t type, struct span body);

/* Removes the first piece from a valid body. Returns false if none is left. */
bool response_stream_next(struct span *body, struct span *piece);

extern const struct schema stream_data_schema;
extern const struct schema stream_ack_schema;

#endif
