/* peer_sync.h - makes sure that this node knows what other members have done with named sessions,
 * after it has started, stalled, been declared dead or lacked writes.min_members.
 *
 *     PROBING   until every member has answered a new probe, and its directory log is here. This
 *               node's sessions may have been adopted, so it commits, adopts and emits nothing.
 *     SETTLING  until no member is about to adopt sessions. Only logins wait.
 *
 * Both phases are bounded, because the last node must keep serving. Nodes that start together
 * from files wait for each other's sessions for up to topics.wait. */
#ifndef WEFT_MESH_DURABLE_RECOVERY_PEER_SYNC_H
#define WEFT_MESH_DURABLE_RECOVERY_PEER_SYNC_H

#include "mesh/durable/replicas/peer_state.h"

enum sync_phase { SYNC_DONE, SYNC_PROBING, SYNC_SETTLING };

struct peer_sync {
    enum sync_phase phase;
    uint64_t probe;
    uint64_t began_ns;
    uint64_t rejoined_ns;   /* when it last regained writes.min_members, or its disk */
    uint64_t login_held_ns; /* when a login last had to wait for this, or for isolation.h */
    bool may_be_dead, has_sent_clock;
    bool has_joined_established; /* the cluster was serving before this node started */
    bool lacks_members;          /* of writes.min_members */
    bool lacks_answers;          /* from that many, since a replica fell silent */
};

/* Starts over with PROBING. With may_be_dead, it waits even for members that seem lost. */
void peer_sync_begin(struct durable *durable, bool may_be_dead);

/* Probes one member, without any effect on the phase. */
void peer_sync_probe(struct durable *durable, struct durable_peer *peer);

void peer_sync_answered(struct durable *durable, struct durable_peer *peer,
                        const struct durable_ack *ack);

/* Returns whether the directory has what the member had when it answered the last probe. */
bool peer_sync_is_current(const struct durable *durable, const struct durable_peer *peer);

/* Returns whether this node is reading what has waited in the kernel while it was stalled. */
bool peer_sync_follows_stall(const struct durable *durable);

/* Advances the phase. O(members). */
void peer_sync_update(struct durable *durable);

/* Records that this node has lost or regained writes.min_members. In the second case, PROBING
 * begins. It also waits for those that were lost and have not returned yet, since they may have
 * adopted its sessions. */
void peer_sync_min_members_changed(struct durable *durable, bool lacks_members);

/* Records that the disk is stalled, whose recovery counts like regaining those members. */
void peer_sync_note_disk_stall(struct durable *durable);

/* Records that a login has had to wait for the phase, or for isolation.h. */
void peer_sync_note_held_login(struct durable *durable);

/* Probes the members for their clocks once the cluster has named sessions, and after each step. */
void peer_sync_exchange_clocks(struct durable *durable);

/* Repeats that exchange at the end of the start, unless this node has joined a running cluster. */
void peer_sync_begin_serving(struct durable *durable);

/* Hold commits until writes.min_members have answered, or release them without that proof. */
void peer_sync_await_answers(struct durable *durable);
void peer_sync_waive_answers(struct durable *durable);

/* Clears `lacks_answers` if writes.min_members have answered peer_sync_probe_members. */
void peer_sync_probe_members(struct durable *durable);
void peer_sync_count_answers(struct durable *durable);

#endif
