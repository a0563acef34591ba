/* lost_names.c - lists the lost nodes that a result has not reached. It reads the table of
 * lost_nodes.h, which is empty while the cluster is whole. */
#include "mesh/service_base/lost_names.h"

#include <string.h>

#include "mesh/service_base/lost_nodes.h"

static bool is_listed(const struct lost_names *names, struct span name)
{
    for (size_t start = 0, end = 0; end <= names->bytes; end++) {
        if (end < names->bytes && names->text[end] != ',')
            continue;
        if (span_equal(span_of(names->text + start, end - start), name))
            return true;
        start = end + 1;
    }
    return false;
}

void lost_names_add(struct lost_names *names, const struct node *node)
{
    struct span name = peers_name(node);
    if (name.bytes == 0 || name.bytes >= sizeof names->text - names->bytes ||
        is_listed(names, name))
        return;
    if (names->bytes > 0)
        names->text[names->bytes++] = ',';
    memcpy(names->text + names->bytes, name.data, name.bytes);
    names->bytes += name.bytes;
}

/* There is no time limit, because the sessions behind a partition last as long as it does. */
struct span lost_names_silent(const struct service_env *env, struct lost_names *names)
{
    names->bytes = 0;
    for (uint32_t i = 0; i < env->lost_nodes->count; i++) {
        if (lost_node_is_presumed_running(&env->lost_nodes->all[i]))
            lost_names_add(names, &env->lost_nodes->all[i].node);
    }
    return span_of(names->text, names->bytes);
}

/* After sessions.reconnect, the presumption no longer changes a verdict. Nearly all such nodes have
 * in fact crashed, so naming them for longer would teach users to ignore the field. */
struct span lost_names_crashed(const struct service_env *env, struct lost_names *names)
{
    names->bytes = 0;
    for (uint32_t i = 0; i < env->lost_nodes->count; i++) {
        const struct lost_node *lost = &env->lost_nodes->all[i];
        if (lost_node_is_presumed_crashed(lost) && lost_nodes_is_recent(env, lost))
            lost_names_add(names, &lost->node);
    }
    return span_of(names->text, names->bytes);
}
