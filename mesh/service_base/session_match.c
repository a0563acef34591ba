/* session_match.c - evaluates filters on local sessions within a step budget. */
#include "mesh/service_base/session_match.h"

#include "mesh/filter/filter.h"
#include "mesh/service_base/lost_nodes.h"
#include "mesh/service_base/session_candidates.h"
#include "mesh/service_base/tombstones.h"
#include "mesh/sessions/session_table.h"

/* Ids in the first array; it doubles. */
enum { CAPACITY_FIRST = 64 };

/* Testing more sessions than this takes as long as a scan of a small node. */
enum { LOOKUP_SESSIONS_MAX = 1024 };

/* A lookup that tests no more than this many sessions in vain needs no better index. */
enum { MISMATCHES_TOLERATED = 32 };

bool session_match_parse(struct service_env *env, struct span text, struct filter **filter,
                         struct command_result *reply)
{
    struct diagnostics diagnostics = {.count = 0};
    enum error error =
        filter_parse_shared(env->filters, env->context->now_ns, text, filter, &diagnostics);
    if (error == ERROR_INVALID_FILTER)
        command_result_refuse(reply, error,
                              "this node can't parse the filter; it may run an older version");
    else if (error != ERROR_OK)
        command_result_refuse(reply, ERROR_LIMIT_REACHED,
                              "no memory or CPU budget for the filter now: try again");
    return error == ERROR_OK;
}

bool session_match_append(struct service_env *env, struct matching *matching, struct session_id id)
{
    if (!MEMORY_GROW(&env->context->memory, MEMORY_QUEUES, matching->ids, matching->count,
                     &matching->capacity, CAPACITY_FIRST))
        return false;
    matching->ids[matching->count++] = id;
    return true;
}

static bool test_session(const struct filter *filter, const struct session *session,
                         const struct matching *matching, struct filter_budget *budget)
{
    if (session == NULL || sessions_is_remnant(session) ||
        (matching->arrived_after != 0 &&
         sessions_extras(session)->arrived <= matching->arrived_after)) {
        filter_pacer_charge(filter_engine_pacer(budget->engine), budget->visit_ns);
        return false;
    }
    bool is_match = false;
    if (matching->is_visible == NULL || matching->is_visible(matching->viewer, session))
        is_match = filter_matches(filter, session->properties.subject, budget);
    else
        filter_pacer_charge(filter_engine_pacer(budget->engine), budget->visit_ns);
    if (matching->on_tested != NULL)
        matching->on_tested(matching->user, session, is_match);
    return is_match;
}

static bool find_among(struct service_env *env, const struct filter *filter,
                       const struct session_candidates *candidates, struct filter_budget *budget,
                       struct matching *matching)
{
    bool has_memory = true;
    for (uint32_t i = 0; i < candidates->count && has_memory && !budget->is_spent; i++) {
        const struct session *session = session_candidates_at(env, candidates, i);
        if (test_session(filter, session, matching, budget))
            has_memory = session_match_append(env, matching, session->id);
    }
    return has_memory;
}

static bool find_among_all(struct service_env *env, const struct filter *filter,
                           struct filter_budget *budget, struct matching *matching)
{
    const struct session *session = NULL;
    bool has_memory = true;
    while (has_memory && !budget->is_spent &&
           (session = sessions_next(env->sessions, session)) != NULL) {
        if (!test_session(filter, session, matching, budget))
            continue;
        has_memory = session_match_append(env, matching, session->id);
    }
    return has_memory;
}

/* Tests the sessions that the indexes list, or else all of them. If most do not match, an index on
 * another of the filter's keys may do better. Returns false without memory. */
static bool find_matches(struct service_env *env, const struct filter *filter,
                         struct filter_budget *budget, struct matching *matching)
{
    struct session_candidates candidates;
    /* The choice of an index decides which of the visible sessions are tested, and thereby whether
     * a costly filter exceeds its budget. Hidden sessions must not influence that. */
    bool ignores_counts = matching->is_visible != NULL && filter_is_costly(filter);
    bool is_lookup = session_candidates_find(env, filter, matching->changed_since_ns,
                                             ignores_counts, &candidates);
    bool has_memory = is_lookup ? find_among(env, filter, &candidates, budget, matching)
                                : find_among_all(env, filter, budget, matching);
    uint32_t needed = 2 * matching->count + (is_lookup ? MISMATCHES_TOLERATED : 0);
    if (is_lookup ? candidates.count > needed && !ignores_counts
                  : sessions_open(env->sessions) > needed)
        session_candidates_want_indexes(env, filter);
    count(env->context, is_lookup ? COUNTER_filter_lookups : COUNTER_filter_scans);
    session_candidates_clear(env, &candidates);
    return has_memory;
}

/* Returns whether the match is complete; if not, sets the error in `reply`. */
static bool check_outcome(const struct filter_budget *budget, bool has_memory,
                          struct command_result *reply)
{
    if (budget->is_spent)
        command_result_refuse(reply, ERROR_LIMIT_REACHED,
                              "the filter is too expensive for this node's sessions; nothing was "
                              "changed here: simplify it, starting with its patterns");
    else if (!has_memory)
        command_result_refuse(
            reply, ERROR_LIMIT_REACHED,
            "no memory for the matches (memory.queues); nothing was changed here");
    return has_memory && !budget->is_spent;
}

bool session_match_needs_scan(const struct service_env *env, const struct filter *filter)
{
    return session_candidates_estimate(env, filter) > LOOKUP_SESSIONS_MAX;
}

bool session_match_find(struct service_env *env, const struct filter *filter,
                        struct matching *matching, struct command_result *reply)
{
    struct filter_budget budget;
    /* A lookup never waits for the pacer, so a series of them must not take the scans' time. */
    if (filter_is_costly(filter) || session_match_needs_scan(env, filter))
        filter_budget_share(&budget, env->filters, env->context->now_ns);
    else
        filter_budget_start(&budget, env->filters);
    bool has_memory = find_matches(env, filter, &budget, matching);
    env->context->counters[COUNTER_filter_matches_limited] += budget.exceeded;
    return check_outcome(&budget, has_memory, reply);
}

bool session_match_recheck(struct service_env *env, const struct filter *filter,
                           struct matching *matching, struct command_result *reply)
{
    struct filter_budget budget;
    uint32_t kept = 0;
    filter_budget_share(&budget, env->filters, env->context->now_ns);
    for (uint32_t i = 0; i < matching->count && !budget.is_spent; i++) {
        if (test_session(filter, sessions_find(env->sessions, matching->ids[i]), matching, &budget))
            matching->ids[kept++] = matching->ids[i];
    }
    matching->count = kept;
    env->context->counters[COUNTER_filter_matches_limited] += budget.exceeded;
    return check_outcome(&budget, true, reply);
}

const struct node *session_match_silent_node(const struct service_env *env)
{
    for (uint32_t i = 0; i < env->lost_nodes->count; i++) {
        if (lost_nodes_is_silent(env, &env->lost_nodes->all[i]))
            return &env->lost_nodes->all[i].node;
    }
    return NULL;
}

void session_match_clear(struct service_env *env, struct matching *matching)
{
    memory_free(&env->context->memory, MEMORY_QUEUES, matching->ids,
                matching->capacity * sizeof *matching->ids);
    *matching = (struct matching){0};
}
