/* brief_drain.h - decides whom a node waits for if drain.limit is `auto`.
 *
 *     unnamed library client       receives MOVE; awaited if it is busy, or while others still move
 *     other client, busy           loses its handlers, and is closed when its requests have ended
 *     durable session, busy        the same, but last, and it stays connected
 *     any other                    is left alone until the shutdown closes it
 *
 * A client is busy if it has a call in flight, or has just made or answered a request. An unnamed
 * one with messages in its inbox is awaited too, because a slow subscriber reads MOVE late, and its
 * inbox would end with this node. So is any unnamed subscriber, until it has answered the PING that
 * follows its MOVE.
 *
 * Durable sessions, replicas and files stay where they are. If nodes that stop in turn handed them
 * over, the last one would have the only copy, and the others would serve without it if they
 * started first. */
#ifndef WEFT_MESH_LOOP_BRIEF_DRAIN_H
#define WEFT_MESH_LOOP_BRIEF_DRAIN_H

#include "mesh/node/context.h"

struct brief_drain {
    uint64_t progress_ns; /* when a client last received MOVE, moved, or had an inbox to finish */
    uint64_t closed_ns;   /* when a client was last closed */
    uint64_t patience_ns; /* for idle clients, from progress_ns */
    bool is_durable_turn; /* the other clients are done */
    /* Of the current poll: */
    uint32_t asked;    /* clients that it has sent MOVE */
    uint32_t awaited;  /* sessions that keep the node from stopping */
    uint32_t deferred; /* durable sessions that wait for their turn */
};

enum brief_step { BRIEF_LEAVE_ALONE, BRIEF_BEGIN_MOVE, BRIEF_ADVANCE_MOVE };

struct mesh;
struct session;

/* Resets the counts. Call it before each pass over the sessions. */
void brief_drain_begin_poll(struct mesh *mesh);

enum { BRIEF_DRAIN_PING = 1 << 30 }; /* its correlation */

/* Sends that PING to a subscriber that has just been sent MOVE. */
void brief_drain_probe(struct mesh *mesh, struct session *session);

/* Counts a connected session, and returns what to do with it. */
enum brief_step brief_drain_visit(struct mesh *mesh, const struct session *session);

/* Returns how long a session stays in its present state. usual_ns: in other drains. */
uint64_t brief_drain_wait_ns(const struct mesh *mesh, const struct session *session,
                             uint64_t usual_ns);

/* Returns whether the node may stop, after a pass over the sessions. */
bool brief_drain_end_poll(struct mesh *mesh);

#endif
