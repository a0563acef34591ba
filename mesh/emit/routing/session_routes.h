/* session_routes.h - addressed delivery. A route holds the pending targets of one session in order,
 * and follows the session through the directory:
 *
 *     flowing --refused, or the host is lost--> parked --another host or epoch--> flowing, resent
 *                                                      --the session has ended--> dropped
 *
 * After 10 s without progress, in either state, its targets become hints (hints.h).
 *
 * Memory: the pool of emit_message.h; targets count toward the bytes of the window. */
#ifndef WEFT_MESH_EMIT_ROUTING_SESSION_ROUTES_H
#define WEFT_MESH_EMIT_ROUTING_SESSION_ROUTES_H

#include "mesh/emit/records.h"

/* This module's part of struct emitter. */
struct session_routes {
    struct slots slots;
    struct hashmap by_session;
    struct list touched;
    struct list polled;                  /* parked ones without hints, and those with a backlog */
    uint64_t directory_hash, scanned_ns; /* when the last poll began */
    uint32_t poll_left, sweep_cursor;
};

void session_routes_init(struct emitter *emitter);
void session_routes_clear(struct emitter *emitter);

/* Addresses the entry to a session, for a group or (0) for its other subscriptions.
 *   is_repeat  as in struct emit_target */
void session_routes_add(struct emitter *emitter, struct window_entry *entry,
                        struct session_id session, uint64_t group, uint8_t level, bool is_repeat);

/* Puts the targets added since the last call into transfers. Calls `opened` for their peers.
 * Each route takes one from the budget; those beyond it stay touched. */
typedef void session_routes_peer_fn(struct emitter *emitter, struct emit_peer *peer);
void session_routes_dispatch(struct emitter *emitter, session_routes_peer_fn *opened,
                             uint32_t *budget);

/* Records that a target of the transfer was refused. Ignores one that has moved on since. */
void session_routes_refuse(struct emitter *emitter, const struct transfer *transfer,
                           const struct emit_exception *exception);

/* End the targets of a transfer that was acknowledged, or park them because its node is lost. */
void session_routes_acknowledged(struct emitter *emitter, struct transfer *transfer);
void session_routes_lost(struct emitter *emitter, struct transfer *transfer);

/* Adds a hint of a lost node to its route. The entries are those of hint_queues.c. */
void session_routes_adopt(struct emitter *emitter, const struct inbox_entry *address,
                          const struct inbox_entry *hint);

/* Makes the next session_routes_dispatch review the session's route, if it has one. */
void session_routes_wake(struct emitter *emitter, struct session_id session);

/* Returns whether no node lists the session, or only a lost one that another has succeeded. */
bool session_routes_has_ended(const struct emitter *emitter, struct session_id session);

/* Remembers the session's name if it is merging into another session. It will then be unlisted, and
 * the messages that still wait for it must go to that one instead of ending. */
void session_routes_note_merge(struct emitter *emitter, struct session_id session, uint64_t host);

#endif
