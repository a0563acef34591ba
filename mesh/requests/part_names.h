/* part_names.h - remembers the names and principals of sessions that end or move during a request
 * to a filter, so that their parts still show which client they are about.
 * Memory: at most PART_NAMES_MAX entries in MEMORY_QUEUES, and none while no such request is
 * open. */
#ifndef WEFT_MESH_REQUESTS_PART_NAMES_H
#define WEFT_MESH_REQUESTS_PART_NAMES_H

#include "mesh/service_base/service_env.h"
#include "proto/request.h"

enum {
    PART_NAMES_MAX = 65536, /* a further entry replaces the oldest */
    /* The bytes of an encoded part, with the ID, the tags and the lengths. */
    PART_NAMES_GROUP_MAX = SESSION_NAME_BYTES_MAX + PRINCIPAL_BYTES_MAX + 64,
};

struct part_names {
    const struct service_env *env;
    uint32_t users; /* open requests to filters, and shares of them */
    struct part_name *all;
    uint32_t count, capacity, oldest;
    struct hashmap by_session;
};

void part_names_init(struct part_names *names, const struct service_env *env);

/* Count a user. The entries are freed when the last one has ended. */
void part_names_retain(struct part_names *names);
void part_names_release(struct part_names *names);

/* Returns a part that has only the ID, and the name and principal from these properties. */
struct part part_names_of(struct session_id session, const struct subject *subject);

/* Remembers a part's name and principal, unless both are empty, or there is no user or no
 * memory. */
void part_names_add(struct part_names *names, const struct part *part);

/* Does the same for a local session. */
void part_names_add_session(struct part_names *names, const struct session *session);

/* Sets the name and principal of a part whose session is local or remembered. */
void part_names_fill(const struct part_names *names, struct part *part);

/* Appends a part from part_names_of as a group, if it has a name or a principal, and fits. */
void part_names_write(const struct part *part, struct writer *writer);

/* Returns what is known of the IDs that begin the rows as groups of struct part, in scratch
 * memory. */
struct span part_names_encode(const struct part_names *names, struct span rows, size_t row_bytes);
void part_names_decode(struct part_names *names, struct span groups);

#endif
