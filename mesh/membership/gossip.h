/* gossip.h - sends SWIM messages with piggybacked updates, and schedules gossip rounds for updates
 * that no ping or ack carries. Urgent updates are sent immediately, others to `fanout` random
 * members every interval_ms.
 * Memory: in struct membership; messages are encoded into the links' queues. */
#ifndef WEFT_MESH_MEMBERSHIP_GOSSIP_H
#define WEFT_MESH_MEMBERSHIP_GOSSIP_H

#include "mesh/base/hashmap.h"
#include "mesh/base/timer_wheel.h"
#include "mesh/membership/dissemination.h"
#include "mesh/membership/members.h"
#include "mesh/membership/witnesses.h"
#include "mesh/node/links.h"
#include "proto/gossip.h"
#include "proto/kind.h"

struct membership;

/* A record, and the bytes that its spans of witnesses point to. */
struct gossip_record {
    struct member_record record;
    uint8_t accusers[WITNESSES_BYTES_MAX];
    uint8_t refused[WITNESSES_BYTES_MAX];
};

/* Fills in a record with everything the table holds about a member. */
void gossip_describe(const struct membership *membership, uint32_t slot, bool is_full,
                     struct gossip_record *record);

/* Sends a message to a member with up to piggyback_bytes of updates, and adds this node's status to
 * pings and acks. A message that cannot be queued is dropped, because gossip is redundant. */
void gossip_send(struct membership *membership, uint32_t slot, enum kind kind, uint64_t correlation,
                 const struct gossip_swim *fields);

/* Sends a message with only the caller's updates. */
void gossip_send_plain(struct membership *membership, uint32_t slot, enum kind kind,
                       uint64_t correlation, const struct gossip_swim *fields);

/* Sends pending updates at once. A suspect receives its own suspicion (Lifeguard's buddy
 * system). */
void gossip_notify(struct membership *membership, uint32_t slot);

/* Passes one record on to a member. */
void gossip_forward(struct membership *membership, uint32_t slot,
                    const struct member_record *record);

struct gossip {
    struct deadline deadline;
    uint64_t sent_ns; /* the last round */
};

/* Queues an update about a member and schedules the round that sends it. */
void gossip_put(struct membership *membership, uint32_t slot, enum update_class class,
                bool is_full);

void gossip_due(struct deadline *due);

#endif
