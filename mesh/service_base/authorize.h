/* authorize.h - the permissions that commands, LISTEN and registrations require. They are checked
 * before any lookup, so that a refusal does not reveal what exists. requests.c authorizes
 * requests. */
#ifndef WEFT_MESH_SERVICE_BASE_AUTHORIZE_H
#define WEFT_MESH_SERVICE_BASE_AUTHORIZE_H

#include "mesh/service_base/service_env.h"
#include "proto/command.h"

/* Return the permission that a command, a LISTEN or a registration needs. PERMISSION_NONE: an
 * unknown verb, or none is needed. */
enum permission authorize_of_command(uint8_t verb);
enum permission authorize_of_listen(uint8_t what);
enum permission authorize_of_handler(uint8_t kind);

/* Returns whether the session may issue the command. If not, errmsg names the missing
 * permission. */
bool authorize_command(const struct service_env *env, const struct session *session,
                       const struct command *command, struct strbuf *errmsg);

/* Returns whether the session's tenant may add a handler or enter a room, which share one limit.
 * See quotas_take_share. */
bool authorize_directory_entry(const struct service_env *env, const struct session *session);

/* Returns whether EXPLAIN is about its caller, which needs no permission for a yes or no. */
bool authorize_is_about_self(const struct session *session, const struct command *command);

/* Returns whether the session may see the rules and values behind an explanation. */
bool authorize_may_explain(const struct session *session);

#endif
