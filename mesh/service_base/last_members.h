/* last_members.h - the members that a node had when it stopped. They may have acknowledged writes
 * since, and have sessions that this node lacks, so after a stop of all nodes it waits for them.
 * The node that stopped last had none, and starts at once, unless its disk was failing.
 *
 * The list is in the sessions file. It is fixed when a stop begins, because nodes that stop
 * together see each other leave, and would all take themselves for the last.
 * Memory: the encoded list, in MEMORY_MEMBERS. */
#ifndef WEFT_MESH_SERVICE_BASE_LAST_MEMBERS_H
#define WEFT_MESH_SERVICE_BASE_LAST_MEMBERS_H

#include "mesh/base/strbuf.h"
#include "mesh/service_base/service_env.h"

enum last_members_state : uint8_t {
    LAST_MEMBERS_RESTORED, /* the node is starting, and the list is that of its previous run */
    LAST_MEMBERS_CURRENT,  /* the list follows the members */
    LAST_MEMBERS_FIXED,    /* the node is stopping */
};

struct last_members {
    uint8_t *rows;
    size_t bytes;
    uint64_t changes;   /* counts those of `rows` */
    uint64_t seen;      /* lost_nodes.changes when they were encoded, or `awaited` was counted */
    uint64_t probed_ns; /* when the ports of the awaited members were last examined */
    uint32_t awaited;
    enum last_members_state state;
    bool is_unsaved; /* the topics file was failing when they were encoded */
};

void last_members_clear(const struct service_env *env);

/* Takes the list from the file. An empty span discards it. */
void last_members_load(const struct service_env *env, struct span list);

/* Returns the list for the file. It is valid until the next call of this module. */
struct span last_members_save(const struct service_env *env);

/* Returns whether the previous run had a live member when it ended. */
bool last_members_has_any(const struct service_env *env);

/* Returns how many of them this node, which has run for that long, is still waiting for. */
uint32_t last_members_count_awaited(const struct service_env *env, uint64_t running_ns);

/* Writes their names. */
void last_members_name_awaited(const struct service_env *env, struct strbuf *names);

/* Ends the startup. Unless the node has joined a serving cluster, which knows better, the members
 * that have not returned become lost nodes: they may be serving on another side of a partition. */
void last_members_settle(const struct service_env *env, bool has_joined_cluster);

/* Fixes the list, because the node begins to stop. */
void last_members_fix(const struct service_env *env);

#endif
