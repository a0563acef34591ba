/* session_lookup.c - directory lookups for requests and commands by session id. */
#include "mesh/service_base/session_lookup.h"

#include "mesh/service_base/lost_nodes.h"
#include "mesh/service_base/tombstones.h"

struct session *session_lookup_local(const struct service_env *env, struct session_id id)
{
    struct session *session = sessions_find(env->sessions, id);
    return session == NULL || sessions_is_remnant(session) ? NULL : session;
}

/* Returns whether the session may have opened on a node that has been silent since. */
static bool may_be_unlisted(const struct service_env *env, struct session_id id)
{
    return lost_nodes_is_silent(env, lost_nodes_find(env, id.instance));
}

static bool is_recent(const struct service_env *env, uint64_t at_ns)
{
    return env->context->now_ns - at_ns < env->context->config->session_reconnect_ms * MS_NS;
}

/* Returns whether a session that only a crashed node lists can no longer fail over. */
static bool has_expired(const struct service_env *env, struct session_id id)
{
    const struct session_location at = directory_locate(env->directory, id);
    const struct lost_node *lost = lost_nodes_find(env, at.instance);
    return at.is_host_down && !at.is_kept && lost != NULL && !lost_node_is_presumed_running(lost) &&
           !is_recent(env, at.lost_ns);
}

/* A node that has just started lacks the sessions of nodes that were lost before, which may yet
 * fail over. Returns the member that it has known longest, or NULL once it has run long enough. */
static const struct node *find_witness(const struct service_env *env)
{
    const struct node *at = peers_next(env->peers, NULL), *witness = NULL;
    while ((at = peers_next(env->peers, at)) != NULL) {
        if (!at->is_retired && (witness == NULL || at->joined_ns < witness->joined_ns))
            witness = at;
    }
    return witness != NULL && is_recent(env, witness->joined_ns) ? witness : NULL;
}

/* Returns the node in the id, to be asked for a session that is not listed. A retired one is not
 * asked, because it may leave before it replies, and the call's outcome would then be unknown. */
static const struct node *ask_origin(const struct node *origin, enum error *code)
{
    if (!origin->is_retired)
        return origin;
    *code = ERROR_CLUSTER_ROUTING;
    return NULL;
}

const struct node *session_lookup_node(const struct service_env *env, struct session_id id,
                                       enum error *code)
{
    bool is_host_down = false;
    uint64_t self = env->context->instance;
    uint64_t owner = directory_find_session(env->directory, id, &is_host_down);
    *code = owner != 0 && owner != self ? ERROR_CLUSTER_ROUTING : ERROR_NO_SUCH_SESSION;
    /* An entry of this node is a remnant whose new node is lost, or a session that a drain has
     * closed and that has yet to continue elsewhere. */
    if (is_host_down || owner == self || (owner == 0 && may_be_unlisted(env, id))) {
        *code = tombstones_has_ended(env, id) || has_expired(env, id) ? ERROR_NO_SUCH_SESSION
                                                                      : ERROR_CLUSTER_ROUTING;
        return NULL;
    }
    if (owner != 0)
        return peers_find(env->peers, owner);
    const struct node *origin = peers_find(env->peers, id.instance);
    if (origin == NULL)
        return find_witness(env);
    return id.instance == self ? NULL : ask_origin(origin, code);
}

const struct node *session_lookup_next(const struct service_env *env, struct session_id id,
                                       const struct node *previous, uint64_t owner,
                                       bool is_redirected, enum error *code)
{
    *code = ERROR_NO_SUCH_SESSION;
    if (tombstones_has(env, id))
        return NULL;
    uint64_t next = owner != 0 && owner != previous->instance ? owner : id.instance;
    const struct node *node = next == previous->instance ? NULL : peers_find(env->peers, next);
    bool is_nowhere = owner == 0 && node == NULL && !may_be_unlisted(env, id);
    *code = is_nowhere && !is_redirected ? ERROR_NO_SUCH_SESSION : ERROR_CLUSTER_ROUTING;
    if (is_redirected || node == NULL || next == env->context->instance)
        return NULL;
    return next == owner ? node : ask_origin(node, code);
}

bool session_lookup_is_gone(const struct service_env *env, struct session_id id)
{
    const struct session_location at = directory_locate(env->directory, id);
    return at.is_host_down && !is_recent(env, at.lost_ns);
}

uint64_t session_lookup_owner(const struct service_env *env, struct session_id id)
{
    bool is_host_down;
    return directory_find_session(env->directory, id, &is_host_down);
}

const char *session_lookup_errmsg(enum error code)
{
    return code == ERROR_NO_SUCH_SESSION
               ? "no node hosts that session: it is closed, or the id is wrong"
               : "the session's node can't be reached now; try again";
}
