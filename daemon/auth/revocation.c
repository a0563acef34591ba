#include "daemon/auth/revocation.h"

#include <stdlib.h>

/* Also orders struct mesh_user, which begins with its name. */
static int compare(const void *one, const void *other)
{
    uint64_t a = *(const uint64_t *)one, b = *(const uint64_t *)other;
    return (a > b) - (a < b);
}

static void *list_new(size_t count, size_t item_bytes)
{
    void *list = calloc(count + 1, item_bytes);
    if (list == NULL)
        abort();
    return list;
}

static void add_user(struct revocation *revocation, const struct shared_login *login)
{
    revocation->users[revocation->users_count++] = (struct mesh_user){
        .name = mesh_config_user_fingerprint(login->name),
        .password = login->proof.bytes == 0 ? 0 : users_fingerprint(login->name, login->proof),
        .roles = login->roles.bytes == 0 ? "" : (const char *)login->roles.data,
    };
}

/* Fills in `users`. A line of the shared configuration overrides the users file. */
static void list_users(struct revocation *revocation, const struct revocation *old,
                       const struct users *users, const struct shared_acl *shared)
{
    const struct shared_login *lines = shared == NULL ? NULL : shared->users;
    uint32_t lines_count = shared == NULL ? 0 : shared->users_count;
    struct mesh_user *list = list_new(users->count + lines_count + old->users_count, sizeof *list);
    revocation->users = list;
    for (const struct user *user = users->rows; user < users->rows + users->count; user++) {
        const struct shared_login login = {.name = user->principal,
                                           .proof = span_text(user->hash),
                                           .roles = span_text(user->roles)};
        if (shared_acl_find(lines, lines_count, user->principal) == NULL)
            add_user(revocation, &login);
    }
    for (uint32_t i = 0; i < lines_count; i++)
        add_user(revocation, &lines[i]);
    size_t present = revocation->users_count;
    qsort(list, present, sizeof *list, compare);
    for (size_t i = 0; i < old->users_count; i++) {
        struct mesh_user user = old->users[i];
        if (user.password == 0 || (user.is_missing && old->users_count > REVOCATION_KEPT_MAX) ||
            bsearch(&user, list, present, sizeof user, compare) != NULL)
            continue;
        user.is_missing = true;
        user.roles = ""; /* they were in the former file or document */
        list[revocation->users_count++] = user;
    }
    if (revocation->users_count > present)
        qsort(list, revocation->users_count, sizeof *list, compare);
}

/* Fills in `accepted`. The name of a missing user stays in it, because that is no deletion. */
static void list_accepted(struct revocation *revocation, const struct jwt_policy *jwt,
                          const struct jwt_keys *fetched)
{
    uint32_t keys_count = jwt == NULL ? 0 : jwt->keys.count;
    uint32_t fetched_count = fetched == NULL ? 0 : fetched->count;
    uint64_t *list =
        list_new(2 * revocation->users_count + keys_count + fetched_count, sizeof *list);
    size_t count = 0;
    for (size_t i = 0; i < revocation->users_count; i++) {
        list[count++] = revocation->users[i].name;
        if (!revocation->users[i].is_missing)
            list[count++] = revocation->users[i].password;
    }
    for (uint32_t i = 0; i < keys_count; i++)
        list[count++] = jwt->keys.list[i].fingerprint;
    for (uint32_t i = 0; i < fetched_count; i++)
        list[count++] = fetched->list[i].fingerprint;
    qsort(list, count, sizeof *list, compare);
    revocation->accepted = list;
    revocation->accepted_count = count;
}

/* Adds those of the fingerprints to `revoked` that are not accepted. */
static void add_missing(struct revocation *revocation, const uint64_t *list, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (list[i] != 0 && bsearch(&list[i], revocation->accepted, revocation->accepted_count,
                                    sizeof *list, compare) == NULL)
            revocation->revoked[revocation->revoked_count++] = list[i];
    }
}

void revocation_update(struct revocation *revocation, const struct users *users,
                       const struct shared_acl *shared, const struct jwt_policy *jwt,
                       const struct jwt_keys *fetched, struct mesh_config *config)
{
    struct revocation old = *revocation;
    size_t kept = old.revoked_count <= REVOCATION_KEPT_MAX ? old.revoked_count : 0;
    *revocation =
        (struct revocation){.revoked = list_new(old.accepted_count + kept, sizeof(uint64_t))};
    list_users(revocation, &old, users, shared);
    list_accepted(revocation, jwt, fetched);
    add_missing(revocation, old.accepted, old.accepted_count);
    add_missing(revocation, old.revoked, kept);
    qsort(revocation->revoked, revocation->revoked_count, sizeof(uint64_t), compare);
    config->revoked = revocation->revoked;
    config->revoked_count = (uint32_t)revocation->revoked_count;
    config->users = revocation->users;
    config->users_count = (uint32_t)revocation->users_count;
    revocation_clear(&old);
}

void revocation_clear(struct revocation *revocation)
{
    free(revocation->users);
    free(revocation->accepted);
    free(revocation->revoked);
    *revocation = (struct revocation){.accepted = NULL};
}
