/* test_config_check_variables.c - warnings about variables in permissions. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "daemon/config/config_check.h"

static struct config config;

/* Checks a configuration with the entry and more settings, given as key, value, .., NULL. Returns
 * its only warning, or "". */
static const char *warning_of(const char *entry, const char *const *settings)
{
    struct config_error error;
    char permissions[256];
    (void)snprintf(permissions, sizeof permissions, "{\"member\": [\"%s\"]}", entry);
    config_defaults(&config);
    cr_assert(config_set_named(&config, "permissions", permissions, CONFIG_FLAG, &error), "%s",
              error.text);
    for (; settings[0] != NULL; settings += 2)
        cr_assert(config_set_named(&config, settings[0], settings[1], CONFIG_FLAG, &error), "%s",
                  error.text);
    cr_assert(config_check_all(&config, &error), "%s", error.text);
    cr_assert_leq(config.warnings_count, 1, "%s", config.warnings[1]);
    return config.warnings_count == 0 ? "" : config.warnings[0];
}

#define WARNING(entry, ...) warning_of(entry, (const char *const[]){__VA_ARGS__})
#define JWT "auth.chain", "jwt", "jwt.keys", "keys", "jwt.audience", "any"

Test(config_check_variables, literals_that_look_like_variables)
{
    cr_expect_not_null(strstr(WARNING("read:teams/$team/**", NULL), "literal segment $team;"));
    cr_expect_not_null(strstr(WARNING("read:${team}", NULL), "literal segment ${team};"));
    cr_expect_not_null(strstr(WARNING("read:a/{team}", NULL), "literal segment {team};"));
    cr_expect_str_eq(WARNING("update:$SYS/broker/connection/*{name}/state", NULL), "");
    cr_expect_str_eq(WARNING("read:$/us$/{a/$Principal/**", NULL), "");
}

Test(config_check_variables, claims_that_no_login_can_have)
{
    const char *entry = "read:*{claim.org}/*{claim.team}";
    cr_expect_not_null(strstr(WARNING(entry, NULL), "*{claim.org}, which matches nothing"));
    cr_expect_not_null(
        strstr(WARNING(entry, JWT, "jwt.claims", "org,teams", NULL), "*{claim.team}"));
    cr_expect_str_eq(WARNING(entry, JWT, "jwt.claims", "org,team=app.team", NULL), "");
    cr_expect_str_eq(WARNING(entry, "auth.chain", "handler:backend", NULL), "");
}

Test(config_check_variables, grants_that_can_outlive_a_revocation)
{
    const char *entry = "read:*{grant.channel}";
    cr_expect_str_eq(WARNING(entry, NULL), "");
    cr_expect_not_null(
        strstr(WARNING(entry, "topics.file", "t", "expect", "4", "writes.min_members", "2", NULL),
               "set it to 3"));
    cr_expect_str_eq(
        WARNING(entry, "topics.file", "t", "expect", "3", "writes.min_members", "2", NULL), "");
    cr_expect_not_null(
        strstr(WARNING(entry, "topics.file", "t", "auth.chain", "allow", NULL), "the step allow"));
    cr_expect_str_eq(WARNING("read:a", "expect", "3", NULL), "");
}

Test(config_check_variables, min_members_above_one_should_be_a_majority)
{
    const char *entry = "read:news";
    cr_assert(strstr(WARNING(entry, "expect", "5", "writes.min_members", "2", NULL), "it to 3"));
    cr_assert_str_eq(
        WARNING(entry, "expect", "5", "writes.min_members", "3", "copies.number", "2", NULL), "");
    cr_assert_str_eq(WARNING(entry, "expect", "5", NULL), "");
}

Test(config_check_variables, sessions_should_have_as_many_copies_as_writes)
{
    const char *entry = "read:news";
    cr_assert(strstr(WARNING(entry, "writes.min_members", "3", NULL), "set sessions.safety"));
    cr_assert_eq(mesh_config_session_replicas(&config.mesh), 1);
    cr_assert(strstr(WARNING(entry, "writes.min_members", "5", NULL), "up to seven nodes"));
    cr_assert_str_eq(WARNING(entry, "copies.number", "0", NULL), "");
    cr_assert_str_eq(WARNING(entry, "writes.min_members", "4", "sessions.safety", "majority", NULL),
                     "");
    cr_assert_eq(mesh_config_session_replicas(&config.mesh), 3);
}
