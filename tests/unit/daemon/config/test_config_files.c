/* test_config_files.c - the settings of the core that depend on whether the node has files. */
#include "daemon/config/config_check.h"

#include <criterion/criterion.h>

static struct config config;

static const struct mesh_config *derive(const char *file, const char *key, const char *value)
{
    struct config_error error;
    config_defaults(&config);
    cr_assert(config_set(&config, CONFIG_TOPICS_FILE, file, CONFIG_FLAG, &error) &&
                  config_set_named(&config, key, value, CONFIG_FLAG, &error) &&
                  config_check_all(&config, &error),
              "%s", error.text);
    return &config.mesh;
}

Test(config_files, a_node_with_files_syncs_alone_by_default)
{
    cr_expect(derive("t", "name", "a")->syncs_alone && !config.mesh.syncs_always);
    cr_expect(derive("t", "topics.fsync", "always")->syncs_always && !config.mesh.syncs_alone);
    cr_expect_not(derive("t", "topics.fsync", "interval")->syncs_alone);
    cr_expect_not(derive("", "topics.fsync", "auto")->syncs_alone);
}

Test(config_files, a_node_with_files_awaits_its_last_members_by_default)
{
    cr_expect(derive("t", "name", "a")->awaits_last_members && config.mesh.expect == 1);
    cr_expect(derive("t", "expect", "auto")->awaits_last_members && config.mesh.expect == 1);
    cr_expect_not(derive("t", "expect", "1")->awaits_last_members);
    cr_expect_not(derive("", "expect", "auto")->awaits_last_members);
}

Test(config_files, a_reload_can_return_expect_to_auto)
{
    struct config_error error;
    cr_assert_eq(derive("t", "expect", "3")->expect, 3);
    cr_assert(config_set(&config, CONFIG_EXPECT, "auto", CONFIG_DEFAULT, &error));
    config_apply_reloadable(&config);
    cr_expect(config.mesh.awaits_last_members && config.mesh.expect == 1);
    cr_expect_not(config_set(&config, CONFIG_EXPECT, "0", CONFIG_FILE, &error));
}
