/* session_replicator.h - replicates this node's resumable sessions: each record after a change, and
 * all of them when the replica nodes change. Also hands a record over to the node that its client
 * connected to, and reports changes and the end to that node until it claims the session or 6 s
 * pass.
 * Memory: a fixed table; the rest is in struct session. */
#ifndef WEFT_MESH_FAILOVER_SESSION_REPLICATOR_H
#define WEFT_MESH_FAILOVER_SESSION_REPLICATOR_H

#include "mesh/failover/failover.h"
#include "proto/session_record.h"

struct session_replicator;

struct session_replicator *session_replicator_new(struct context *context,
                                                  struct failover *failover);
void session_replicator_destroy(struct session_replicator **replicator);

/* Record a session's change or end. O(1). It is sent within 20 ms, or at once if is_urgent. */
void session_replicator_changed(struct failover *failover, struct session *session, bool is_urgent);
void session_replicator_ended(struct failover *failover, struct session *session);

/* Record a membership change, or a link loss. */
void session_replicator_members_changed(struct failover *failover);
void session_replicator_link_lost(struct failover *failover, uint64_t instance);

/* Handles a COPY from a replica node: flow control (copy_window.h), or a request for a bucket. */
void session_replicator_from_node(struct failover *failover, struct node *node,
                                  const struct message *message);

/* Sends what is due, as far as the links accept it. Called between two inputs. */
void session_replicator_update(struct failover *failover);

/* Returns how many members have the session's newest record, as far as this node knows. */
uint32_t session_replicator_count(const struct failover *failover, const struct session *session);

/* Sends the due records of these buckets, a bit for each, without waiting for more changes. Returns
 * the buckets that still have records for a node whose link is up. */
uint64_t session_replicator_expedite(struct failover *failover, uint64_t buckets);

/* Returns a bucket's replica node with that index, former ones included; 0 after the last. */
uint64_t session_replicator_target(const struct failover *failover, uint32_t bucket,
                                   uint32_t index);

/* Returns how many records wait to be sent; 0 if there is no other member. */
uint32_t session_replicator_waiting(const struct failover *failover);

void session_replicator_check(const struct failover *failover);

/* Handles TAKE: replies with the record of a local session, or with a replica. */
void session_replicator_handover(struct failover *failover, uint64_t instance, uint64_t correlation,
                                 const struct record_take *take);

/* Notify the node that received the record last. */
void session_replicator_handover_changed(struct failover *failover, struct session *session);
void session_replicator_handover_ended(struct failover *failover, const struct session *session);

/* Handles another node's claim. A node that was frozen has missed those notifications, and claims
 * from an outdated record, so it receives what controllers have changed since the handover. */
void session_replicator_handover_claimed(struct failover *failover, const struct session *session);

#endif
