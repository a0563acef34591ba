/* full_snapshot.h - transfers all topic logs of one peer together, as views require.
 *
 * A snapshot of one log omits the entries that another log has superseded, so a node could report
 * a position without having that write in any form. Here, no head advances before the chunk that
 * leaves the peer nothing to send. A node therefore has every entry up to its heads, or a later
 * version of that path. Only the entries above its heads are transferred. */
#ifndef WEFT_MESH_TOPICS_FULL_SNAPSHOT_H
#define WEFT_MESH_TOPICS_FULL_SNAPSHOT_H

#include "mesh/topics/internal.h"

void full_snapshot_init(struct topics *topics);
void full_snapshot_clear(struct topics *topics);

/* Starts pulling from the peer, unless a transfer is in progress. Other pulls wait meanwhile. */
void full_snapshot_begin(struct topics *topics, uint64_t peer);

/* Gives up a transfer from that peer. */
void full_snapshot_peer_lost(struct topics *topics, uint64_t peer);

/* Handle LOG_PULL and LOG_SNAPSHOT with LOG_SCOPE_ALL. An error is a protocol violation. */
enum error full_snapshot_pull_received(struct topics *topics, uint64_t peer,
                                       const struct log_pull *pull, const struct message *message);
enum error full_snapshot_chunk_received(struct topics *topics, uint64_t peer,
                                        const struct log_snapshot *snapshot,
                                        const struct message *message);

#endif
