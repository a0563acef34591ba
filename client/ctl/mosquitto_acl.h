/* mosquitto_acl.h - translates a mosquitto access list into permissions.
 *
 *     topic, before any user      the role of anonymous clients
 *     topic, after `user NAME`    "user NAME"
 *     pattern                     the role *, or else a copy for each known user
 *
 * Permissions only allow, so a rule that overlaps a deny rule is left out and reported. */
#ifndef WEFT_CLIENT_CTL_MOSQUITTO_ACL_H
#define WEFT_CLIENT_CTL_MOSQUITTO_ACL_H

#include "client/ctl/mosquitto_users.h"

#define MOSQUITTO_ANONYMOUS_ROLE "anonymous"

struct mosquitto_clients {
    struct mosquitto_users users;
    bool has_anonymous;
    bool has_other_names; /* clients can log in under names that `users` lacks */
    bool uses_name_as_id;
    bool may_retain;
};

/* Parses the text in place, and adds its entries to the object `permissions`. */
void mosquitto_acl_translate(struct conversion *conversion, const struct mosquitto_clients *clients,
                             const char *file, char *text, cJSON *permissions);

#endif
