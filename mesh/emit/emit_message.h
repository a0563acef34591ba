/* emit_message.h - a reference-counted emitted message, as windows and inboxes hold it.
 * Memory: MEMORY_INBOXES, from a pool whose free lists make steady traffic allocation-free. The
 * limits of the window and the inboxes bound it, so allocation does not fail. */
#ifndef WEFT_MESH_EMIT_EMIT_MESSAGE_H
#define WEFT_MESH_EMIT_EMIT_MESSAGE_H

#include "mesh/queue/shared_message.h"
#include "proto/emit.h"
#include "proto/message.h"

struct emit_message {
    uint64_t origin, seq; /* as in DELIVER */
    uint64_t ttl_ms;
    uint64_t expires_ns; /* on this node's clock; 0: never */
    uint32_t bytes;      /* of `encoded` */
    uint32_t hints;      /* that hold it; see hints.h */
    uint32_t queued_s;   /* context_now_s when it first entered an inbox here; 0: not yet */
    uint16_t fields_bytes, path_at, path_bytes;
    uint8_t level; /* enum emit_level */
    bool is_retained, is_event;
    uint8_t encoded[]; /* a DELIVER message without its per-receiver fields */
};

/* Allocate a zeroed record from the pool, and return it. */
void *emit_message_pool_take(struct shared_pool *pool, size_t bytes);
void emit_message_pool_release(struct shared_pool *pool, void *record);

/* Encodes a message with one reference. `fields` has a parsed path and no per-receiver fields. */
struct emit_message *emit_message_new(struct shared_pool *pool, const struct emit_delivery *fields,
                                      struct span value, uint8_t level, uint64_t expires_ns);

/* Decodes a DELIVER message from a peer or a file. Returns false if it is malformed. */
bool emit_message_parse(struct span encoded, struct emit_delivery *fields, struct span *value);

/* Returns the fields and the value of a message. */
struct span emit_message_decode(const struct emit_message *message, struct emit_delivery *fields);

struct emit_message *emit_message_hold(struct emit_message *message);
void emit_message_release(struct shared_pool *pool, struct emit_message *message); /* takes NULL */

uint32_t emit_message_references(struct emit_message *message);

/* Returns the deadline of a message of that age; 0 if it has no TTL. */
uint64_t emit_message_expiry_ns(uint64_t now_ns, uint64_t ttl_ms, uint64_t age_ms);

/* Corrects a deadline that was computed at dated_ns from an age that was too high by by_ms > 0. */
void emit_message_reduce_age(struct emit_message *message, uint64_t dated_ns, uint64_t by_ms);

/* Returns how much of the TTL has passed, at most all of it. */
uint64_t emit_message_age_ms(const struct emit_message *message, uint64_t now_ns);

static inline bool emit_message_is_expired(const struct emit_message *message, uint64_t now_ns)
{
    return message->expires_ns != 0 && message->expires_ns <= now_ns;
}

static inline struct span emit_message_encoded(const struct emit_message *message)
{
    return span_of(message->encoded, message->bytes);
}

static inline struct span emit_message_path(const struct emit_message *message)
{
    return span_of(message->encoded + message->path_at, message->path_bytes);
}

static inline struct span emit_message_fields(const struct emit_message *message)
{
    return span_of(message->encoded + MESSAGE_HEADER_BYTES, message->fields_bytes);
}

static inline struct span emit_message_value(const struct emit_message *message)
{
    size_t head_bytes = MESSAGE_HEADER_BYTES + (size_t)message->fields_bytes;
    return span_of(message->encoded + head_bytes, message->bytes - head_bytes);
}

#endif
