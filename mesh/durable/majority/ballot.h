/* ballot.h - a quorum read of one name, if sessions are stored on a majority (quorum.h).
 *
 *     this node                                        every other member
 *     POLL (name, the revision of its copy)      ->
 *                                                <-    VOTE, unless it has a later copy
 *
 * Any two majorities share a node. If writes.min_members nodes have no later copy, no later one has
 * therefore committed. A node holds a ballot before it adopts an orphan, resumes a session or
 * reports that a name has none. Otherwise it waits, and the later copy is adopted or merged.
 * tests/model/majority.pml models these rules. */
#ifndef WEFT_MESH_DURABLE_MAJORITY_BALLOT_H
#define WEFT_MESH_DURABLE_MAJORITY_BALLOT_H

#include "mesh/durable/durable_state.h"

/* Return whether the ballot is won, and otherwise poll the members, so the caller must ask again.
 * Without a majority, both return true.
 *   hosted  the session that the login would resume; NULL: it would open a new one */
bool ballot_admits_login(struct durable *durable, struct named_login *login,
                         const struct named *hosted);
bool ballot_admits_adoption(struct durable *durable, struct named *orphan);

/* Handles DURABLE_POLL and DURABLE_VOTE. */
void ballot_receive(struct durable *durable, struct durable_peer *peer,
                    const struct durable_op *op);

#endif
