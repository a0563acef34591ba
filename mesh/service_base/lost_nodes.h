/* lost_nodes.h - the members that were declared dead and may return. Such a node may only be paused
 * or cut off, and then it still has sessions that no command can reach.
 * Memory: fixed size. When the table is full, the earliest loss is forgotten. */
#ifndef WEFT_MESH_SERVICE_BASE_LOST_NODES_H
#define WEFT_MESH_SERVICE_BASE_LOST_NODES_H

#include "mesh/service_base/service_env.h"

enum { LOST_NODES_MAX = 64 };

struct lost_node {
    struct node node; /* as it was in peers.h; instance 0: the entry is free */
    uint64_t lost_ns;
    uint64_t reported_until_ns; /* if only a member has reported it: the end of its window */
    struct session_id stranded; /* the session of it that was last found to be nowhere else */
    bool is_restored;
    bool is_removed; /* an operator has declared it ended */
    bool is_vacated; /* its host refuses connections, or its sessions have moved or were closed */
};

struct lost_nodes {
    struct lost_node all[LOST_NODES_MAX];
    uint64_t returned_ns; /* when one of them last became a member again; 0: never */
    bool is_unreplaced;   /* a member was lost, and none has joined since */
};

/* Record membership changes. Call lost_nodes_gone while peers.h still has the node. */
void lost_nodes_gone(const struct service_env *env, uint64_t instance, bool is_permanent);
void lost_nodes_returned(const struct service_env *env, uint64_t instance);

/* Records a node that was lost before this one restarted. Commands do not wait for it. */
void lost_nodes_restore(const struct service_env *env, uint64_t instance);

/* Forgets such a node, whose replacement membership would never report. */
void lost_nodes_forget_restored(const struct service_env *env, uint64_t instance);

/* Records that a member still expects a node that this one has never seen. Only
 * lost_nodes_may_return and lost_nodes_left_ms consider it. */
void lost_nodes_report(const struct service_env *env, uint64_t instance, uint64_t left_ms);

/* Records that a node's host has refused a connection. Commands then no longer wait for its unnamed
 * sessions. It stays expected, because firewalls and proxies refuse connections too. */
void lost_nodes_refused(const struct service_env *env, uint64_t instance);

/* Returns whether a node is lost, or has returned, since that time. */
bool lost_nodes_any_since(const struct service_env *env, uint64_t lost_ns, uint64_t returned_ns);

/* Return whether that node, or any that was lost since then, may still be running behind a
 * partition. After sessions.hint_window, none is expected back. */
bool lost_nodes_may_return(const struct service_env *env, uint64_t instance);
bool lost_nodes_any_may_return(const struct service_env *env, uint64_t since_ns);

/* Returns for how much longer lost_nodes_may_return holds, up to UINT32_MAX. */
uint64_t lost_nodes_left_ms(const struct service_env *env, uint64_t instance);

/* Returns the instance of any absent node that is expected back, or 0. Unlike
 * lost_nodes_any_may_return, it also considers the nodes that members have reported. */
uint64_t lost_nodes_first_expected(const struct service_env *env);

/* Returns whether an operator has declared that node ended, and it has not returned since. */
bool lost_nodes_is_removed(const struct service_env *env, uint64_t instance);

/* Returns the latest Unix time at which sessions.hint_window has ended for a node that has neither
 * returned nor ended since; 0: there is no such node. */
uint64_t lost_nodes_given_up_ms(const struct service_env *env);

#endif
