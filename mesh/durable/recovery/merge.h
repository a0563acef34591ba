/* merge.h - unites two copies of a session, or a session and the one that it has replaced. */
#ifndef WEFT_MESH_DURABLE_RECOVERY_MERGE_H
#define WEFT_MESH_DURABLE_RECOVERY_MERGE_H

#include "mesh/durable/durable_state.h"

/* Gives the hosted session what only the replica has, and frees the replica. */
void merge_replica(struct durable *durable, struct named *into, struct named *replica);

/* Gives a session that is being adopted the subscriptions and cancellations of its record. Returns
 * false if a subscription does not fit. A malformed one never will, and is skipped. */
bool merge_restore_subscriptions(struct durable *durable, struct session *session,
                                 const struct durable_record *record);

/* Makes the stamps of a new connection follow its login's number, and with it the fastest clock. */
void merge_note_login(struct durable *durable, struct named *named);

/* Ends the subscriptions that were made before the login with that number, and returns whether
 * there were any. Those without a stamp stay, because they may be later. */
bool merge_cancel_before(struct durable *durable, struct named *named, uint64_t number);

/* Returns whether the hosted session is the replica's, or has absorbed a copy of it. */
bool merge_continues(const struct durable *durable, const struct named *hosted,
                     const struct named *replica);

/* Returns whether the client has logged in to the replica's copy after it had connected here. With
 * a majority, that connection must end before the merge, which cannot replace an inbox in use. */
bool merge_has_later_login(const struct durable *durable, const struct named *hosted,
                           const struct named *replica);

/* Returns whether such a replica has a message, a SUBSCRIBE or an UNSUBSCRIBE that the hosted copy
 * has never had, and still needs. */
bool merge_would_add(const struct durable *durable, const struct named *hosted,
                     const struct named *replica, enum durable_offer offer);

/* Removes the messages of groups that an earlier adopter has passed to other members, as far as
 * this node's replicas of the session show that. */
void merge_settle_passed_on(struct durable *durable, struct named *hosted);

/* Gives a session the later changes that controllers have made to another copy of it. */
void merge_overrides(struct durable *durable, struct session *session,
                     const struct durable_record *record);

/* Decides whether a client that resumes its session may come from another copy, or from a later
 * state than this one's. It may then hold level 2 messages at positions that this copy has yet to
 * use. O(members). */
void merge_note_resumption(struct durable *durable, struct named *named);

/* Marks the entries of a replica that its client may have received. The replica of a connected
 * session lags, but an entry is sent only after the replica has it within the window. */
void merge_mark_sent(struct inbox *inbox, const struct durable_record *record);

#endif
