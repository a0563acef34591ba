#include "daemon/stored_roles.h"

#include <stdio.h>

#include "common/name_set.h"
#include "daemon/loop.h"

const char *stored_roles_find(const void *owner, struct span principal)
{
    const struct loop *loop = owner;
    const struct keyfile *key = NULL;
    struct users_login login;
    if (mesh_config_has_step(&loop->config->mesh, "users") &&
        users_login(&loop->users, loop->shared.acl, principal, &login))
        return login.roles;
    if (loop->keyring == NULL || principal.bytes == 0 ||
        !mesh_config_has_step(&loop->config->mesh, "curve"))
        return "";
    if ((key = keystore_next_of(&loop->keyring->named, principal, NULL)) != NULL)
        return key->roles;
    while ((key = keystore_next_of(&loop->keyring->clients, principal, key)) != NULL) {
        if (keystore_find(&loop->keyring->named, key->public_key) == NULL) /* else overridden */
            return key->roles;
    }
    return "";
}

struct role_check {
    struct config *config;
    const struct mesh_config *effective;
    struct name_set seen; /* so that 100,000 users cause few searches, and one warning per role */
};

static void check_roles(struct role_check *check, const char *roles, const char *kind,
                        struct span owner)
{
    for (struct span rest = span_text(roles); rest.bytes > 0;) {
        struct span role = span_split(&rest, ',');
        if (name_set_add(&check->seen, role) && !mesh_config_mentions_role(check->effective, role))
            config_warn(check->config, MESH_CONFIG_UNKNOWN_ROLE "%.*s of %s%.*s", (int)role.bytes,
                        (const char *)role.data, kind, (int)owner.bytes, (const char *)owner.data);
    }
}

static void add_roles(struct name_set *set, struct span roles)
{
    for (struct span rest = roles; rest.bytes > 0;)
        (void)name_set_add(set, span_split(&rest, ','));
}

/* Returns the edit distance from a role to the nearest one in the set. */
static size_t find_distance(const struct name_set *set, const char *role)
{
    size_t nearest = SIZE_MAX;
    for (size_t i = 0; i < set->count; i++) {
        char name[ROLE_BYTES_MAX + 1];
        (void)snprintf(name, sizeof name, "%.*s", (int)set->names[i].bytes,
                       (const char *)set->names[i].data);
        size_t distance = strcmp(name, role) == 0 ? 0 : config_distance(name, role);
        nearest = distance < nearest ? distance : nearest;
    }
    return nearest;
}

/* A handler can assign roles that no file names. An unknown role is then suspicious only
 * if it resembles a known one. */
static void check_limited_roles(struct role_check *check, enum config_key key,
                                const struct role_limits *limits)
{
    struct config *config = check->config;
    bool has_handler = strstr(config->mesh.auth_chain, "handler:") != NULL;
    for (uint32_t i = 0; i < limits->count; i++) {
        const char *role = limits->given[i].role;
        size_t distance = strcmp(role, "*") == 0 ? 0 : find_distance(&check->seen, role);
        if (distance > 0 && (!has_handler || distance <= (strlen(role) > 5 ? 2U : 1U)))
            config_warn(config,
                        "%s: no permission, user or key has the role %s; check its spelling",
                        config_key_name(key), role);
    }
}

static void check_limits(struct role_check *check, const struct shared_acl *acl)
{
    const struct mesh_config *effective = check->effective;
    if (check->config->limits.count == 0 && check->config->quotas.count == 0)
        return;
    add_roles(&check->seen, span_text(effective->non_mqtt_roles));
    if (mesh_config_has_step(effective, "certificate")) /* that step grants the role of its name */
        add_roles(&check->seen, span_text("certificate"));
    for (uint32_t i = 0; i < effective->permissions_count; i++)
        add_roles(&check->seen, span_text(effective->permissions[i].role));
    for (uint32_t i = 0; acl != NULL && i < acl->users_count; i++)
        add_roles(&check->seen, acl->users[i].roles);
    for (uint32_t i = 0; acl != NULL && i < acl->keys_count; i++)
        add_roles(&check->seen, acl->keys[i].roles);
    if (check->seen.count == NAME_SET_MAX) /* some roles are missing from the set */
        return;
    check_limited_roles(check, CONFIG_LIMITS, &check->config->limits);
    check_limited_roles(check, CONFIG_QUOTAS, &check->config->quotas);
}

void stored_roles_warn(struct config *config, const struct mesh_config *effective,
                       const struct users *users, const struct keyring *keyring,
                       const struct shared_acl *acl)
{
    struct role_check check = {.config = config, .effective = effective};
    check_roles(&check, config->anonymous_roles, "", span_text("auth.anonymous_roles"));
    check_roles(&check, config->jwt_default_roles, "", span_text("jwt.default_roles"));
    check_roles(&check, config->jwt_allowed_roles, "", span_text("jwt.allowed_roles"));
    for (size_t i = 0; i < users->count; i++)
        check_roles(&check, users->rows[i].roles, "the user ", users->rows[i].principal);
    for (size_t i = 0; keyring != NULL && i < keyring->clients.count; i++)
        check_roles(&check, keyring->clients.list[i].roles, "the key ",
                    span_text(keyring->clients.list[i].name));
    check_limits(&check, acl);
}
