/* session_match.c - evaluates filters on local sessions within a step budget. */
#include "mesh/service_base/session_match.h"

#include "mesh/filter/filter_pins.h"
#include "mesh/service_base/lost_nodes.h"
#include "mesh/service_base/tombstones.h"
#include "mesh/sessions/session_table.h"

/* Ids in the first array; it doubles. */
enum { CAPACITY_FIRST = 64 };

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
         sessions_extras(session)->arrived <= matching->arrived_after))
        return false;
    bool is_match = filter_matches(filter, session->properties.subject, budget);
    if (matching->on_tested != NULL)
        matching->on_tested(matching->user, session, is_match);
    return is_match;
}

/* Parses an id as it is printed. */
static bool parse_id(struct span text, struct session_id *id)
{
    enum { HALF = 16 };
    return text.bytes == 2 * HALF + 1 && text.data[HALF] == '-' &&
           span_parse_hex(span_of(text.data, HALF), &id->instance) &&
           span_parse_hex(span_of(text.data + HALF + 1, HALF), &id->serial);
}

/* Tests only the sessions with these ids. */
static bool find_pinned(struct service_env *env, const struct filter_pins *pins,
                        struct filter_budget *budget, struct matching *matching)
{
    bool has_memory = true;
    for (uint32_t i = 0; i < pins->count && has_memory; i++) {
        struct session_id id;
        if (!parse_id(filter_pin(pins, i), &id))
            continue; /* no session has such an id */
        if (test_session(pins->filter, sessions_find(env->sessions, id), matching, budget))
            has_memory = session_match_append(env, matching, id);
    }
    return has_memory;
}

/* Tests only the sessions of these principals. */
static bool find_of_principals(struct service_env *env, const struct filter_pins *pins,
                               struct filter_budget *budget, struct matching *matching)
{
    bool has_memory = true;
    for (uint32_t i = 0; i < pins->count && has_memory; i++) {
        struct span principal = filter_pin(pins, i);
        const struct session *session = NULL;
        while (has_memory && !budget->is_spent &&
               (session = session_table_principals_next(env->sessions, principal, session)) !=
                   NULL) {
            if (test_session(pins->filter, session, matching, budget))
                has_memory = session_match_append(env, matching, session->id);
        }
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

/* Returns whether the match is complete; if not, sets the error in `reply`. */
static bool check_outcome(const struct filter_budget *budget, bool has_memory,
                          struct command_result *reply)
{
    if (budget->is_spent && budget->is_short)
        command_result_refuse(reply, ERROR_LIMIT_REACHED,
                              "filters have used up this node's CPU budget; nothing was changed "
                              "here: try again in a moment");
    else if (budget->is_spent)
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
    struct filter_pins pins;
    (void)env;
    return !filter_pins(filter, KEY_SESSION_ID, &pins) &&
           !filter_pins(filter, KEY_PRINCIPAL, &pins);
}

bool session_match_find(struct service_env *env, const struct filter *filter,
                        struct matching *matching, struct command_result *reply)
{
    struct filter_budget budget;
    struct filter_pins pins;
    bool has_memory;
    filter_budget_share(&budget, env->filters, env->context->now_ns);
    if (filter_pins(filter, KEY_SESSION_ID, &pins))
        has_memory = find_pinned(env, &pins, &budget, matching);
    else if (filter_pins(filter, KEY_PRINCIPAL, &pins))
        has_memory = find_of_principals(env, &pins, &budget, matching);
    else
        has_memory = find_among_all(env, filter, &budget, matching);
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
