/* inbox_watch.h - finds the inboxes that are about to lose messages, at their own limit, at their
 * tenant's quota or at memory.inboxes. Each is nearly full from 80% on, until it is below 60%.
 * Memory: none of its own. */
#ifndef WEFT_MESH_EMIT_DELIVERY_INBOX_WATCH_H
#define WEFT_MESH_EMIT_DELIVERY_INBOX_WATCH_H

#include "mesh/emit/records.h"

enum { INBOX_WARNINGS_MAX = 8 }; /* per sweep, so that a fleet's outage cannot flood the log */

/* What the running sweep of inbox_watch.c has found so far. */
struct inbox_sweep {
    uint32_t slot; /* the next one; 0: no sweep is running */
    uint64_t work; /* slots and entries that the current slice has visited */
    uint32_t nearly_full, dormant;
    uint32_t warned; /* inboxes that were logged, and have not been below 60% since */
    uint64_t fullest_permille, tenant_permille;
    struct session_id fullest;
    struct session_id tenant; /* a session of the fullest tenant that is near its quota */
    uint32_t warnings_count;
    struct inbox_warning {
        struct session_id session;
        uint64_t offline_ms;
    } warnings[INBOX_WARNINGS_MAX];
};

/* This module's part of struct emitter. */
struct inbox_watch {
    struct inbox_sweep sweep;
    struct session_id fullest, tenant; /* in the last complete one, as the following */
    bool is_inbox_nearly_full, is_memory_nearly_full;
};

/* Starts a sweep over all inboxes, unless one is running. The gauges change when it ends. */
void inbox_watch_start(struct emitter *emitter);

/* Returns the session that inbox_fullest_permille describes; NULL: none, or it has ended. */
const struct session *inbox_watch_fullest(const struct emitter *emitter);

/* Returns a session of the fullest tenant that is near the inbox_bytes of its quota, and sets
 * *permille to that tenant's use; NULL: there is none. */
const struct session *inbox_watch_fullest_tenant(const struct emitter *emitter, uint64_t *permille);

#endif
