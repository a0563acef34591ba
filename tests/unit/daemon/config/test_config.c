#include "daemon/config/config.h"
#include "daemon/config/config_check.h"

#include <cjson/cJSON.h>
#include <criterion/criterion.h>

static struct config config;
static struct config_error error;

static bool set(const char *name, const char *text)
{
    return config_set_named(&config, name, text, CONFIG_FLAG, &error);
}

static void refused(const char *name, const char *text, const char *says)
{
    config_defaults(&config);
    cr_assert_not(set(name, text), "%s=%s was taken", name, text);
    cr_assert_not_null(strstr(error.text, says), "%s", error.text);
    cr_assert_eq(config.origins[config_find(name) % CONFIG_KEYS], CONFIG_DEFAULT);
}

Test(config, every_default_is_in_its_range_and_read_back)
{
    config_defaults(&config);
    for (unsigned key = 0; key < CONFIG_KEYS; key++) {
        char text[CONFIG_VALUE_BYTES], again[CONFIG_VALUE_BYTES];
        config_get(&config, (enum config_key)key, text);
        cr_assert(config_set(&config, (enum config_key)key, text, CONFIG_FILE, &error), "%s",
                  error.text);
        config_get(&config, (enum config_key)key, again);
        cr_assert_str_eq(text, again);
    }
    cr_assert(config_check_all(&config, &error), "%s", error.text);
}

Test(config, defaults_are_those_of_the_manual)
{
    config_defaults(&config);
    cr_assert_eq(config.port, 7310);
    cr_assert_str_eq(config.host, "127.0.0.1");
    cr_assert_str_eq(config.cluster, "weft");
    cr_assert_eq(config.mesh.sessions_max, 65536);
    cr_assert_eq(config.mesh.session_queue_messages, 10000);
    cr_assert_eq(config.mesh.session_queue_bytes, 16 << 20);
    cr_assert_eq(config.mesh.request_timeout_ms, 10000);
    cr_assert_eq(config.mesh.requests_in_flight_max, 65536);
    cr_assert_eq(config.mesh.sync_grace_ms, 250);
    cr_assert_eq(config.mesh.queue_memory_max, UINT64_C(1) << 30);
    cr_assert_eq(config.mesh.property_memory_max, UINT64_C(512) << 20);
    cr_assert_eq(config.mesh.expect, 1);
    cr_assert_eq(config.mesh.gossip.period_ms, 500);
}

Test(config, a_value_lands_in_its_member)
{
    config_defaults(&config);
    cr_assert(set("port", "7320"));
    cr_assert(set("name", "eu-a"));
    cr_assert(set("insecure", "true"));
    cr_assert(set("log.level", "debug"));
    cr_assert(set("requests.timeout", "2s"));
    cr_assert(set("memory.queues", "2GiB"));
    cr_assert(set("gossip.suspicion_factor", "2.5"));
    cr_assert(set("random_seed", "18446744073709551615"));
    cr_assert_eq(config.port, 7320);
    cr_assert_str_eq(config.name, "eu-a");
    cr_assert(config.insecure);
    cr_assert_eq(config.log_level, LOGGER_DEBUG);
    cr_assert_eq(config.mesh.request_timeout_ms, 2000);
    cr_assert_eq(config.mesh.queue_memory_max, UINT64_C(2) << 30);
    cr_assert_float_eq(config.mesh.gossip.suspicion_factor, 2.5, 1e-9);
    cr_assert_eq(config.random_seed, UINT64_MAX);
    cr_assert_eq(config.origins[CONFIG_PORT], CONFIG_FLAG);
    cr_assert_eq(config.origins[CONFIG_ZONE], CONFIG_DEFAULT);
}

Test(config, a_bad_value_is_refused_with_what_is_expected)
{
    refused("port", "x", "a number");
    refused("port", "65534", "0 to 65533");
    refused("port", "", "a number");
    refused("insecure", "yes", "true or false");
    refused("log.level", "loud", "error, warn, info or debug");
    refused("requests.timeout", "10", "a duration such as");
    refused("requests.timeout", "1h", "1ms to 5m");
    refused("sessions.queue_bytes", "1KiB", "2MiB to 1GiB");
    refused("gossip.suspicion_factor", "x", "1.5");
    refused("gossip.suspicion_factor", "0.5", "1 to 20");
    refused("cluster", "", "1 to 128 bytes long");
    refused("name", "\xff", "text");
}

Test(config, an_unknown_key_is_refused_with_its_nearest)
{
    config_defaults(&config);
    cr_assert_not(set("gosip.period_ms", "5"));
    cr_assert_str_eq(error.text, "unknown key 'gosip.period_ms'; did you mean 'gossip.period_ms'?");
    cr_assert_not(set("auth.users", "[]"));
    cr_assert_not_null(strstr(error.text, "unknown key 'auth.users'"));
    cr_assert_not(set("", ""));
}

Test(config, a_section_is_no_key)
{
    config_defaults(&config);
    cr_assert_not(set("requests", "5"));
    cr_assert_str_eq(error.text,
                     "'requests' is a section, not a key; its first key is 'requests.timeout'");
}

Test(config, a_host_for_all_interfaces_cannot_be_advertised)
{
    static const char *const hosts[] = {"0.0.0.0", "::", "*"};
    config_defaults(&config);
    for (size_t i = 0; i < sizeof(hosts) / sizeof(hosts[0]); i++) {
        cr_assert(set("advertise", hosts[i]));
        cr_assert_not(config_check_all(&config, &error));
        cr_assert_not_null(strstr(error.text, "must be a host that others can reach"));
    }
    cr_assert(set("advertise", "10.0.0.12"));
    cr_assert(config_check_all(&config, &error), "%s", error.text);
}

static void finish_refused(const char *says, const char *says_not)
{
    cr_assert_not(config_check_all(&config, &error));
    cr_assert_not_null(strstr(error.text, says), "%s", error.text);
    cr_assert_null(strstr(error.text, says_not), "%s", error.text);
}

Test(config, beyond_loopback_wants_to_be_said)
{
    config_defaults(&config);
    cr_assert(set("host", "10.0.0.12"));
    finish_refused("--insecure", "nobody could");
    finish_refused("\n  \"curve\": {\"key_file\"", "nobody could");
    cr_assert(set("insecure", "true"));
    finish_refused("\n  \"auth\": {\"anonymous_roles\": [\"guest\"]", "\"insecure\"");
    finish_refused("\n  \"permissions\": {\"guest\"", "\"insecure\"");
    cr_assert(set("auth.chain", "anonymous"));
    finish_refused("\n  \"permissions\": {\"guest\"", "\"auth\"");
    cr_assert(set("permissions", "{\"*\": [\"send_to_handler\"]}"));
    cr_assert(config_check_all(&config, &error), "%s", error.text);
    cr_assert_not(config_is_open(&config));
}

Test(config, the_http_api_opens_the_web_port)
{
    config_defaults(&config);
    cr_assert(set("web.api", "true"));
    cr_assert(config_check_all(&config, &error), "%s", error.text);
    cr_assert(config.web_on);
}

Test(config, browsers_beyond_loopback_need_rules_and_somebody_who_encrypts)
{
    config_defaults(&config);
    cr_assert(set("web.host", "10.0.0.12"));
    cr_assert(config_check_all(&config, &error), "%s", error.text);
    cr_assert(config.web_on);
    cr_assert_not(config.web_clients, "health checks only");
    cr_assert(set("web.clients", "true"));
    finish_refused("\n  \"web\": {\"certificate\"", "nobody could");
    finish_refused("\n  \"permissions\"", "nobody could");
    cr_assert(set("web.proxies", "10.0.0.5"));
    finish_refused("\n  \"auth\"", "\"proxies\"");
    cr_assert(set("auth.chain", "anonymous"));
    cr_assert(set("permissions", "{\"*\": [\"send_to_handler\"]}"));
    cr_assert(config_check_all(&config, &error), "%s", error.text);
    cr_assert(set("web.proxies", ""));
    finish_refused("\"proxies\"", "\"auth\"");
    cr_assert(set("insecure", "true"));
    cr_assert(config_check_all(&config, &error), "%s", error.text);
}

Test(config, calls_beyond_loopback_need_the_same)
{
    config_defaults(&config);
    cr_assert(set("web.host", "0.0.0.0"));
    cr_assert(set("web.api", "true"));
    finish_refused("\n  \"web\": {\"certificate\"", "nobody could");
    cr_assert(set("insecure", "true"));
    finish_refused("\n  \"permissions\"", "web.clients");
    cr_assert(set("auth.chain", "anonymous"));
    cr_assert(set("permissions", "{\"*\": [\"send_to_handler\"]}"));
    cr_assert(config_check_all(&config, &error), "%s", error.text);
    cr_assert(set("insecure", "false"));
    finish_refused("nothing is encrypted", "\"auth\"");
}

Test(config, a_certificate_lets_browsers_in)
{
    config_defaults(&config);
    cr_assert(set("web.certificate", "live.pem"));
    finish_refused("must be set together", "nobody could");
    cr_assert(set("web.certificate_key", "live.key"));
    cr_assert(set("curve.key_file", "eu-a.key_secret"));
    cr_assert(set("curve.peers", "peers"));
    cr_assert(set("curve.clients", "clients"));
    cr_assert(config_check_all(&config, &error), "%s", error.text);
    cr_assert(config.web_on);
    cr_assert(config.web_clients, "who need keys elsewhere");
    cr_assert(set("web.host", "10.0.0.12"));
    finish_refused("\n  \"permissions\"", "nothing is encrypted");
    cr_assert(set("auth.chain", "anonymous"));
    cr_assert(set("permissions", "{\"*\": [\"send_to_handler\"]}"));
    cr_assert(config_check_all(&config, &error), "%s", error.text);
    cr_assert(config.web_clients);
}

Test(config, keys_open_a_node_to_a_network_as_well)
{
    config_defaults(&config);
    cr_assert(set("host", "10.0.0.12"));
    cr_assert(set("auth.chain", "anonymous"));
    cr_assert(set("permissions", "{\"*\": [\"send_to_handler\"]}"));
    finish_refused("\n  \"curve\": {\"key_file\"", "\"auth\"");
    cr_assert(set("curve.key_file", "eu-a.key_secret"));
    cr_assert(set("curve.peers", "peers"));
    cr_assert(set("curve.clients", "any"));
    cr_assert(config_check_all(&config, &error), "%s", error.text);
}

Test(config, keys_are_configured_all_together)
{
    config_defaults(&config);
    cr_assert(set("curve.key_file", "eu-a.key_secret"));
    finish_refused("lacks curve.peers curve.clients", "lacks curve.key_file");
    cr_assert(set("curve.peers", "peers"));
    finish_refused("lacks curve.clients", "curve.peers curve");
    cr_assert(set("curve.clients", "clients"));
    cr_assert(config_check_all(&config, &error), "%s", error.text);
    cr_assert(set("curve.key_file", ""));
    finish_refused("lacks curve.key_file", "curve.peers curve");
}

Test(config, permissions_alone_do_not_open_a_node_to_a_network)
{
    config_defaults(&config);
    cr_assert(set("host", "10.0.0.12"));
    cr_assert(set("insecure", "true"));
    cr_assert(set("permissions", "{}"));
    finish_refused("\n  \"auth\"", "\"permissions\"");
}

Test(config, is_open_until_auth_or_permissions_are_set)
{
    config_defaults(&config);
    cr_assert(config_check_all(&config, &error));
    cr_assert(config_is_open(&config));
    cr_assert_eq(config.mesh.permissions_count, 1);
    cr_assert_str_eq(config.mesh.permissions[0].role, "*");
    cr_assert_str_eq(config.mesh.permissions[0].entry, "*");
    cr_assert(config.mesh.trusts_anonymous);
    cr_assert(set("permissions", "{}"));
    cr_assert(config_check_all(&config, &error));
    cr_assert_not(config_is_open(&config));
    cr_assert_eq(config.mesh.permissions_count, 0, "nobody may do anything");
    cr_assert(config.mesh.trusts_anonymous);
}

/* Returns the effective chain of a valid configuration with these keys and values. */
static const char *derive(const char *const *pairs)
{
    config_defaults(&config);
    cr_assert(set("permissions", "{\"guest\": [\"read\"]}"));
    for (; *pairs != nullptr; pairs += 2)
        cr_assert(set(pairs[0], pairs[1]), "%s", error.text);
    cr_assert(config_check_all(&config, &error), "%s", error.text);
    return config.mesh.auth_chain;
}

#define DERIVE(...) derive((const char *const[]){__VA_ARGS__, nullptr})
#define CURVE(clients) "curve.cluster_key_file", "k", "curve.clients", clients
#define CLIENT_CA "mqtt.certificate", "c", "mqtt.certificate_key", "k", "mqtt.client_ca", "ca"

Test(config, an_unset_chain_follows_from_the_settings)
{
    cr_expect_str_eq(DERIVE("auth.users_file", "u"), "users");
    cr_expect_str_eq(DERIVE("auth.users_file", "u", "auth.chain", "auto"), "users");
    cr_expect_str_eq(DERIVE("jwt.jwks_url", "https://a", "jwt.audience", "a"), "jwt");
    cr_expect_str_eq(DERIVE(CURVE("keys")), "curve");
    cr_expect_str_eq(DERIVE(CLIENT_CA), "certificate");
    cr_expect_str_eq(DERIVE(CURVE("keys"), CLIENT_CA, "auth.users_file", "u", "jwt.keys", "k",
                            "jwt.audience", "a", "auth.anonymous_roles", "guest"),
                     "curve,certificate,users,jwt,anonymous");
    cr_expect_str_eq(DERIVE("auth.users_file", "u", "auth.chain", "anonymous"), "anonymous");
    cr_expect_not(config.mesh.lacks_auth);
    cr_expect_str_eq(DERIVE("auth.users_file", "u", "auth.chain", ""), "");
    cr_expect_str_eq(DERIVE(CURVE("any"), CLIENT_CA, "mqtt.on", "false"), "anonymous");
    cr_expect(config.mesh.lacks_auth);
}

Test(config, an_unset_chain_has_the_steps_of_what_may_be_pushed)
{
    cr_expect_str_eq(DERIVE("shared.file", "s", CURVE("any"), "auth.users_file", "u"),
                     "curve,users");
    cr_expect_str_eq(DERIVE("shared.file", "s", "jwt.audience", "a"), "users,jwt");
    cr_expect_str_eq(DERIVE("shared.file", "s", CURVE("any")), "anonymous", "nobody could push");
}

Test(config, an_auth_setting_that_admits_nobody_opens_no_public_listener)
{
    static const char *const hosts[] = {"host", "mqtt.host", "web.host"};
    for (size_t i = 0; i < sizeof hosts / sizeof hosts[0]; i++) {
        config_defaults(&config);
        cr_assert(set(hosts[i], "10.0.0.12") && set("insecure", "true") &&
                  set("permissions", "{\"*\": [\"read\"]}") && set("auth.threads", "2"));
        finish_refused("\n  \"auth\"", "\"permissions\"");
        cr_expect_str_eq(
            DERIVE(hosts[i], "10.0.0.12", "insecure", "true", "jwt.keys", "k", "jwt.audience", "a"),
            "jwt");
    }
}

Test(config, a_step_that_needs_a_restart_does_not_count_for_a_reload)
{
    static struct config running;
    config_defaults(&running);
    cr_assert_str_eq(DERIVE(CLIENT_CA), "certificate");
    cr_expect(config_has_chain(&config, &config));
    cr_expect_not(config_has_chain(&config, &running));
}

Test(config, logins_are_required_unless_guests_have_a_permission)
{
    static const struct {
        const char *chain, *roles;
        bool is_required;
    } cases[] = {{"users", "guest", true},
                 {"users,anonymous", "guest", false},
                 {"users,anonymous", "other", true},
                 {"deny,anonymous", "guest", true},
                 {"handler:a", "", true},
                 {"users,allow", "", false}};
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        (void)DERIVE("auth.chain", cases[i].chain, "auth.anonymous_roles", cases[i].roles,
                     "auth.users_file", "u");
        cr_expect_eq(mesh_config_requires_logins(&config.mesh), cases[i].is_required, "%zu", i);
    }
    (void)DERIVE("permissions", "{\"*\": [\"read\"]}");
    cr_expect_not(mesh_config_requires_logins(&config.mesh));
}

Test(config, auth_without_permissions_is_refused)
{
    config_defaults(&config);
    cr_assert(set("auth.anonymous_roles", "guest"));
    finish_refused("nobody could do anything", "is not a loopback address");
    cr_assert(set("permissions", "{\"guest\": [\"*\"]}"));
    cr_assert(config_check_all(&config, &error), "%s", error.text);
    cr_assert_str_eq(config.mesh.anonymous_roles, "guest");
    cr_assert_not(config.mesh.trusts_anonymous, "an auth key is set");
    cr_assert(set("auth.trust_anonymous", "true"));
    cr_assert(config_check_all(&config, &error), "%s", error.text);
    cr_assert(config.mesh.trusts_anonymous);
}

Test(config, permissions_are_read_and_printed_without_blanks)
{
    char text[CONFIG_VALUE_BYTES];
    config_defaults(&config);
    cr_assert(set("permissions", " { \"a\" : [ \"view_session\", \"update:x/**\" ], \"*\": [] }"));
    config_get(&config, CONFIG_PERMISSIONS, text);
    cr_assert_str_eq(text, "{\"a\":[\"view_session\",\"update:x/**\"],\"*\":[]}");
    config_apply_reloadable(&config);
    cr_assert_eq(config.mesh.permissions_count, 2);
    cr_assert_str_eq(config.mesh.permissions[1].role, "a");
    cr_assert_str_eq(config.mesh.permissions[1].entry, "update:x/**");
}

Test(config, permissions_that_cannot_be_understood_name_role_and_entry)
{
    refused("permissions", "[]", "expected an object");
    refused("permissions", "{\"a\": \"*\"}", "role a: expected a list of strings");
    refused("permissions", "{\"a\": [1]}", "role a: expected a list of strings");
    refused("permissions", "{\"a\": {\"b\": []}}", "role a: expected a list of strings");
    refused("permissions", "{\"a\": [\"fly\"]}",
            "permissions: role a, entry fly: unknown permission");
    refused("permissions", "{\"a\": [\"update:x/*\"]}", "role a, entry update:x/*: the selector");
    refused("permissions", "{\"a b\": [\"*\"]}", "role a b");
    refused("permissions", "{\"a\": [], \"a\": []}", "column 11: duplicate name in this object");
    refused("permissions", "{\"a\"", "line 1");
    config_defaults(&config);
    cr_assert(set("permissions", "{\"a\": [\"view_mesh\"]}"));
    cr_assert_not(set("permissions", "{\"a\": [\"view_mesh\", \"fly\"]}"));
    cr_assert_str_eq(config.permissions.text, "{\"a\":[\"view_mesh\"]}", "what held, holds");
    cr_assert_str_eq(config.permissions.entries[0].entry, "view_mesh");
}

Test(config, a_chain_or_role_that_cannot_be_understood_is_refused)
{
    config_defaults(&config);
    cr_assert(set("permissions", "{}"));
    cr_assert(set("auth.chain", "anonymous,ldap"));
    finish_refused("auth.chain: step ldap", "permissions");
    cr_assert(set("auth.chain", ""));
    cr_assert(set("auth.anonymous_roles", "a,*"));
    finish_refused("auth.anonymous_roles: at most 32 roles", "auth.chain");
}

Test(config, seeds_are_read_with_gossip_as_default_port)
{
    config_defaults(&config);
    cr_assert(set("seeds", "10.0.0.1,:7321,[::1]:99,eu-a.example"));
    cr_assert(config_check_all(&config, &error), "%s", error.text);
    cr_assert_eq(config.mesh.seeds, 4);
    cr_assert_eq(config.seed[0].port, 7311);
    cr_assert_str_eq(config.seed[1].host, "127.0.0.1");
    cr_assert_str_eq(config.seed[2].host, "::1");
    cr_assert_str_eq(config.seed[3].host, "eu-a.example");
}

static void seeds_refused(const char *seeds, const char *says)
{
    config_defaults(&config);
    cr_assert(set("port", "7320"));
    cr_assert(set("seeds", seeds));
    cr_assert_not(config_check_all(&config, &error), "%s", seeds);
    cr_assert_str_eq(error.text, says);
}

Test(config, a_client_port_as_seed_is_refused_by_name)
{
    seeds_refused("127.0.0.1:7310", "127.0.0.1:7310 is a client port; gossip is 7311");
    seeds_refused(":7311,:7310", "127.0.0.1:7310 is a client port; gossip is 7311");
    seeds_refused(":7320", "127.0.0.1:7320 is a client port; gossip is 7321");
    seeds_refused(":7322", "127.0.0.1:7322 is a forward port; gossip is 7321");
    seeds_refused(":7311,,", "seeds contains ''; it must be HOST:PORT, as in 10.0.0.11:7311");
    seeds_refused("a b", "seeds contains 'a b'; it must be HOST:PORT, as in 10.0.0.11:7311");
}

Test(config, values_must_fit_together)
{
    config_defaults(&config);
    cr_assert(set("gossip.gap_min_ms", "300"));
    cr_assert_not(config_check_all(&config, &error));
    config_defaults(&config);
    cr_assert(set("gossip.members_max", "10"));
    cr_assert(set("expect", "11"));
    cr_assert_not(config_check_all(&config, &error));
    config_defaults(&config);
    cr_assert(set("name", "a b"));
    cr_assert_not(config_check_all(&config, &error));
}

Test(config, the_environment_sets_keys_by_their_capitals)
{
    config_defaults(&config);
    setenv("WEFT_GOSSIP_PERIOD_MS", "200", 1);
    setenv("WEFT_SEEDS", ":7311", 1);
    setenv("WEFT_SERVER", "not weftd's", 1);
    cr_assert(config_environment(&config, &error), "%s", error.text);
    cr_assert_eq(config.mesh.gossip.period_ms, 200);
    cr_assert_eq(config.origins[CONFIG_SEEDS], CONFIG_ENV);
    setenv("WEFT_PORT", "many", 1);
    cr_assert_not(config_environment(&config, &error));
    cr_assert_eq(strncmp(error.text, "environment WEFT_PORT:", 22), 0);
}

Test(config, files_of_variables_may_have_quotes_and_any_line_ends)
{
    static const char *const names[] = {"eu-a\r", " eu-a ", "\"eu-a\"", "'eu-a'\r"};
    clearenv();
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        setenv("WEFT_NAME", names[i], 1);
        setenv("WEFT_PORT", "7320\r", 1);
        setenv("WEFT_SEEDS", "\"10.0.0.1\", \"10.0.0.2\"\r", 1);
        setenv("WEFT_PERMISSIONS", "'{\"*\": [\"view_mesh\"]}'\r", 1);
        config_defaults(&config);
        cr_assert(config_environment(&config, &error), "%s", error.text);
        cr_assert_str_eq(config.name, "eu-a");
        cr_assert_eq(config.port, 7320);
        cr_assert_str_eq(config.seeds, "10.0.0.1,10.0.0.2");
        cr_assert_str_eq(config.permissions.entries[0].entry, "view_mesh");
    }
    setenv("WEFT_NAME", "\"", 1);
    cr_assert(config_environment(&config, &error), "%s", error.text);
    cr_assert_str_eq(config.name, "\"", "what has no pair stays");
}

Test(config, what_kubernetes_sets_for_a_service_called_weft_is_ignored)
{
    static const char *const variables[][2] = {
        {"WEFT_SERVICE_HOST", "10.96.0.10"},
        {"WEFT_SERVICE_PORT", "7310"},
        {"WEFT_SERVICE_PORT_CLIENTS", "7310"},
        {"WEFT_PORT", "tcp://10.96.0.10:7310"},
        {"WEFT_PORT_7310_TCP", "tcp://10.96.0.10:7310"},
        {"WEFT_PORT_7310_TCP_PROTO", "tcp"},
        {"WEFT_PORT_7310_TCP_PORT", "7310"},
        {"WEFT_PORT_7310_TCP_ADDR", "10.96.0.10"},
        {"WEFT_GOSSIP_SERVICE_HOST", "10.96.0.11"},
        {"WEFT_GOSSIP_PORT", "tcp://[fd00::1]:7311"},
        {"WEFT_GOSSIP_PORT_7311_TCP_ADDR", "fd00::1"},
        {"WEFT_KEY", "ana.key_secret"},
    };
    clearenv();
    for (size_t i = 0; i < sizeof(variables) / sizeof(variables[0]); i++)
        setenv(variables[i][0], variables[i][1], 1);
    config_defaults(&config);
    cr_assert(config_environment(&config, &error), "%s", error.text);
    cr_assert_eq(config.port, 7310);
    cr_assert_eq(config.origins[CONFIG_PORT], CONFIG_DEFAULT);
    cr_assert_eq(config.warnings_count, 0, "%s", config.warnings[0]);
    setenv("WEFT_PORT", "7320", 1);
    cr_assert(config_environment(&config, &error), "%s", error.text);
    cr_assert_eq(config.port, 7320);
}

Test(config, an_unknown_variable_is_named_with_its_nearest_key)
{
    clearenv();
    setenv("WEFT_SEED", "10.0.0.1", 1);
    config_defaults(&config);
    cr_assert(config_environment(&config, &error), "%s", error.text);
    cr_assert_eq(config.warnings_count, 1);
    cr_assert_str_eq(config.warnings[0],
                     "environment WEFT_SEED is ignored: unknown key 'seed'; did "
                     "you mean 'seeds'?");
}

static void host_is(const char *text, const char *host, unsigned port)
{
    config_defaults(&config);
    cr_assert(set("host", text));
    cr_assert(config_check_all(&config, &error), "%s: %s", text, error.text);
    cr_assert_str_eq(config.host, host);
    cr_assert_eq(config.port, port, "%s", text);
}

Test(config, a_host_is_written_like_every_address)
{
    host_is("::1", "::1", 7310);
    host_is("[::1]", "::1", 7310);
    host_is("[::1]:7320", "::1", 7320);
    host_is("127.0.0.1:7320", "127.0.0.1", 7320);
    host_is("localhost", "localhost", 7310);
    config_defaults(&config);
    cr_assert(set("host", "127.0.0.1:7320"));
    cr_assert(set("port", "7330"));
    finish_refused("host has the port 7320, and port is 7330", "environment");
    config_defaults(&config);
    cr_assert(config_set(&config, CONFIG_HOST, "127.0.0.1:7320", CONFIG_FILE, &error));
    cr_assert(set("port", "7330"));
    cr_assert(config_check_all(&config, &error), "%s", error.text);
    cr_assert_eq(config.port, 7330, "a flag wins over the file");
    static const char *const bad[] = {"a b",       "7310",           "[::1", "udp://10.0.0.1:7310",
                                      "::1:99999", "127.0.0.1:65534"};
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
        config_defaults(&config);
        cr_assert(set("host", bad[i]));
        finish_refused("host ", "environment");
    }
}

Test(config, an_address_may_begin_with_tcp)
{
    config_defaults(&config);
    cr_assert(set("host", "tcp://127.0.0.1:7320") && set("advertise", "TCP://[::1]:7420") &&
              set("seeds", "tcp://a:7321,tcp://b") && set("mqtt.ws_address", "tcp://:9001"));
    cr_assert(config_check_all(&config, &error), "%s", error.text);
    cr_assert_str_eq(config.host, "127.0.0.1");
    cr_assert_eq(config.port, 7320);
    cr_assert_str_eq(config.advertise, "[::1]:7420");
    cr_assert_str_eq(config.seed[0].host, "a");
    cr_assert_eq(config.seed[1].port, 7311);
    cr_assert_str_eq(config.mqtt_ws_address, ":9001");
    cr_assert(set("advertise", "tcp://"));
    finish_refused("advertise is 'tcp://'", "environment");
}

Test(config, an_advertised_host_may_have_a_port_of_its_own)
{
    static const char *const good[] = {"10.0.0.12", "10.0.0.12:17310", "[fd00::1]:17310", ":17310"};
    for (size_t i = 0; i < sizeof(good) / sizeof(good[0]); i++) {
        config_defaults(&config);
        cr_assert(set("advertise", good[i]));
        cr_assert(config_check_all(&config, &error), "%s", error.text);
    }
    cr_assert(set("advertise", "10.0.0.12:65534"));
    finish_refused("advertise has the port 65534; 65533 is the maximum", "must be a host");
    cr_assert(set("advertise", "0.0.0.0:7310"));
    finish_refused("must be a host that others can reach", "is the maximum");
}

Test(config, a_v6_seed_without_brackets_is_tried_both_ways)
{
    config_defaults(&config);
    cr_assert(set("seeds", "::1:7311, fd00::2 ,fd00::1:17311"));
    cr_assert(config_check_all(&config, &error), "%s", error.text);
    cr_assert_eq(config.mesh.seeds, 4);
    cr_assert_str_eq(config.seed[0].host, "::1:7311");
    cr_assert_str_eq(config.seed[1].host, "::1");
    cr_assert_eq(config.seed[1].port, 7311);
    cr_assert_str_eq(config.seed[2].host, "fd00::2");
    cr_assert_str_eq(config.seed[3].host, "fd00::1", "no group of an address has five digits");
    cr_assert_eq(config.seed[3].port, 17311);
}

Test(config, print_shows_value_origin_and_reason_of_every_key)
{
    config_defaults(&config);
    cr_assert(set("port", "7320"));
    char *text = config_print(&config);
    cJSON *all = cJSON_Parse(text);
    cr_assert_not_null(all);
    cr_assert_eq(cJSON_GetArraySize(all), CONFIG_KEYS);
    const cJSON *port = cJSON_GetObjectItemCaseSensitive(all, "port");
    cr_assert_eq(cJSON_GetObjectItemCaseSensitive(port, "value")->valueint, 7320);
    cr_assert_str_eq(cJSON_GetObjectItemCaseSensitive(port, "from")->valuestring, "flag");
    const cJSON *period = cJSON_GetObjectItemCaseSensitive(all, "gossip.period_ms");
    cr_assert_str_eq(cJSON_GetObjectItemCaseSensitive(period, "from")->valuestring, "default");
    cr_assert_gt(strlen(cJSON_GetObjectItemCaseSensitive(period, "reason")->valuestring), 10);
    cJSON_Delete(all);
    free(text);
}
