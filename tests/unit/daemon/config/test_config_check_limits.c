/* test_config_check_limits.c - tests warnings about limits that cannot be met. */
#include <criterion/criterion.h>

#include "daemon/config/config_check.h"

static struct config config;

/* Checks settings that are given as key, value, .., NULL. Returns their only warning, or "". */
static const char *warning_of(const char *const *settings)
{
    struct config_error error;
    config_defaults(&config);
    for (; settings[0] != NULL; settings += 2)
        cr_assert(config_set_named(&config, settings[0], settings[1], CONFIG_FLAG, &error), "%s",
                  error.text);
    cr_assert(config_check_all(&config, &error), "%s", error.text);
    cr_assert_leq(config.warnings_count, 1, "%s", config.warnings[1]);
    return config.warnings_count == 0 ? "" : config.warnings[0];
}

#define WARNING(...) warning_of((const char *const[]){__VA_ARGS__, NULL})
#define MEMORY "memory.inboxes", "8MiB"
#define QUORUM "writes.min_members", "3", "copies.number", "2"

Test(config_check_limits, inboxes_above_their_memory)
{
    const char *large = "{\"a\": {}, \"b\": {\"inbox_bytes\": \"9MiB\"}}";
    const char *equal = "{\"b\": {\"inbox_bytes\": \"8MiB\"}}";
    cr_expect_not_null(strstr(WARNING(MEMORY, "limits", large), "limits: role b: inbox_bytes is"));
    cr_expect_not_null(strstr(WARNING(MEMORY, "quotas", large), "quotas: role b: inbox_bytes is"));
    cr_expect_not_null(
        strstr(WARNING(MEMORY, "sessions.inbox_bytes", "9MiB"), "sessions.inbox_bytes is above"));
    cr_expect_str_eq(WARNING(MEMORY, "limits", equal, "quotas", equal), "");
    cr_expect_str_eq(WARNING("memory.inboxes", "1MiB"), "");
}

Test(config_check_limits, a_quorum_above_expect)
{
    cr_expect_not_null(strstr(WARNING(QUORUM, "expect", "2"), "is 3, but expect is 2"));
    cr_expect_str_eq(WARNING(QUORUM, "expect", "3"), "");
    cr_expect_str_eq(WARNING(QUORUM), "");
}
