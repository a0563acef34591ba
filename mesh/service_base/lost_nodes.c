/* lost_nodes.c - a small table, searched linearly. */
#include "mesh/service_base/lost_nodes.h"

/* A node that refuses connections is declared dead well within this time. An older refusal had
 * another cause, such as a proxy's restart. */
#define REFUSAL_NS (10000 * MS_NS)

static struct lost_node *find_lost(const struct service_env *env, uint64_t instance)
{
    for (uint32_t i = 0; i < LOST_NODES_MAX && instance != 0; i++) {
        if (env->lost_nodes->all[i].node.instance == instance)
            return &env->lost_nodes->all[i];
    }
    return NULL;
}

/* Returns a free entry, or else that of the earliest loss. */
static struct lost_node *find_oldest(const struct service_env *env)
{
    struct lost_node *all = env->lost_nodes->all, *oldest = all;
    for (uint32_t i = 1; i < LOST_NODES_MAX; i++) {
        if (all[i].lost_ns < oldest->lost_ns)
            oldest = &all[i];
    }
    return oldest;
}

void lost_nodes_restore(const struct service_env *env, uint64_t instance)
{
    *find_oldest(env) = (struct lost_node){.node.instance = instance,
                                           .lost_ns = env->context->now_ns,
                                           .is_restored = true,
                                           .is_vacated = true};
}

void lost_nodes_forget_restored(const struct service_env *env, uint64_t instance)
{
    struct lost_node *lost = find_lost(env, instance);
    if (lost != NULL && lost->is_restored)
        *lost = (struct lost_node){0};
}

void lost_nodes_report(const struct service_env *env, uint64_t instance, uint64_t left_ms)
{
    if (left_ms == 0 || instance == 0 || peers_find(env->peers, instance) != NULL ||
        find_lost(env, instance) != NULL)
        return;
    /* It was lost before any loss that this node has seen. */
    *find_oldest(env) =
        (struct lost_node){.node.instance = instance,
                           .lost_ns = 1,
                           .reported_until_ns = env->context->now_ns + left_ms * MS_NS,
                           .is_vacated = true};
}

void lost_nodes_gone(const struct service_env *env, uint64_t instance, bool is_permanent)
{
    const struct node *node = peers_find(env->peers, instance);
    struct lost_node *lost = find_lost(env, instance);
    uint64_t now_ns = env->context->now_ns;
    if (is_permanent && lost != NULL)
        *lost = (struct lost_node){0};
    if (is_permanent || node == NULL || instance == env->context->instance)
        return;
    env->lost_nodes->is_unreplaced = true;
    lost = find_oldest(env);
    *lost = (struct lost_node){
        .node = *node,
        .lost_ns = now_ns,
        .is_vacated = node->refused_ns != 0 && now_ns - node->refused_ns < REFUSAL_NS,
    };
}

void lost_nodes_returned(const struct service_env *env, uint64_t instance)
{
    struct lost_node *lost = find_lost(env, instance);
    env->lost_nodes->is_unreplaced = false;
    if (lost == NULL)
        return;
    *lost = (struct lost_node){0};
    env->lost_nodes->returned_ns = env->context->now_ns;
}

void lost_nodes_refused(const struct service_env *env, uint64_t instance)
{
    struct node *node = peers_find(env->peers, instance);
    struct lost_node *lost = find_lost(env, instance);
    if (node != NULL)
        node->refused_ns = env->context->now_ns;
    if (lost != NULL)
        lost->is_vacated = true;
}

bool lost_nodes_any_since(const struct service_env *env, uint64_t lost_ns, uint64_t returned_ns)
{
    for (uint32_t i = 0; i < LOST_NODES_MAX; i++) {
        const struct lost_node *lost = &env->lost_nodes->all[i];
        if (lost->lost_ns > lost_ns && lost->reported_until_ns == 0)
            return true;
    }
    /* The inputs of one loop iteration share a clock reading, so an equal time may be later. */
    return env->lost_nodes->returned_ns != 0 && env->lost_nodes->returned_ns >= returned_ns;
}

static uint64_t left_ns(const struct service_env *env, const struct lost_node *lost)
{
    if (lost == NULL || lost->node.instance == 0)
        return 0;
    uint64_t until_ns = lost->reported_until_ns != 0
                            ? lost->reported_until_ns
                            : lost->lost_ns + env->context->config->hint_window_ms * MS_NS;
    return until_ns > env->context->now_ns ? until_ns - env->context->now_ns : 0;
}

bool lost_nodes_may_return(const struct service_env *env, uint64_t instance)
{
    return left_ns(env, find_lost(env, instance)) > 0;
}

uint64_t lost_nodes_left_ms(const struct service_env *env, uint64_t instance)
{
    uint64_t left_ms = left_ns(env, find_lost(env, instance)) / MS_NS;
    return left_ms < UINT32_MAX ? left_ms : UINT32_MAX;
}

bool lost_nodes_any_may_return(const struct service_env *env, uint64_t since_ns)
{
    for (uint32_t i = 0; i < LOST_NODES_MAX; i++) {
        const struct lost_node *lost = &env->lost_nodes->all[i];
        if (lost->lost_ns >= since_ns && lost->reported_until_ns == 0 && left_ns(env, lost) > 0)
            return true;
    }
    return false;
}

uint64_t lost_nodes_first_expected(const struct service_env *env)
{
    for (uint32_t i = 0; i < LOST_NODES_MAX; i++) {
        if (left_ns(env, &env->lost_nodes->all[i]) > 0)
            return env->lost_nodes->all[i].node.instance;
    }
    return 0;
}

uint64_t lost_nodes_given_up_ms(const struct service_env *env)
{
    const struct context *context = env->context;
    uint64_t latest_ns = 0;
    for (uint32_t i = 0; i < LOST_NODES_MAX; i++) {
        const struct lost_node *lost = &env->lost_nodes->all[i];
        uint64_t until_ns = lost->reported_until_ns != 0
                                ? lost->reported_until_ns
                                : lost->lost_ns + context->config->hint_window_ms * MS_NS;
        if (lost->node.instance != 0 && !lost->is_removed && until_ns <= context->now_ns &&
            until_ns > latest_ns)
            latest_ns = until_ns;
    }
    return latest_ns == 0 ? 0 : context->wall_ms - (context->now_ns - latest_ns) / MS_NS;
}

bool lost_nodes_is_removed(const struct service_env *env, uint64_t instance)
{
    const struct lost_node *lost = find_lost(env, instance);
    return lost != NULL && lost->is_removed;
}
