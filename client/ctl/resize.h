/* resize.h - computes the steps that take a cluster to another size, without any I/O.
 * The next step depends only on the cluster's state, so an interrupted resize needs no record. */
#ifndef WEFT_CLIENT_CTL_RESIZE_H
#define WEFT_CLIENT_CTL_RESIZE_H

#include <stdint.h>

enum {
    RESIZE_NODES_MAX = 300,       /* members refuse further nodes */
    RESIZE_SESSION_NODES_MAX = 7, /* a session has at most four holders, a majority of seven */
};

/* The values that a setting has on the members. They differ while a change is rolled out. */
struct resize_range {
    uint32_t lowest, highest;
};

struct resize_cluster {
    uint32_t nodes;  /* live members */
    uint32_t absent; /* nodes that are dead or expected back, and may be running elsewhere */
    struct resize_range min_members, expect;
    bool has_majority_sessions, has_files; /* on any member */
    bool lacks_drain;                      /* a member has no drain.limit */
};

enum resize_action {
    RESIZE_SET,     /* change the settings of all members */
    RESIZE_START,   /* new nodes, with the settings of the members */
    RESIZE_STOP,    /* any members */
    RESIZE_VERIFY,  /* ends a complete plan */
    RESIZE_RECOVER, /* ends a plan whose values depend on whether missing nodes return */
};

enum resize_check { RESIZE_NO_CHECK, RESIZE_CHECK, RESIZE_STRICT_CHECK };

struct resize_step {
    enum resize_check check; /* the `check cluster` that must pass before the action */
    enum resize_action action;
    uint32_t count; /* of the nodes to start or stop */
    struct resize_cluster after;
};

/* Returns whether the cluster is meant to have majority writes. */
bool resize_uses_majority(const struct resize_cluster *cluster);

/* Returns whether two sides of a partition could both have writes.min_members nodes. */
bool resize_can_split(const struct resize_cluster *cluster);

/* Returns how many members can fail before writes stop. */
uint32_t resize_tolerance(const struct resize_cluster *cluster);

/* Returns why the cluster cannot have `target` nodes, or NULL if it can. */
const char *resize_refusal(const struct resize_cluster *cluster, uint32_t target);

/* Returns the next step towards a target that resize_refusal accepts. */
struct resize_step resize_next(const struct resize_cluster *cluster, uint32_t target);

#endif
