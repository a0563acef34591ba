/* survivors.h - decides whether a running node has continued or ended a session from the file.
 *
 * A record lists the nodes that shared the session, but the file may lack a replica that was placed
 * later. A host therefore reports in DURABLE_SWEEP which buckets it has placed on a member, and the
 * member registers that in the directory when the host is lost. Once it has adopted and replicated
 * those sessions, it passes this knowledge to its own replicas, so that it outlasts each node.
 * Memory: a directory entry for each of the last SURVIVED_MAX such hosts. */
#ifndef WEFT_MESH_DURABLE_STORAGE_SURVIVORS_H
#define WEFT_MESH_DURABLE_STORAGE_SURVIVORS_H

#include "mesh/durable/replicas/peer_state.h"

enum { SURVIVED_MAX = 256 }; /* lost hosts; far more than restart while one of them is down */

/* The buckets of a lost host that this node or its predecessors have continued. */
struct survived_host {
    uint64_t instance, buckets, placement;
    uint64_t lender, lent; /* a member that has passed these of the buckets on to this node */
};

struct survivors {
    struct survived_host hosts[SURVIVED_MAX]; /* a ring; instance 0: forgotten */
    uint32_t count;
    bool is_due; /* the targets may lack some */
};

/* Record that the targets may lack these hosts, and that each target has been sent them. */
static inline void survivors_targets_changed(struct survivors *survivors)
{
    survivors->is_due = survivors->count > 0;
}

static inline void survivors_passed_on(struct survivors *survivors)
{
    survivors->is_due = false;
}

/* Records that buckets of a lost host have been continued. */
void survivors_add(struct durable *durable, struct survived_host host);

/* Forgets a host that is a member again. Its orphans become ordinary replicas, which no node has
 * continued, so the files may be their last copies after the next failure. */
void survivors_forget(struct durable *durable, uint64_t instance);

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
