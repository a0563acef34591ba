/* outgoing.h - describes, measures and encodes a message that is about to be queued.
 * Memory: allocates nothing. */
#ifndef WEFT_MESH_QUEUE_OUTGOING_H
#define WEFT_MESH_QUEUE_OUTGOING_H

#include "mesh/base/memory.h"
#include "mesh/base/require.h"
#include "proto/envelope.h"

/* One message to queue. Has schema and fields, or encoded fields, or none of them. */
struct outgoing {
    uint8_t kind; /* enum kind */
    uint8_t flags;
    uint64_t correlation;
    const struct schema *schema;
    const void *fields;
    struct span encoded_fields; /* fields as received; used if schema is NULL */
    struct span body;           /* must live until the current pull ends */
    bool consumes_credit;       /* waits for the receiver's grant, as do all later messages */
    bool is_urgent;             /* overtakes all others and needs no credit */
    bool is_copied;             /* the body is copied at once, so it need not live on */
    bool is_paced;              /* with is_copied: it may wait for others, see link_pacing.h */
};

/* Returns the size up to which a frame of the channel is filled. */
size_t outgoing_frame_aim(enum channel channel);

/* Returns the bytes of header and fields. */
static inline size_t outgoing_measure_head(const struct outgoing *message)
{
    return message->schema != NULL ? message_measure(message->schema, message->fields)
                                   : MESSAGE_HEADER_BYTES + message->encoded_fields.bytes;
}

/* Returns the size of the largest message that every receiver on the channel accepts. */
size_t outgoing_bytes_max(enum channel channel);

/* Returns whether a message with this head and body can be encoded in `max` bytes. */
static inline bool outgoing_fits(size_t max, size_t head_bytes, size_t body_bytes)
{
    return head_bytes <= MESSAGE_HEADER_BYTES + MESSAGE_FIELDS_BYTES_MAX && body_bytes <= max &&
           head_bytes + body_bytes <= max;
}

/* Encodes the header and fields of a message that has a schema. For outgoing_encode_head only. */
void outgoing_encode_fields(const struct outgoing *message, uint8_t *head, size_t head_bytes);

/* Writes header and fields, exactly head_bytes (see outgoing_measure_head). O(fields).
 * Inline, so that the writer stays in registers for requests and responses. */
static inline void outgoing_encode_head(const struct outgoing *message, uint8_t *head,
                                        size_t head_bytes)
{
    struct writer writer;
    if (message->schema != NULL) {
        outgoing_encode_fields(message, head, head_bytes);
        return;
    }
    writer_init(&writer, head, head_bytes);
    message_forward(message->kind, message->flags, message->correlation, message->encoded_fields,
                    message->body.bytes, &writer);
    require(!writer.is_bad && writer.left == 0);
}

#endif
