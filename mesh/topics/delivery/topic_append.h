/* topic_append.h - values that grow by appends: their buffers and the delivery of pieces.
 *
 * A piece is one log entry and costs work in proportion to its length. It is delivered at once if
 * the topic was idle; otherwise pieces are coalesced, to save headers. A new subscriber receives
 * the value as last delivered and then the same pieces as the others. A congested session becomes a
 * late reader: pieces skip it, and it later receives all that it lacks as one piece. Clients
 * without pieces receive the full value each time, conflated as usual.
 * Memory: a record per appended topic in MEMORY_TOPICS, and per late reader in MEMORY_TABLES. */
#ifndef WEFT_MESH_TOPICS_DELIVERY_TOPIC_APPEND_H
#define WEFT_MESH_TOPICS_DELIVERY_TOPIC_APPEND_H

#include "mesh/topics/delivery/delivery.h"

/* A session that lacks what follows the first `from` bytes. */
struct late_reader {
    struct late_reader *next;
    struct session_id session;
    uint32_t slot;
    uint32_t from;
};

struct append_buffer {
    struct topic *topic;
    struct list_node link;          /* in struct append_queue */
    uint64_t due_ns;                /* time of the next delivery; 0: not queued */
    uint64_t base_n;                /* of the version since which the value has only grown */
    uint32_t capacity;              /* bytes of the block topic->rest */
    uint32_t delivered_bytes;       /* length of the delivered prefix */
    struct topic_version delivered; /* version of that prefix */
    uint64_t delivered_ns;          /* 0: nothing was delivered since the first append */
    uint32_t readers;               /* recipients of that delivery */
    struct late_reader *late;
};

/* Returns the size of the block topic->rest. */
static inline size_t topic_append_block_bytes(const struct topic *topic)
{
    return topic_tree_has_value(topic) && topic->append != NULL ? topic->append->capacity
                                                                : topic->rest_bytes;
}

/* Returns the value without a trailing partial UTF-8 character, which the next piece completes. */
struct span topic_append_value(const struct topic *topic);

/* Appends in amortized O(piece). Returns false and changes nothing without memory. */
bool topic_append_add(struct topics *topics, struct topic *topic, struct span piece);

/* Delivers the appended bytes, now or soon. The topic must already have its new version. */
void topic_append_deliver(struct topics *topics, struct topic *topic);

/* Delivers pending pieces now, before the value is replaced or removed. */
void topic_append_flush(struct topics *topics, const struct topic *topic);

/* Delivers a value that has replaced an appended one, or continues it in another term. */
void topic_append_deliver_replaced(struct topics *topics, const struct topic *topic, bool is_resync,
                                   struct topic_delta *delta);

/* Frees the append state of a topic whose value is gone. */
void topic_append_end(struct topics *topics, struct topic *topic);

/* For delivery.c. topic_append_mark_late marks the late readers before a fan-out;
 * topic_append_skips then returns whether the piece skips a session, making it late if
 * congested. */
void topic_append_mark_late(struct topics *topics, const struct append_buffer *buffer);
bool topic_append_skips(struct topics *topics, struct append_buffer *buffer,
                        const struct session *session, uint32_t from);

/* Prepares a piece with everything after the first `from` bytes. */
void topic_append_message(struct topic_message *message, const struct topic *topic, uint32_t from,
                          uint8_t marks);

void topic_append_init(struct topics *topics);
void topic_append_clear(struct topics *topics);
void topic_append_check(const struct topics *topics);

#endif
