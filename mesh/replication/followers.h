/* followers.h - what the sender of a log knows about each peer: whether it follows by pushes or by
 * pulls, and how much an answer to a pull should carry.
 *
 * A peer that lags discards pushes, because they follow a gap. They would take as much of its link
 * as the writes do, and it would have to pull the same entries again. Pushes are therefore
 * suspended until an answer reaches the head, and the next push continues from there.
 * Memory: struct link_follower is part of each link, and is reset when that connects. */
#ifndef WEFT_MESH_REPLICATION_FOLLOWERS_H
#define WEFT_MESH_REPLICATION_FOLLOWERS_H

#include "mesh/replication/log.h"

static inline struct link_follower *followers_at(const struct log *log, struct link *link)
{
    return &link->followers[log->stream == LOG_TOPICS];
}

/* Returns NULL if there is no link to that peer. */
struct link_follower *followers_find(const struct log *log, uint64_t peer);

/* Suspends or resumes the pushes to a peer. */
void followers_set_pulling(const struct log *log, uint64_t peer, bool is_pulling);
bool followers_is_pulling(const struct log *log, uint64_t peer);

/* Returns how many bytes the answer to the peer's pull should have, or 0 if its link cannot take
 * one. With is_of_all, the answer has to keep up with the writes of all nodes. */
size_t followers_begin_answer(const struct log *log, uint64_t peer, bool is_of_all);

/* Records that the peer has been sent all that it asked for. */
void followers_end_transfer(const struct log *log, uint64_t peer);

#endif
