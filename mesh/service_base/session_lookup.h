/* session_lookup.h - finds the node that hosts a session: the one in the directory, or else the one
 * in the session id, because the directory may lag. After a "moved" reply, one more node is tried.
 *
 * (C2) NO_SUCH_SESSION is returned only if the session has a tombstone, or if the directory does
 *      not know the id, and the node in the id is this one, replied "moved", or is gone and not
 *      merely silent (lost_nodes_is_silent), or if its node crashed over sessions.reconnect ago */
#ifndef WEFT_MESH_SERVICE_BASE_SESSION_LOOKUP_H
#define WEFT_MESH_SERVICE_BASE_SESSION_LOOKUP_H

#include "mesh/service_base/service_env.h"

/* Returns the local session; NULL if there is none, or only a remnant (sessions_is_remnant). */
struct session *session_lookup_local(const struct service_env *env, struct session_id id);

/* Returns the node to try, or NULL with NO_SUCH_SESSION or CLUSTER_ROUTING in *code. */
const struct node *session_lookup_node(const struct service_env *env, struct session_id id,
                                       enum error *code);

/* As above, after `previous` replied "moved" and named `owner`, or 0. is_redirected: it was already
 * the second node, so there is no third. */
const struct node *session_lookup_next(const struct service_env *env, struct session_id id,
                                       const struct node *previous, uint64_t owner,
                                       bool is_redirected, enum error *code);

/* Returns whether only a node that was lost over sessions.reconnect ago lists the session.
 * Listeners then regard it as gone, although it may still exist there. */
bool session_lookup_is_gone(const struct service_env *env, struct session_id id);

/* Returns the instance that hosts the session as far as this node knows, or 0. */
uint64_t session_lookup_owner(const struct service_env *env, struct session_id id);

/* Returns the error message for either code. */
const char *session_lookup_errmsg(enum error code);

#endif
