/* member_state.h - the SWIM state machine: applies updates that make a member alive, suspect, dead
 * or left, and triggers the resulting events, gossip, links and suspicions. */
#ifndef WEFT_MESH_MEMBERSHIP_MEMBER_STATE_H
#define WEFT_MESH_MEMBERSHIP_MEMBER_STATE_H

#include "mesh/membership/members.h"
#include "mesh/membership/membership.h"
#include "proto/error.h"
#include "proto/gossip.h"

struct membership;

/* Applies a record from another node. Returns ERROR_OK even if it is stale. Returns
 * ERROR_INVALID_MESSAGE if no correct node sends it, or ERROR_LIMIT_REACHED if the table is full;
 * nothing has changed then. */
enum error member_state_apply(struct membership *membership, const struct member_record *record);

/* Applies each record independently. Returns ERROR_INVALID_MESSAGE if any is invalid. */
enum error member_state_apply_all(struct membership *membership, struct span records);

/* Applies only the sender's record about itself. Used for senders considered dead: only a member
 * raises its own incarnation, so that record can be trusted. */
void member_state_apply_own(struct membership *membership, uint64_t sender, struct span records);

/* Record that a probe of the member at that incarnation failed, or that a connection was
 * refused. */
void member_state_probe_failed(struct membership *membership, uint32_t slot, uint64_t incarnation);
void member_state_refused(struct membership *membership, uint32_t slot);

/* Declares a live member dead on this node's own evidence. */
void member_state_declare_dead(struct membership *membership, uint32_t slot, const char *reason);

/* Marks a member dead without disseminating it, because this node's knowledge is out of date. */
void member_state_forget(struct membership *membership, uint32_t slot);

/* Suspects a member that stayed silent throughout a roll call, with the shortest timeout. */
void member_state_absent(struct membership *membership, uint32_t slot);

#endif
