/* send_buffer.h - batches outgoing messages into frames. If the node acknowledges frames, it also
 * retains them until then.
 * Memory: owns one block per frame. libzmq shares a large block and copies a small one. A block
 * with credentials (kind_is_secret) is wiped before it is freed. */
#ifndef WEFT_CLIENT_LIB_CORE_SEND_BUFFER_H
#define WEFT_CLIENT_LIB_CORE_SEND_BUFFER_H

#include "client/lib/net/transport.h"
#include "proto/schema.h"

struct send_block;
struct stream_data;

/* The correlation of an EMIT without a callback, or of an ACK that releases a key. No slot has it,
 * and such a message stays queued for the next node if it is unsent. */
enum { SEND_BUFFER_UNANSWERED = 2 };

struct send_buffer {
    struct send_block *first, *last;
    size_t bytes; /* of unsent messages */
    size_t bytes_max;
    size_t capacity_hint;     /* size of the next block */
    bool makes_packs;         /* the node supports REQUESTS and RESPONSES */
    bool mixes_paths;         /* and packs with paths */
    size_t message_bytes_max; /* the node's limit, which also applies to packs */
    /* While retains_unacked: the sent frames that have numbered messages (kind_is_numbered). */
    bool retains_unacked;
    struct send_block *unacked_first, *unacked_last;
    size_t unacked_bytes;
    uint64_t unacked_seq; /* numbered messages before the first of them */
};

void send_buffer_init(struct send_buffer *buffer, size_t bytes_max);

void send_buffer_clear(struct send_buffer *buffer);

static inline bool send_buffer_is_empty(const struct send_buffer *buffer)
{
    return buffer->bytes == 0;
}

/* Sets whether sent messages are retained until acknowledged. Drops those retained so far, and
 * restarts the numbering at 0. */
void send_buffer_retain_unacked(struct send_buffer *buffer, bool retains_unacked);

/* Frees what the node has received: its first `received` numbered messages. */
void send_buffer_acknowledge(struct send_buffer *buffer, uint64_t received);

/* Prepares for a new connection of the same session: requeues, at the front, the sent messages that
 * the node has not received. Drops unnumbered messages, which were for the old connection. */
void send_buffer_rewind(struct send_buffer *buffer, uint64_t received);

/* Returns whether responses are unsent or, with counts_unacked, unacknowledged. */
bool send_buffer_has_responses(const struct send_buffer *buffer, bool counts_unacked);

/* Returns whether an EMIT without a reply is unacknowledged or, with counts_unsent, unsent. */
bool send_buffer_has_unanswered_emits(const struct send_buffer *buffer, bool counts_unsent);

/* Returns whether a message of about this size is within the limit. Unacknowledged messages count,
 * except for the amount that the node may receive before it acknowledges. Responses do not count,
 * so that a handler with many of them queued can still make calls. Credit limits them instead,
 * because a GRANT leaves only after the responses before it. */
bool send_buffer_has_space(const struct send_buffer *buffer, size_t bytes);

/* Appends a message; schema and fields are NULL for a kind without fields. Returns false, with
 * nothing changed, without memory. Ignores the limit: callers check send_buffer_has_space, except
 * for replies, which must always get through. */
bool send_buffer_put(struct send_buffer *buffer, const struct schema *schema, const void *fields,
                     uint8_t kind, uint64_t correlation, struct span body);

/* Appends a STREAM_DATA with one piece. Returns as send_buffer_put does. */
bool send_buffer_put_piece(struct send_buffer *buffer, const struct stream_data *fields,
                           uint64_t correlation, struct span piece);

/* Adds a piece to the last message, if that is a STREAM_DATA with this correlation and has room.
 * Returns false otherwise. The piece must have that message's type. */
bool send_buffer_join_piece(struct send_buffer *buffer, uint64_t correlation, struct span piece);

/* Sends frames until the transport is full. Returns how many it sent. */
int send_buffer_flush(struct send_buffer *buffer, struct transport *transport);

/* Moves the unsent messages of another buffer to the end of this one. */
void send_buffer_append(struct send_buffer *buffer, struct send_buffer *from);

/* Appends copies of the unacknowledged and unsent messages of `from` that `keep` selects. */
void send_buffer_copy(struct send_buffer *buffer, const struct send_buffer *from,
                      bool (*keep)(void *user, uint8_t kind, uint64_t correlation), void *user);

/* Drops the unsent messages for which `keep` returns false; without memory, others too. */
void send_buffer_filter(struct send_buffer *buffer,
                        bool (*keep)(void *user, uint8_t kind, uint64_t correlation), void *user);

#endif
