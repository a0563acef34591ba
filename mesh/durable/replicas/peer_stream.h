/* peer_stream.h - a reliable, ordered stream of operations to each member: go-back-N over its link.
 *
 *     REPLICATE (stream, index, operations)  ->
 *                                            <-  REPLICATED (stream, next index)
 *
 * A stream that makes no progress for 2 s is abandoned, and the next one begins with nothing.
 * One that carries slices or large messages gets longer, and twice as long after each timeout. */
#ifndef WEFT_MESH_DURABLE_REPLICAS_PEER_STREAM_H
#define WEFT_MESH_DURABLE_REPLICAS_PEER_STREAM_H

#include "mesh/base/slots.h"
#include "mesh/durable/replicas/peer_state.h"

struct peer_streams {
    struct slots all; /* of struct durable_peer */
    struct hashmap by_instance;
    struct list active;      /* peers with something to send, or to wait for */
    bool has_forgotten_peer; /* who may return as a new one, with replicas that are stale */
    struct op_chunk *spent;  /* a link may refer to them until the pull ends */
};

void peer_stream_init(struct peer_streams *peers, struct memory *memory, uint64_t salt);

/* Frees the table, after every peer was destroyed. */
void peer_stream_clear(struct peer_streams *peers);

/* Frees the chunks that links could still refer to during the pull that has ended. */
static inline void peer_stream_free_spent(struct peer_streams *peers, struct memory *memory)
{
    while (peers->spent != NULL) {
        struct op_chunk *chunk = peers->spent;
        peers->spent = chunk->next;
        op_stream_free_chunk(memory, chunk);
    }
}

/* Returns the record of an instance, which it creates if necessary; NULL without memory. */
struct durable_peer *peer_stream_get(struct durable *durable, uint64_t instance);

/* Frees a peer that has no replicas here and is the holder of none. */
void peer_stream_destroy(struct durable *durable, struct durable_peer *peer);

/* Returns the writer for a member's next operations, which the next flush sends. With gates_commit,
 * the current ticket commits only after their acknowledgment. */
struct op_writer *peer_stream_writer(struct durable *durable, struct durable_peer *peer,
                                     bool gates_commit);

/* Returns the writer for slices, which nothing waits for. They are sent within a window, so that
 * other frames on the link can pass them. */
struct op_writer *peer_stream_bulk_writer(struct durable *durable, struct durable_peer *peer);

/* Returns whether that window has space. It holds two slices, and more on a fast link. */
bool peer_stream_has_bulk_space(const struct durable *durable, const struct durable_peer *peer);

/* Writes one operation that nothing waits for. Does nothing unless the instance is a member. */
void peer_stream_send(struct durable *durable, uint64_t instance, const struct durable_op *op);

enum { REPORTED_BYTES_MAX = 32 * 1024 * 1024 }; /* for all absent nodes, which may never return */

/* Queues a copy of the oust, which is kept until the peer is a member and acknowledges it. */
void peer_stream_oust(struct durable *durable, uint64_t instance, const struct oust *oust);

/* Makes the next flush attend to the peer. */
void peer_stream_activate(struct durable *durable, struct durable_peer *peer);

/* Handles REPLICATED. Returns false if the stream must be abandoned. */
bool peer_stream_acknowledged(struct durable *durable, struct durable_peer *peer,
                              const struct durable_ack *ack);

/* Drops everything unacknowledged, and begins a new stream after a pause. */
void peer_stream_abandon(struct durable *durable, struct durable_peer *peer, uint64_t pause_ms);

/* Sends everything unacknowledged again. */
void peer_stream_rewind(struct durable *durable, struct durable_peer *peer);

/* Returns whether the stream has made no progress for so long that it must be abandoned. */
bool peer_stream_has_timed_out(const struct durable *durable, const struct durable_peer *peer);

/* Returns whether a peer is silent: it is no member, its link is down, its stream was abandoned, or
 * it has acknowledged nothing of what is pending for `ms`. */
bool peer_stream_is_silent(const struct durable *durable, const struct durable_peer *peer,
                           uint64_t ms);

/* Returns whether replicas here may become orphans soon, or are orphans that nobody hosts. */
bool peer_stream_is_busy(const struct durable *durable);

/* Sends the chunks, pings and acknowledgments that are due. */
void peer_stream_flush(struct durable *durable);

/* Returns the highest ticket that no member has yet to acknowledge. O(active peers). */
uint64_t peer_stream_committed(const struct durable *durable);

#endif
