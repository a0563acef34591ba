/* request_access.h - who may receive a request to a session or filter, and what its caller may
 * learn of the others.
 *
 * A path is *protected* unless requests.require_read is off and mqtt.requests lacks it. Its
 * recipients need read_topic for it, because registering a direct handler needs no permission. A
 * caller without view_session must also not learn of the sessions that lack it: a filter can test
 * any property, so even a count or an error would reveal which clients other tenants have. The node
 * that has the session, or a copy of its properties, applies both rules with its own settings. */
#ifndef WEFT_MESH_SERVICE_BASE_REQUEST_ACCESS_H
#define WEFT_MESH_SERVICE_BASE_REQUEST_ACCESS_H

#include "mesh/service_base/service_env.h"

struct filter;
struct filter_budget;
struct subject;

/* Returns whether a local session may receive requests that address it on that path. */
bool request_access_may_receive(const struct service_env *env, const struct session *session,
                                struct span path);

/* Returns the *scope* of a request: its path if the caller may learn only of sessions that may read
 * that, and otherwise an empty span. `caller` has the caller's properties as groups, which its node
 * forwards. Without them the caller counts as unprivileged. O(roles + users). */
struct span request_access_scope(const struct service_env *env, struct span path,
                                 struct span caller);

/* Returns whether a scope includes a session of which this node has only the properties. An empty
 * scope includes all. Otherwise this costs as much as resolving the permissions of a login. */
bool request_access_is_visible(const struct service_env *env, struct span scope,
                               const struct subject *subject);

/* Returns whether such a session is in the scope and matches. One outside of the scope cannot spend
 * the budget, because the resulting error would reveal something about its properties. */
bool request_access_matches(const struct service_env *env, struct span scope,
                            const struct filter *filter, const struct subject *subject,
                            struct filter_budget *budget);

/* Returns whether sessions may be outside of the scope only because grants are suspended. The
 * result depends on no session, so the caller may learn it. O(1) unless they are suspended. */
bool request_access_is_undecided(const struct service_env *env, struct span scope);

#endif
