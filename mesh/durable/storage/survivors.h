/* survivors.h - decides whether a running node has continued or ended a session from the file.
 *
 * A record lists the nodes that shared the session, but the file may lack a replica that was placed
 * later. A host therefore reports in DURABLE_SWEEP which buckets it has placed on a member, and the
 * member registers that in the directory when the host is lost. Once it has adopted and replicated
 * those sessions, it passes this knowledge to its own replicas, so that it outlasts each node.
 * Memory: a directory entry for each of the last SURVIVED_MAX such hosts. */
#ifndef WEFT_MESH_DURABLE_STORAGE_SURVIVORS_H
#define WEFT_MESH_DURABLE_STORAGE_SURVIVORS_H

#include "mesh/durable/durable_state.h"

/* Records that buckets of a lost host have been continued. */
void survivors_add(struct durable *durable, struct survived_host host);

/* Writes DURABLE_SURVIVED for each such host, limited to the buckets whose replicas precede it in
 * this stream. Those of other buckets may still be lost on their way to other members. What a
 * member has passed on to this node is left out until that member is lost. */
void survivors_write(const struct durable *durable, struct op_writer *writer, uint64_t buckets);

/* Adds a lost member whose buckets this node has replicated, and registers all such hosts. */
void survivors_register(struct durable *durable, const struct durable_peer *lost);

/* Returns whether that member (0: any) has shared the session with the record's writer.
 * O(members). */
bool survivors_include(const struct durable *durable, const struct named *named,
                       const struct durable_record *record, uint64_t member);

/* Returns whether a member has replicated the session's bucket for that lost host. */
bool survivors_exist_of(const struct durable *durable, const struct named *named, uint64_t host);

#endif
