/* stored_roles.h - the roles that a node's files and the shared configuration assign to logins. */
#ifndef WEFT_DAEMON_STORED_ROLES_H
#define WEFT_DAEMON_STORED_ROLES_H

#include "daemon/shared_reload.h"

/* Implements mesh_config.find_roles for a struct loop. A password takes precedence over a key. */
const char *stored_roles_find(const void *owner, struct span principal);

/* Records a warning for each role in the local files that `effective`, which includes the shared
 * configuration, does not mention, and for each role in `limits` and `quotas` that nothing else
 * names. keyring and acl may be NULL. */
void stored_roles_warn(struct config *config, const struct mesh_config *effective,
                       const struct users *users, const struct keyring *keyring,
                       const struct shared_acl *acl);

#endif
