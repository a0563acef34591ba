#include "daemon/auth/revocation.h"

#include <stdlib.h>

static int compare(const void *one, const void *other)
{
    uint64_t a = *(const uint64_t *)one, b = *(const uint64_t *)other;
    return (a > b) - (a < b);
}

static uint64_t *list_new(size_t count)
{
    uint64_t *list = calloc(count + 1, sizeof *list);
    if (list == NULL)
        abort();
    return list;
}

/* Fills in `accepted`. A line of the shared configuration overrides the users file. */
static void list_accepted(struct revocation *revocation, const struct users *users,
                          const struct shared_acl *shared, const struct jwt_policy *jwt,
                          const struct jwt_keys *fetched)
{
    const struct shared_login *lines = shared == NULL ? NULL : shared->users;
    uint32_t lines_count = shared == NULL ? 0 : shared->users_count;
    uint32_t keys_count = jwt == NULL ? 0 : jwt->keys.count;
    uint32_t fetched_count = fetched == NULL ? 0 : fetched->count;
    uint64_t *list = list_new(2 * (users->count + lines_count) + keys_count + fetched_count);
    size_t count = 0;
    for (size_t i = 0; i < users->count; i++) {
        const struct user *user = &users->rows[i];
        list[count++] = mesh_config_user_fingerprint(user->principal);
        if (shared_acl_find(lines, lines_count, user->principal) == NULL)
            list[count++] = users_fingerprint(user->principal, span_text(user->hash));
    }
    for (uint32_t i = 0; i < lines_count; i++) {
        list[count++] = mesh_config_user_fingerprint(lines[i].name);
        if (lines[i].proof.bytes > 0)
            list[count++] = users_fingerprint(lines[i].name, lines[i].proof);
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
    *revocation = (struct revocation){.revoked = list_new(old.accepted_count + kept)};
    list_accepted(revocation, users, shared, jwt, fetched);
    add_missing(revocation, old.accepted, old.accepted_count);
    add_missing(revocation, old.revoked, kept);
    qsort(revocation->revoked, revocation->revoked_count, sizeof(uint64_t), compare);
    config->revoked = revocation->revoked;
    config->revoked_count = (uint32_t)revocation->revoked_count;
    revocation_clear(&old);
}

void revocation_clear(struct revocation *revocation)
{
    free(revocation->accepted);
    free(revocation->revoked);
    *revocation = (struct revocation){.accepted = NULL};
}
