/* handler_failures.h - outlier detection: finds the handlers that fail far more often than the
 * others of their path. Each node judges local and remote handlers alike, from the outcomes of the
 * requests and logins that it has routed by path.
 *
 *                many failures              the others do far better
 *     HEALTHY ------------------> SAMPLING --------------------------> FAILING (logged)
 *        ^                            |                                   |
 *        +----------------------------+-----------------------------------+
 *                  a trial succeeds, or the others fail alike
 *
 * Selection avoids a handler in both states, except for a trial with exponential backoff. SAMPLING
 * exists because a node that prefers its local handler knows nothing about the others.
 * Memory: none until a handler fails; then a record in MEMORY_TABLES for each session and path that
 * was used in the last minutes. */
#ifndef WEFT_MESH_REQUESTS_HANDLER_FAILURES_H
#define WEFT_MESH_REQUESTS_HANDLER_FAILURES_H

#include "mesh/base/keyed.h"
#include "mesh/service_base/service_env.h"

struct handler_failures {
    const struct service_env *env;
    struct keyed records;
    uint32_t suspects; /* records with many failures, or that are avoided */
    uint64_t failed_ns, prune_ns;
};

void handler_failures_init(struct handler_failures *failures, const struct service_env *env);
void handler_failures_clear(struct handler_failures *failures);

/* Returns the nonzero number that stands for a registration's kind and path. */
uint32_t handler_failures_path_key(enum handler_kind kind, struct span path);

/* Records the answer of a handler that was selected at sent_ns. `path_key` is that of its struct
 * choice; with 0 the handler had no alternative, and nothing is recorded. */
void handler_failures_record(struct handler_failures *failures, struct session_id handler,
                             uint32_t path_key, bool is_failure, uint64_t sent_ns);

/* Compares the reachable handlers of one path, and sets is_avoided[i] for each. O(count). */
void handler_failures_compare(struct handler_failures *failures, uint32_t path_key,
                              const struct handler_entry *const *entries, size_t count,
                              bool *is_avoided);

/* Records that the handler was selected. Returns true if the request is a trial. */
bool handler_failures_begin_trial(struct handler_failures *failures, struct session_id handler,
                                  uint32_t path_key);

/* Returns whether the handler is in the state FAILING. */
bool handler_failures_is_failing(const struct handler_failures *failures, struct session_id handler,
                                 uint32_t path_key);

#endif
