#include "daemon/config/options.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <unistd.h>

static struct options options;
static struct config config;
static struct config_error error;

static void read_line(int count, const char *const *words)
{
    static char storage[32][256];
    static char *argv[33];
    for (int i = 0; i < count; i++) {
        snprintf(storage[i], sizeof(storage[i]), "%s", words[i]);
        argv[i] = storage[i];
    }
    argv[count] = NULL;
    options_read(&options, count, argv);
}

#define READ(...)                                                                                  \
    do {                                                                                           \
        const char *words_[] = {"weftd", __VA_ARGS__};                                             \
        read_line((int)(sizeof(words_) / sizeof(words_[0])), words_);                              \
    } while (0)

Test(options, each_flag_sets_its_key)
{
    READ("-n", "eu-a", "--cluster=prod", "--zone", "z1", "--port", "7320", "--expect", "3",
         "--log-level", "debug", "--log-json", "--host=0.0.0.0", "--insecure", "--set",
         "auth.chain=anonymous", "--set", "permissions={}");
    cr_assert(options_load(&options, &config, &error), "%s", error.text);
    cr_assert_str_eq(config.name, "eu-a");
    cr_assert_str_eq(config.cluster, "prod");
    cr_assert_str_eq(config.zone, "z1");
    cr_assert_eq(config.port, 7320);
    cr_assert_eq(config.mesh.expect, 3);
    cr_assert_eq(config.log_level, LOGGER_DEBUG);
    cr_assert(config.log_json);
    cr_assert(config.insecure);
    cr_assert_eq(config.origins[CONFIG_HOST], CONFIG_FLAG);
}

Test(options, seed_flags_add_up)
{
    READ("--seed", ":7311", "--seed", ":7321,:7331", "--port", "7340");
    cr_assert(options_load(&options, &config, &error), "%s", error.text);
    cr_assert_eq(config.mesh.seeds, 3);
    cr_assert_eq(config.seed[2].port, 7331);
}

Test(options, set_takes_any_key)
{
    READ("--set", "gossip.period_ms=200", "--set=name=a=b");
    cr_assert(options_load(&options, &config, &error), "%s", error.text);
    cr_assert_eq(config.mesh.gossip.period_ms, 200);
    cr_assert_str_eq(config.name, "a=b");
}

Test(options, flags_win_over_environment_over_file_over_defaults)
{
    char path[] = "/tmp/weft-test-XXXXXX";
    const char *json = "{\"zone\": \"file\", \"cluster\": \"file\", \"name\": \"file\"}";
    int fd = mkstemp(path);
    cr_assert_eq(write(fd, json, strlen(json)), (ssize_t)strlen(json));
    close(fd);
    setenv("WEFT_CLUSTER", "env", 1);
    setenv("WEFT_NAME", "env", 1);
    READ("--config", path, "--name", "flag");
    bool good = options_load(&options, &config, &error);
    unlink(path);
    cr_assert(good, "%s", error.text);
    cr_assert_str_eq(config.zone, "file");
    cr_assert_str_eq(config.cluster, "env");
    cr_assert_str_eq(config.name, "flag");
    cr_assert_eq(config.origins[CONFIG_ZONE], CONFIG_FILE);
    cr_assert_eq(config.origins[CONFIG_CLUSTER], CONFIG_ENV);
    cr_assert_eq(config.origins[CONFIG_NAME], CONFIG_FLAG);
    cr_assert_eq(config.origins[CONFIG_PORT], CONFIG_DEFAULT);
}

/* Loads that text as a configuration file, which is refused, and returns the error behind the
 * path. */
static const char *refusal_of(const char *json)
{
    char path[] = "/tmp/weft-test-XXXXXX";
    int fd = mkstemp(path);
    cr_assert_eq(write(fd, json, strlen(json)), (ssize_t)strlen(json));
    close(fd);
    READ("--config", path);
    cr_assert_not(options_load(&options, &config, &error), "%s", json);
    unlink(path);
    const char *found = strstr(error.text, path);
    return found == error.text ? error.text + strlen(path) : error.text;
}

Test(options, values_that_do_not_fit_are_refused_with_their_place)
{
    cr_assert_str_eq(refusal_of("{\n  \"name\": \"eu b\"}"),
                     ":2:3: name is 'eu b'; it must not contain spaces, quotes or commas");
    cr_assert_str_eq(refusal_of("{\"seeds\": [\"7311\"]}"),
                     ":1:2: seeds contains '7311'; it must be HOST:PORT, as in 10.0.0.11:7311");
    cr_assert_str_eq(refusal_of("{\n\"expect\": 9,\n\"gossip.members_max\": 8}"),
                     ":2:1: expect is 9, but gossip.members_max allows only 8");
    cr_assert_str_eq(refusal_of("{\"permissions\": {},\n\"auth\": {\"chain\": [\"users\"]}}"),
                     ":2:10: auth.chain has the step users; set auth.users_file");
    cr_assert_eq(strncmp(refusal_of("{\"permissions\": {},\n\"auth.chain\": [\"ldap\"]}"),
                         ":2:1: auth.chain: step ldap", 27),
                 0, "%s", error.text);
    cr_assert_eq(
        strncmp(refusal_of("{ \"host\": \"10.0.0.12\"}"), ":1:3: host 10.0.0.12 is not", 27), 0,
        "%s", error.text);
}

Test(options, what_to_do_instead_of_running)
{
    READ("--check-config");
    cr_assert_eq(options.action, OPTIONS_CHECK);
    READ("--print-config");
    cr_assert_eq(options.action, OPTIONS_PRINT);
    READ("--port=0");
    cr_assert_eq(options.action, OPTIONS_RUN);
}

Test(options, a_bad_value_is_an_error_of_loading)
{
    READ("--port", "x");
    cr_assert_not(options_load(&options, &config, &error));
    cr_assert_str_eq(error.text, "port is 'x'; it must be a number");
    READ("--set", "gosip.tries=1");
    cr_assert_not(options_load(&options, &config, &error));
}

Test(options, an_unknown_flag_ends_with_2, .exit_code = 2)
{
    READ("--prot", "1");
}

Test(options, an_argument_that_is_no_flag_ends_with_2, .exit_code = 2)
{
    READ("start");
}

Test(options, set_without_a_value_ends_with_2, .exit_code = 2)
{
    READ("--set", "port");
}
