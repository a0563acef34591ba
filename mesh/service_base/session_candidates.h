/* session_candidates.h - narrows a filter down to the local sessions that can match it, through the
 * indexes by ID, by principal and by property.
 * Memory: the candidates are in MEMORY_QUEUES; session_candidates_clear frees them. */
#ifndef WEFT_MESH_SERVICE_BASE_SESSION_CANDIDATES_H
#define WEFT_MESH_SERVICE_BASE_SESSION_CANDIDATES_H

#include "mesh/filter/filter_pins.h"
#include "mesh/service_base/service_env.h"

enum { SESSION_CANDIDATES_INLINE = 16 };

/* It must not move, because `items` can point into it. */
struct session_candidates {
    uint64_t *items; /* in the order of sessions_next; see session_candidates_at */
    uint32_t count, capacity;
    uint64_t few[SESSION_CANDIDATES_INLINE];
};

/* Returns an upper bound for the number of sessions that must be tested, or UINT64_MAX if that is
 * all of them. O(filter). */
uint64_t session_candidates_estimate(const struct service_env *env, const struct filter *filter);

/* Lists every open session that matches, and usually few others. Returns false if a scan is needed
 * instead, or is cheaper. Unless arrived_since_ns is 0, the list also has the sessions that may
 * have matched when they arrived since then, and have changed. With ignores_counts, the choice of
 * indexes does not depend on how many sessions they list. */
bool session_candidates_find(struct service_env *env, const struct filter *filter,
                             uint64_t arrived_since_ns, bool ignores_counts,
                             struct session_candidates *candidates);

/* Returns the i-th session, i < candidates->count. */
struct session *session_candidates_at(struct service_env *env,
                                      const struct session_candidates *candidates, uint32_t i);

/* Also accepts a struct for which session_candidates_find has returned false. */
void session_candidates_clear(struct service_env *env, struct session_candidates *candidates);

/* Asks for the indexes that would narrow the filter down further; see property_index_note_use. */
void session_candidates_want_indexes(struct service_env *env, const struct filter *filter);

#endif
