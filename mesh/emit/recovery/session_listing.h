/* session_listing.h - a copy of the directory entries with which a lost node has listed durable
 * sessions. routing_pause.c holds it while routing is paused at the end of a partition.
 * Memory: MEMORY_TABLES, like the copy of a snapshot; allocation does not fail. */
#ifndef WEFT_MESH_EMIT_RECOVERY_SESSION_LISTING_H
#define WEFT_MESH_EMIT_RECOVERY_SESSION_LISTING_H

#include "mesh/emit/records.h"

/* This module's part of struct emitter. */
struct session_listings {
    struct list all; /* the newest first */
};

struct session_listing {
    struct list_node link;
    uint64_t host;
    uint64_t writer;   /* an instance that no node has, as whose log the entries are encoded */
    uint64_t until_ms; /* the end of the hint window */
    uint8_t *entries;
    size_t bytes, capacity;
};

struct session_listing *session_listing_new(struct emitter *emitter, uint64_t host,
                                            uint64_t until_ms);
void session_listing_free(struct emitter *emitter, struct session_listing *listing);

/* Returns the newest listing, or NULL. */
struct session_listing *session_listing_first(const struct emitter *emitter);

/* Copies a session of the host with its name, if it is durable. */
void session_listing_add(struct emitter *emitter, struct session_listing *listing,
                         struct session_id session);

/* Copies the host's durable subscriptions, after its sessions. O(its registrations). */
void session_listing_add_interests(struct emitter *emitter, struct session_listing *listing);

/* Reduces `entries` to a log of the sessions that the directory no longer has. Returns whether
 * there are any. Call it once. */
bool session_listing_select_vanished(const struct emitter *emitter,
                                     struct session_listing *listing);

/* Logs that its sessions get no more hints. */
void session_listing_report(struct emitter *emitter, const struct session_listing *listing);

#endif
