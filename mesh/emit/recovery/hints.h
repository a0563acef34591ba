/* hints.h - hinted handoff. A *hint* is a target of an unreachable durable session that has left
 * the window. It stays in its route, and mesh/durable/replicas/hint_queues.h replicates and
 * persists it, so that its publisher can be answered.
 *
 * Its *address* is an internal message that names the session, and that expires with the session's
 * hint window. The hints of a route share it.
 *
 * A subscriber whose last retained hint was dropped would keep an outdated value. Delivering the
 * stored value would not help, because older hints can follow it. When memory.hints is full,
 * retained messages therefore use a reserve of a quarter more, and each route drops the hints
 * that they supersede.
 * Memory: the pool of emit_message.h, charged to memory.hints instead of memory.inboxes. */
#ifndef WEFT_MESH_EMIT_RECOVERY_HINTS_H
#define WEFT_MESH_EMIT_RECOVERY_HINTS_H

#include "mesh/emit/records.h"
#include "mesh/emit/recovery/session_names.h"

/* Adds a target to a hint queue, and returns the ticket that covers it; 0 without memory. */
typedef uint64_t hints_add_fn(void *owner, struct target *target, struct emit_message *address,
                              uint64_t serial);
typedef void hints_remove_fn(void *owner, const struct target *target);

/* This module's part of struct emitter. */
struct hints {
    uint64_t bytes;          /* of MEMORY_INBOXES, for this node's hints .. */
    uint64_t replica_bytes;  /* .. and about this much for those of others */
    struct chain committing; /* window entries */
    struct hashmap logged;   /* the sessions whose losses were logged, until log_ns */
    struct slots tallies;    /* their losses since */
    uint64_t log_ns;
    uint64_t dropped_ns; /* of the last loss */
    hints_add_fn *on_hint_added;
    hints_remove_fn *on_hint_removed; /* may be NULL */
};

enum hints_loss {
    HINTS_EXPIRED,
    HINTS_NO_MEMORY,
    HINTS_INBOX_FULL,
    HINTS_UNWANTED,
    HINTS_STRANDED,
    HINTS_UNLISTED,
    HINTS_UNKNOWN,
    HINTS_UNCONFIRMED,
    HINTS_LOSSES
};

void hints_init(struct emitter *emitter);
void hints_clear(struct emitter *emitter);

/* Encodes an address with one reference. It keeps instance, session, key, number and client. */
struct emit_message *hints_encode_address(struct emitter *emitter,
                                          const struct listed_name *addressee, uint64_t expires_ns);

/* Decodes an address. The session is none if it is malformed. */
struct listed_name hints_decode_address(const struct emit_message *address);

/* Returns the memory that a message takes. */
size_t hints_measure(const struct emit_message *message);

/* Count the hints that hold a message or an address, which is charged once for all of them. */
void hints_charge(struct emitter *emitter, struct emit_message *message);
void hints_discharge(struct emitter *emitter, struct emit_message *message);

/* Stores a target as a hint. Its window entry is released when the hint has committed. Returns
 * false, and changes nothing, if memory.hints is full.
 *   serial  the hint's number at the node that made its address; 0: it is new
 *   share   how much of memory.hints it may fill */
enum hints_share {
    HINTS_SHARE_NEW = 100,      /* in percent */
    HINTS_SHARE_RETAINED = 125, /* its subscriber would otherwise keep an outdated value */
    HINTS_SHARE_ADOPTED = 200,  /* another node has acknowledged it */
};
bool hints_store(struct emitter *emitter, struct target *target, struct emit_message *address,
                 uint64_t serial, enum hints_share share);

/* Removes a hint from its queue. */
void hints_remove(struct emitter *emitter, const struct target *target);

/* Releases the window entries whose hints have committed. */
void hints_committed(struct emitter *emitter);

/* Returns whether a full inbox is to be logged: once a minute per session, within a total limit. */
bool hints_may_log_inbox(struct emitter *emitter, struct session_id session);

/* Logs the losses that were only counted so far. A timer does so too. */
void hints_flush_losses(struct emitter *emitter);

/* Counts messages that a session will never receive; 0: their number is unknown. The first loss is
 * logged at once, and later ones as sums, so that the session's lines add up to its total. */
void hints_note_loss(struct emitter *emitter, struct session_id session, enum hints_loss loss,
                     uint32_t messages);

/* Connects the queues that store hints. Both functions receive the owner of emit_hooks.h. */
void hints_attach_queues(struct emitter *emitter, hints_add_fn *add, hints_remove_fn *remove);

/* Stops reporting removals, because the queues are about to be freed. */
void hints_detach_queues(struct emitter *emitter);

/* Charges memory.hints with the new size of a queue's ring instead of the old one. */
static inline void hints_charge_ring(struct hints *hints, uint64_t old_bytes, uint64_t new_bytes)
{
    hints->bytes += new_bytes - old_bytes;
}

/* Restarts the sum of other nodes' queues, to which hints_count_replica adds each one. */
static inline void hints_recount_replicas(struct hints *hints)
{
    hints->replica_bytes = 0;
}

static inline void hints_count_replica(struct hints *hints, uint64_t bytes)
{
    hints->replica_bytes += bytes;
}

#endif
