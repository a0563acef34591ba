/* session_match.h - finds the local sessions that match a filter, at one instant.
 * Memory: the ids are in MEMORY_QUEUES; session_match_clear frees them. */
#ifndef WEFT_MESH_SERVICE_BASE_SESSION_MATCH_H
#define WEFT_MESH_SERVICE_BASE_SESSION_MATCH_H

#include "mesh/service_base/command_result.h"
#include "mesh/service_base/service_env.h"

struct filter;

struct matching {
    struct session_id *ids; /* of matching sessions, the oldest first */
    uint32_t count, capacity;
    uint64_t arrived_after; /* set by the caller: only later arrivals match; 0: any session */
    /* Set by the caller, or NULL: receives each session that is tested. */
    void (*on_tested)(void *user, const struct session *session, bool is_match);
    void *user;
    /* Set by the caller, or NULL. A session that this rejects does not match, and the filter is not
     * evaluated on it, because the cost of that would reveal something about its properties. */
    bool (*is_visible)(void *viewer, const struct session *session);
    void *viewer;
    /* If not 0, the tested sessions include those that have arrived from another node since then,
     * and may have matched before their properties changed here. */
    uint64_t changed_since_ns;
};

/* Parses a filter that another node has validated. On failure, sets the error in `reply`. */
bool session_match_parse(struct service_env *env, struct span text, struct filter **filter,
                         struct command_result *reply);

/* Returns whether session_match_find would now test all sessions, or over a thousand. It has no
 * side effects. O(filter). */
bool session_match_needs_scan(const struct service_env *env, const struct filter *filter);

/* Fills a zeroed struct with the matching sessions. Tests only those that an index lists, if there
 * is one (session_candidates.h). Returns false, with the error in `reply`, if the step budget or
 * memory runs out; the caller must then change nothing. */
bool session_match_find(struct service_env *env, const struct filter *filter,
                        struct matching *matching, struct command_result *reply);

/* Removes those that do not match any more. Returns as session_match_find. */
bool session_match_recheck(struct service_env *env, const struct filter *filter,
                           struct matching *matching, struct command_result *reply);

/* Returns a silent node (lost_nodes_is_silent), or NULL. Any filter may match its sessions. */
const struct node *session_match_silent_node(const struct service_env *env);

/* Adds a session to the list. Returns false without memory. */
bool session_match_append(struct service_env *env, struct matching *matching, struct session_id id);

void session_match_clear(struct service_env *env, struct matching *matching);

#endif
