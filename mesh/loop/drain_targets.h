/* drain_targets.h - chooses the nodes to which a draining node sends its clients.
 *
 *     a client that serves paths or logins     the one target with the fewest handlers of those
 *     any other client                         all targets
 *
 * The targets are the members in this node's zone that accept clients, or else those of all zones.
 * MOVE names them. A client that ignores the names still tries the addresses that MOVE omits last,
 * so a shorter list steers it too.
 * Memory: struct drain_targets is fixed-size; the lists are in scratch memory. */
#ifndef WEFT_MESH_LOOP_DRAIN_TARGETS_H
#define WEFT_MESH_LOOP_DRAIN_TARGETS_H

#include "mesh/node/context.h"

enum {
    DRAIN_TARGETS_MAX = 32,   /* in one poll; in a larger zone they take turns */
    DRAIN_TARGETS_PLANS = 512 /* pairs of a path and a target; a collision only spoils a choice */
};

/* Some of the members. Both spans are empty if any member will do. */
struct drain_destination {
    struct span names;     /* separated by commas; also empty if they are too long */
    struct span addresses; /* groups of node_address */
};

struct drain_targets {
    uint64_t instances[DRAIN_TARGETS_MAX];
    uint32_t count;
    struct drain_destination all;
    uint32_t turn; /* the target that wins the next tie */
    /* The directory does not show the workers that are still on their way. */
    struct drain_plan {
        uint32_t tag;      /* identifies the path and the target */
        uint32_t handlers; /* that the target has when all of them have arrived */
    } plans[DRAIN_TARGETS_PLANS];
};

struct mesh;
struct session;

/* Returns whether another member is not stopping too. O(members). */
bool drain_targets_exist(const struct mesh *mesh);

/* Selects the targets. They are valid until the pull ends. O(members). */
void drain_targets_update(struct mesh *mesh);

/* Returns where the session is to go. Call it once per session, while its handlers are still in the
 * directory. */
struct drain_destination drain_targets_choose(struct mesh *mesh, const struct session *session);

#endif
