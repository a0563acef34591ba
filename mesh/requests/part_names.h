/* part_names.h - remembers the names of sessions that end or move during a request to a filter, so
 * that their parts still show which client they are about.
 * Memory: at most PART_NAMES_MAX names in MEMORY_QUEUES, and none while no such request is open. */
#ifndef WEFT_MESH_REQUESTS_PART_NAMES_H
#define WEFT_MESH_REQUESTS_PART_NAMES_H

#include "mesh/service_base/service_env.h"

enum { PART_NAMES_MAX = 65536 }; /* a further name replaces the oldest */

struct part_names {
    const struct service_env *env;
    uint32_t users; /* open requests to filters, and shares of them */
    struct part_name *all;
    uint32_t count, capacity, oldest;
    struct hashmap by_session;
};

void part_names_init(struct part_names *names, const struct service_env *env);

/* Count a user. The names are freed when the last one has ended. */
void part_names_retain(struct part_names *names);
void part_names_release(struct part_names *names);

/* Remembers a name, unless it is empty, or there is no user or no memory. */
void part_names_add(struct part_names *names, struct session_id session, struct span name);

/* Returns the name of a local or remembered session; empty if there is none. */
struct span part_names_find(const struct part_names *names, struct session_id session);

/* Returns the known names for the IDs of a recount as groups of struct part, in scratch memory. */
struct span part_names_encode(const struct part_names *names, struct span ids);
void part_names_decode(struct part_names *names, struct span groups);

#endif
