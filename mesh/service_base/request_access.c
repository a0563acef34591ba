/* request_access.c - decides who may receive a request to a session or a filter. */
#include "mesh/service_base/request_access.h"

#include "mesh/filter/filter.h"
#include "mesh/filter/subject.h"
#include "mesh/sessions/session_grants.h"
#include "mesh/sessions/session_table.h"

static bool is_protected(const struct service_env *env, struct span path)
{
    const struct mesh_config *config = env->context->config;
    return config->requests_require_read ||
           selector_list_matches(span_text(config->mqtt_requests), path);
}

bool request_access_may_receive(const struct service_env *env, const struct session *session,
                                struct span path)
{
    return !is_protected(env, path) ||
           sessions_is_permitted(env->sessions, session, PERMISSION_READ_TOPIC, path);
}

struct span request_access_scope(const struct service_env *env, struct span path,
                                 struct span caller)
{
    if (!is_protected(env, path))
        return (struct span){0};
    const struct permission_set set = permissions_resolve(
        sessions_permissions(env->sessions), subject_find_encoded(caller, KEY_ROLES),
        subject_find_encoded(caller, KEY_PRINCIPAL));
    if (permissions_allow_somewhere(&set, PERMISSION_VIEW_SESSION))
        return (struct span){0};
    return path;
}

bool request_access_is_visible(const struct service_env *env, struct span scope,
                               const struct subject *subject)
{
    if (scope.bytes == 0)
        return true;
    const struct permissions *permissions = sessions_permissions(env->sessions);
    struct permission_set set = session_table_resolve(
        env->sessions, subject_fixed_value(subject, KEY_PRINCIPAL),
        subject_fixed_value(subject, KEY_ROLES), subject_fixed_value(subject, KEY_CLAIMS));
    permissions_set_name(permissions, &set, subject_fixed_value(subject, KEY_NAME));
    bool may_read = permissions_allow(permissions, &set, PERMISSION_READ_TOPIC, scope);
    permissions_set_clear(&set);
    return may_read;
}

bool request_access_matches(const struct service_env *env, struct span scope,
                            const struct filter *filter, const struct subject *subject,
                            struct filter_budget *budget)
{
    /* A simple filter cannot spend the budget, and takes far less time than resolving permissions.
     * It goes first, because after a drain each lookup tests thousands of departed sessions. */
    if (!filter_is_costly(filter))
        return filter_matches(filter, subject, budget) &&
               request_access_is_visible(env, scope, subject);
    if (request_access_is_visible(env, scope, subject))
        return filter_matches(filter, subject, budget);
    filter_pacer_charge(filter_engine_pacer(budget->engine), budget->visit_ns);
    return false;
}

bool request_access_is_undecided(const struct service_env *env, struct span scope)
{
    const struct permissions *all = sessions_permissions(env->sessions);
    if (scope.bytes == 0 || !session_grants_are_withheld(env->sessions))
        return false;
    for (const struct permission_rule *rule = all->rules; rule < all->rules + all->rules_count;
         rule++) {
        for (unsigned i = 0; i < rule->variables_count; i++) {
            if (rule->permission == PERMISSION_READ_TOPIC &&
                permissions_variable(all, rule, i)->source == VARIABLE_GRANT &&
                selector_meets(permissions_selector(all, rule), scope))
                return true;
        }
    }
    return false;
}
