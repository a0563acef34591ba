/* cold_start.h - what starting nodes tell each other about their files.
 *
 * A node waits for the members that it had when it stopped (mesh/service_base/last_members.h). One
 * of them may in turn be waiting for a node that joined later, so each reports in LOG_COLLECTED
 * whether it waits, and sends WAIT_ENDED when that changes.
 *
 * A node that joins a serving cluster may have the only copy of acknowledged writes in its file.
 * It logs those, and waits until the members have them, before it is ready.
 * Memory: none. */
#ifndef WEFT_MESH_TOPICS_WRITE_COLD_START_H
#define WEFT_MESH_TOPICS_WRITE_COLD_START_H

#include "mesh/topics/internal.h"

/* See topics_set_awaiting. */
bool cold_start_set_awaiting(struct topics *topics, bool awaits_members);

/* Ends the wait of the members, because this node has begun to admit clients. */
void cold_start_opened(struct topics *topics);

/* Handles a member's WAIT_ENDED. */
void cold_start_wait_ended(struct topics *topics, struct log_writer *member, bool is_open);

/* Returns whether the members have what only this node's file had. Until then, it sees to that. */
bool cold_start_has_published_file(struct topics *topics);

#endif
