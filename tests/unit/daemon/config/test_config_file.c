#include "daemon/config/config_file.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <unistd.h>

static struct config config;
static struct config_error error;

static bool parse(const char *json)
{
    char *text = strdup(json);
    config_defaults(&config);
    bool good = config_file_parse(&config, "weft.json", text, strlen(text), &error);
    free(text);
    return good;
}

static void refused(const char *json, const char *says)
{
    cr_assert_not(parse(json), "taken: %s", json);
    cr_assert_str_eq(error.text, says);
}

Test(config_file, comments_sections_and_dots_are_taken)
{
    cr_assert(parse("// a node\n"
                    "{ \"name\": \"eu-a\", /* here */ \"port\": 7320,\n"
                    "  \"seeds\": [\"10.0.0.1\", \"10.0.0.2:99\"],\n"
                    "  \"gossip\": { \"period_ms\": 200, \"suspicion_factor\": 2.5 },\n"
                    "  \"requests.timeout\": \"2s\", \"sessions\": {\"queue_bytes\": 4194304},\n"
                    "  \"memory\": {\"queues\": \"2GiB\"}, \"log\": {\"json\": true},\n"
                    "  \"random_seed\": \"18446744073709551615\" }"),
              "%s", error.text);
    cr_assert_str_eq(config.name, "eu-a");
    cr_assert_str_eq(config.seeds, "10.0.0.1,10.0.0.2:99");
    cr_assert_eq(config.mesh.gossip.period_ms, 200);
    cr_assert_float_eq(config.mesh.gossip.suspicion_factor, 2.5, 1e-9);
    cr_assert_eq(config.mesh.request_timeout_ms, 2000);
    cr_assert_eq(config.mesh.session_queue_bytes, 4194304);
    cr_assert_eq(config.mesh.queue_memory_max, UINT64_C(2) << 30);
    cr_assert(config.log_json);
    cr_assert_eq(config.random_seed, UINT64_MAX);
    cr_assert_eq(config.origins[CONFIG_PORT], CONFIG_FILE);
}

Test(config_file, a_duration_of_0_needs_no_unit_and_no_quotes)
{
    cr_assert(parse("{\"sessions.hint_window\": 0}"), "%s", error.text);
    cr_assert_eq(config.mesh.hint_window_ms, 0);
}

Test(config_file, unknown_keys_are_refused_with_line_and_column)
{
    refused("{\n  \"prot\": 1\n}", "weft.json:2:3: unknown key 'prot'; did you mean 'port'?");
    refused("{\"gossip\": {\n\n   \"period\": 1}}",
            "weft.json:3:4: unknown key 'gossip.period'; did you mean 'gossip.period_ms'?");
    refused("{\"auth\": {\"password\": []}}",
            "weft.json:1:11: unknown key 'auth.password'; weftd --print-config shows all keys");
    refused("{\"gossip\": {\"gap\": {\"min\": 1}}}",
            "weft.json:1:13: unknown key 'gossip.gap'; weftd --print-config shows all keys");
}

Test(config_file, what_was_pasted_from_a_text_program_is_named)
{
    refused("{\xe2\x80\x9cport\xe2\x80\x9d: 7310}",
            "weft.json:1:2: expected a name in double quotes, found \xe2\x80\x9c");
    refused("{\"port\":\xc2\xa0"
            "7310}",
            "weft.json:1:9: expected a value, found a no-break space");
    refused("{\"port\": \xfc}", "weft.json:1:10: expected a value, found byte 0xfc");
}

Test(config_file, roles_under_permissions_are_no_keys)
{
    cr_assert(parse("{ // who may do what\n"
                    "  \"permissions\": { \"name\": [\"*\"], // a role of that name\n"
                    "                   \"*\": [\"view_session\", \"update:prices/**\"] },\n"
                    "  \"port\": 7320 }"));
    cr_assert_eq(config.port, 7320);
    cr_assert_str_eq(config.permissions.text,
                     "{\"name\":[\"*\"],\"*\":[\"view_session\",\"update:prices/**\"]}");
    cr_assert_eq(config.origins[CONFIG_PERMISSIONS], CONFIG_FILE);
    refused("{\"permissions\": {\"a\": []},\n \"prot\": 1}",
            "weft.json:2:2: unknown key 'prot'; did you mean 'port'?");
    refused("{\n \"permissions\": {\"a\": [\"view_session:x\"]}}",
            "weft.json:2:18: permissions: role a, entry view_session:x: this permission does not "
            "depend on a path and takes no selector");
    refused("{\"permissions\": {\"a\": [\"*\"],\n\"b\": [],\n  \"c\": {\"d\": []}},\n\"port\": 1}",
            "weft.json:3:3: permissions: role c: expected a list of strings, such as "
            "[\"view_session\"]");
    refused("{\"permissions\": [\"*\"]}",
            "weft.json:1:2: permissions must be an object of lists of strings, of at most 256 KiB");
}

Test(config_file, wrong_kinds_are_refused_with_line_and_column)
{
    refused("{\"port\": \"many\"}", "weft.json:1:2: port is 'many'; it must be a number");
    refused("{\"name\": 5}", "weft.json:1:2: name must be a string, in quotes");
    refused("{\"insecure\": 1}", "weft.json:1:2: insecure must be true or false, without quotes");
    refused("{\"requests\": {\"timeout\": 10}}",
            "weft.json:1:15: requests.timeout must be a string such as \"250ms\" or \"10s\"");
    refused("{\"seeds\": [1]}",
            "weft.json:1:2: seeds must be a list of strings, or one comma-separated string");
    refused("{\"name\": null}", "weft.json:1:2: name must be a string, in quotes");
    refused(
        "{\"random_seed\": 9007199254740993}",
        "weft.json:1:2: random_seed must be a number, in quotes when it has more than 15 digits");
}

Test(config_file, what_can_mean_one_thing_only_is_taken_with_a_warning)
{
    cr_assert(parse("{\"port\": \"7320\", \"insecure\": \"true\"}"), "%s", error.text);
    cr_assert(config.port == 7320 && config.insecure);
    cr_assert_eq(config.warnings_count, 2);
    cr_assert_str_eq(config.warnings[0], "weft.json:1:2: port should be a number, without quotes");
    cr_assert_str_eq(config.warnings[1],
                     "weft.json:1:18: insecure should be true or false, without quotes");
    cr_assert(parse("{\"seeds\": [\"a\", \"b\", ],\n\"port\": 7320,\n}"), "%s", error.text);
    cr_assert_str_eq(config.seeds, "a,b");
    cr_assert_eq(config.port, 7320);
    cr_assert_eq(config.warnings_count, 1);
    cr_assert_str_eq(config.warnings[0], "weft.json:1:22: ignored the comma before this bracket");
}

Test(config_file, wrong_values_are_refused_with_line_and_column)
{
    refused("{\"port\": 70000}", "weft.json:1:2: port is '70000'; it must be 0 to 65533");
    refused("{\"port\": -1}", "weft.json:1:2: port is '-1'; it must be a number");
    refused("{\"port\": 1.5}", "weft.json:1:2: port is '1.5'; it must be a number");
    refused("{\"port\": 1e400}", "weft.json:1:2: port is 'inf'; it must be a number");
}

Test(config_file, what_is_no_json_is_refused_with_line_and_column)
{
    refused("{\"port\": 1,,}", "weft.json:1:12: expected a name in double quotes, found ,");
    refused("{\"seeds\": [,]}", "weft.json:1:12: expected a value, found ,");
    refused("{\"port\": }", "weft.json:1:10: expected a value, found }");
    refused("port = 1", "weft.json:1:1: expected { \"key\": value, .. }, found p");
    refused("{ # mine\n}", "weft.json:1:3: expected a name in double quotes, found #; comments "
                           "begin with //");
    refused("[]", "weft.json:1:1: expected an object: { \"key\": value, .. }");
    refused("", "weft.json:1:1: expected { \"key\": value, .. }, found the end");
    refused("{\"port\": 1, \"port\": 2}", "weft.json:1:13: duplicate name in this object");
    refused("{\"auth\": {\"chain\": \"deny\"},\n \"auth.chain\": \"allow\"}",
            "weft.json:2:2: auth.chain is set twice");
}

Test(config_file, a_list_that_does_not_fit_is_refused)
{
    static char json[8192];
    size_t used = (size_t)snprintf(json, sizeof(json), "{\"seeds\": [\"a\"");
    while (used < 6000)
        used += (size_t)snprintf(json + used, sizeof(json) - used, ",\"some-longer-name.example\"");
    snprintf(json + used, sizeof(json) - used, "]}");
    cr_assert_not(parse(json));
}

Test(config_file, an_unreadable_file_is_named)
{
    config_defaults(&config);
    cr_assert_not(config_file_read(&config, "/nowhere/weft.json", &error));
    cr_assert_str_eq(error.text, "cannot read /nowhere/weft.json: No such file or directory");
    cr_assert_not(config_file_read(&config, "/", &error));
    cr_assert_str_eq(error.text, "cannot read /: Is a directory");
}

Test(config_file, a_file_is_read_from_disk)
{
    char path[] = "/tmp/weft-test-XXXXXX";
    int fd = mkstemp(path);
    cr_assert_geq(fd, 0);
    cr_assert_eq(write(fd, "{\"port\": 7399}", 14), 14);
    close(fd);
    config_defaults(&config);
    bool good = config_file_read(&config, path, &error);
    unlink(path);
    cr_assert(good, "%s", error.text);
    cr_assert_eq(config.port, 7399);
}

Test(config_file, quotas_keep_their_order_in_both_forms)
{
    static const char *const forms[] = {
        "{\"quotas\": {\"service\": {}, \"member\": {\"sessions\": 2}, \"*\": {}}}",
        "{\"quotas\": [{\"role\": \"service\"}, {\"sessions\": 2, \"role\": \"member\"},"
        " {\"role\": \"*\"}]}"};
    for (size_t i = 0; i < sizeof forms / sizeof forms[0]; i++) {
        cr_assert(parse(forms[i]), "%s", error.text);
        config_apply_reloadable(&config);
        cr_assert_eq(config.mesh.quotas_count, 3);
        cr_assert_str_eq(config.mesh.quotas[0].role, "service");
        cr_assert_str_eq(config.mesh.quotas[1].role, "member");
        cr_assert_eq(config.mesh.quotas[1].limits.sessions, 2);
    }
    cr_assert(parse("{\"quotas\": []}"), "%s", error.text);
}

Test(config_file, a_role_with_only_inbox_limits_has_no_rate)
{
    cr_assert(
        parse("{\"limits\": {\"a\": {\"inbox_messages\": 4, \"inbox_bytes\": \"1GiB\"}, \"b\": {},"
              " \"c\": {\"dormant_after\": \"49d\", \"calls_per_second\": 5}}}"),
        "%s", error.text);
    config_apply_reloadable(&config);
    cr_assert_eq(config.mesh.role_rates_count, 2);
    cr_assert_str_eq(config.mesh.role_rates[0].role, "b");
    cr_assert_eq(config.mesh.role_rates[1].rate.calls, 5);
    cr_assert_eq(config.mesh.role_inboxes[0].limits.messages, 4);
    cr_assert_eq(config.mesh.role_inboxes[0].limits.bytes, 1U << 30);
    cr_assert_eq(config.mesh.role_inboxes[2].limits.dormant_ms, 4233600000U);
}

Test(config_file, numbers_in_limits_and_quotas_may_be_quoted)
{
    cr_assert(
        parse("{\"limits\": {\"a\": {\"inbox_messages\": \"40\", \"calls_per_second\": \"9\"}},"
              " \"quotas\": {\"a\": {\"sessions\": \"2\"}}}"),
        "%s", error.text);
    cr_assert_eq(config.limits.given[0].inbox.messages, 40);
    cr_assert_eq(config.limits.given[0].rate.calls, 9);
    cr_assert_eq(config.quotas.given[0].quota.sessions, 2);
    cr_assert_not(parse("{\"quotas\": {\"a\": {\"sessions\": \"\"}}}"));
    cr_assert_not(parse("{\"quotas\": {\"a\": {\"sessions\": \"2KiB\"}}}"));
    cr_assert_not(parse("{\"quotas\": {\"a\": {\"sessions\": \"10000001\"}}}"));
}

Test(config_file, mistakes_in_a_list_of_quotas_are_explained)
{
    static const char *const cases[][2] = {
        {"{\"quotas\": [{\"role\": \"a\"}, {\"sessions\": 2}]}", "quotas: entry 2 needs a role"},
        {"{\"quotas\": [\"a\"]}", "quotas: entry 1 needs a role"},
        {"{\"quotas\": [[{\"role\": \"a\"}]]}", "quotas: entry 1 needs a role"},
        {"{\"quotas\": [{\"role\": 7}]}", "quotas: entry 1 needs a role"},
        {"{\"quotas\": [{\"role\": \"a b\"}]}", "a role is 1 to 64 bytes"},
        {"{\"quotas\": [{\"role\": \"a\"}, {\"role\": \"a\"}]}", "role a: it is listed twice"},
        {"{\"quotas\": [{\"role\": \"a\", \"sesions\": 2}]}", "role a: sesions is unknown"},
        {"{\"quotas\": {\"a\": {\"role\": \"b\"}}}", "role a: role is unknown"},
        {"{\"limits\": [{\"role\": \"a\"}]}", "limits: expected an object"},
        {"{\"permissions\": [{\"role\": \"a\"}]}", "permissions must be an object"},
        {"{\"quotas\": [{\"role\": \"a\", \"sessions\": 2}],\n \"prot\": 1}", "weft.json:2:2: "},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        cr_assert_not(parse(cases[i][0]), "%s", cases[i][0]);
        cr_assert_not_null(strstr(error.text, cases[i][1]), "%s: %s", cases[i][0], error.text);
    }
}
