/* test_revocation.c - which credentials count as revoked after users or keys have changed. */
#include "daemon/auth/revocation.h"

#include <criterion/criterion.h>

static struct revocation revocation;
static struct mesh_config config;
static const char *file_roles = "", *shared_roles = "";

static void end(void)
{
    revocation_clear(&revocation);
}

TestSuite(revocation, .fini = end);

/* Gives ada that hash in the users file (NULL: no line), and that one in the shared configuration
 * (NULL: no line; empty: she is banned). bob never changes. */
static void update(const char *in_file, const char *in_shared)
{
    struct user rows[] = {{.principal = span_text("bob"), .hash = "one", .roles = ""},
                          {.principal = span_text("ada"), .hash = in_file, .roles = file_roles}};
    const struct shared_login line = {
        .name = span_text("ada"), .proof = span_text(in_shared), .roles = span_text(shared_roles)};
    const struct users users = {.rows = rows, .count = in_file == NULL ? 1 : 2};
    const struct shared_acl shared = {.users = &line, .users_count = 1};
    revocation_update(&revocation, &users, in_shared == NULL ? NULL : &shared, NULL, NULL, &config);
}

static bool is_revoked(const char *principal, const char *hash)
{
    return mesh_config_is_revoked(&config,
                                  users_fingerprint(span_text(principal), span_text(hash)));
}

Test(revocation, lists_what_was_accepted_and_no_longer_is)
{
    update("one", NULL);
    cr_assert_eq(config.revoked_count, 0);
    update("two", NULL);
    cr_assert(is_revoked("ada", "one") && !is_revoked("ada", "two"));
    cr_assert_not(is_revoked("bob", "one"), "the same hash of another user");
    update(NULL, NULL);
    cr_assert(is_revoked("ada", "one") && is_revoked("ada", "two"));
    cr_assert_not(is_revoked("eve", "one"), "a user of another node");
    update("one", NULL);
    cr_assert(!is_revoked("ada", "one") && is_revoked("ada", "two"));
}

Test(revocation, follows_the_line_that_takes_precedence)
{
    update("one", NULL);
    update("one", "one");
    update(NULL, "one");
    cr_assert_eq(config.revoked_count, 0, "moving a user to the shared configuration is no change");
    update("one", "two");
    cr_assert(is_revoked("ada", "one"));
    update("two", "");
    cr_assert(is_revoked("ada", "two"));
}

static const struct mesh_user *ada(void)
{
    return mesh_config_find_user(&config, mesh_config_user_fingerprint(span_text("ada")));
}

Test(revocation, a_user_without_a_line_is_missing_unless_it_was_banned)
{
    const uint64_t name = mesh_config_user_fingerprint(span_text("ada"));
    update("one", NULL);
    for (int reload = 0; reload < 2; reload++) {
        update(NULL, NULL);
        cr_assert(ada()->is_missing && !mesh_config_is_revoked(&config, name));
        cr_assert_eq(ada()->password, users_fingerprint(span_text("ada"), span_text("one")));
    }
    update(NULL, "one");
    cr_assert_not(ada()->is_missing);
    update(NULL, NULL);
    cr_assert(ada()->is_missing && is_revoked("ada", "one"));
    cr_assert_not(mesh_config_is_revoked(&config, name));
    update(NULL, "");
    update(NULL, NULL);
    cr_assert(ada() == NULL && mesh_config_is_revoked(&config, name));
}

Test(revocation, a_reload_changes_roles)
{
    update("one", NULL);
    file_roles = "staff";
    for (int reload = 0; reload < 2; reload++) {
        update("one", NULL);
        cr_assert_str_eq(ada()->roles, "staff");
    }
}

Test(revocation, a_push_changes_roles_until_its_line_is_deleted)
{
    update("one", NULL);
    update("one", "one");
    shared_roles = "guest";
    file_roles = "staff";
    update("one", "one");
    cr_assert(strcmp(ada()->roles, "guest") == 0);
    update("one", NULL);
    cr_assert(strcmp(ada()->roles, "staff") == 0);
}
