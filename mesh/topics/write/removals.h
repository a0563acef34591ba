/* removals.h - REMOVE by selector. Topics that this node sequences are removed at once; the others
 * follow in rounds, in path order, each of which goes to one other sequencer. */
#ifndef WEFT_MESH_TOPICS_WRITE_REMOVALS_H
#define WEFT_MESH_TOPICS_WRITE_REMOVALS_H

#include "mesh/topics/write/pending_writes.h"

/* Handles a REMOVE from a local session. On ERROR_OK the session receives TOPIC, now or later. */
enum error removals_from_session(struct topics *topics, struct session *session,
                                 const struct message *message);

/* Starts the removal of one topic by this node itself. The observer receives the result. */
void removals_own(struct topics *topics, struct span path, uint64_t token);

/* Returns whether this node has a history at the path, which an own removal must keep. */
bool removals_has_history(const struct topics *topics, struct span path);

/* Returns whether all topics of the last round are removed here, or were recreated since. */
bool removals_are_applied(const struct topics *topics, const struct pending_write *operation);

/* Runs the next round, or finishes the operation. */
void removals_continue(struct topics *topics, struct pending_write *operation);

/* Rewinds a REMOVE so that it can be parked. Returns false unless it is for a single path. */
bool removals_restart(struct pending_write *operation);

/* Adds the result of a round. An error finishes the operation. */
void removals_on_result(struct topics *topics, struct pending_write *operation,
                        const struct topic_result *result);

#endif
