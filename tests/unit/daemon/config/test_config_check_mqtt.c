/* test_config_check_mqtt.c - MQTT is never exposed without rules, or unencrypted by accident. */
#include "daemon/config/config_check.h"

#include <criterion/criterion.h>
#include <stdio.h>

#define RULES "auth.chain=anonymous permissions={\"*\":[\"read_topic\"]} "
#define TLS "mqtt.certificate=a mqtt.certificate_key=b "

static struct config config;

/* Checks space-separated settings. Returns the error; empty: none. */
static const char *check(const char *settings)
{
    static struct config_error error;
    char text[512], *rest = NULL;
    config_defaults(&config);
    snprintf(text, sizeof(text), "%s", settings);
    for (char *key = strtok_r(text, " ", &rest); key != NULL; key = strtok_r(NULL, " ", &rest)) {
        char *equals = strchr(key, '=');
        *equals = '\0';
        cr_assert(config_set_named(&config, key, equals + 1, CONFIG_FLAG, &error), "%s",
                  error.text);
    }
    return config_check_all(&config, &error) ? "" : error.text;
}

Test(config_check_mqtt, any_setting_enables_it_without_the_web_port)
{
    cr_assert_str_eq(check("mqtt.payloads=binary"), "");
    cr_assert(config_has_plain_mqtt(&config) && !config.web_on);
    cr_assert_eq(config.warnings_count, 0);
    cr_assert_str_eq(check("mqtt.on=false mqtt.host=0.0.0.0 web.port=1"), "");
    cr_assert(!config.mqtt_on && config.web_on && config.warnings_count == 0);
}

Test(config_check_mqtt, the_plain_port_needs_a_proxy_or_insecure_beyond_loopback)
{
    cr_assert_str_eq(check("mqtt.host=:: " RULES TLS), "");
    cr_assert_not(config_has_plain_mqtt(&config));
    cr_assert_str_eq(check("mqtt.host=:: " RULES "mqtt.proxies=10.0.0.5"), "");
    cr_assert(config_has_plain_mqtt(&config));
    cr_assert_str_eq(check("mqtt.host=:: " RULES "insecure=true"), "");
    cr_assert(config_has_plain_mqtt(&config));
}

Test(config_check_mqtt, an_error_names_what_is_missing)
{
    static const char *const rows[][2] = {
        {"mqtt.host=:: " RULES, "mqtt.port is not encrypted"},
        {"mqtt.host=:: " RULES TLS "mqtt.port=1883", "mqtt.port is not encrypted"},
        {"mqtt.host=:: " TLS, "\"permissions\""},
        {"mqtt.host=:: insecure=true", "\"auth\""},
        {"mqtt.certificate=a", "must be set together"},
        {"mqtt.client_ca=a", "requires mqtt.certificate"},
        {"mqtt.payloads=json", "auto or binary"},
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++)
        cr_assert_not_null(strstr(check(rows[i][0]), rows[i][1]), "%s", rows[i][0]);
}
