/* config_environment.c - reads the variables WEFT_.. of the environment.
 *
 * Kubernetes puts the addresses of each service into the environment of its neighbours. Those of a
 * service called weft look like settings:
 *
 *     WEFT_SERVICE_HOST=10.96.0.10        WEFT_PORT=tcp://10.96.0.10:7310
 *     WEFT_SERVICE_PORT=7310              WEFT_PORT_7310_TCP=tcp://10.96.0.10:7310
 *     WEFT_SERVICE_PORT_CLIENTS=7310      WEFT_PORT_7310_TCP_PROTO, _PORT, _ADDR
 *
 * They are ignored, and so are those of services called weft-..., such as weft-web. */
#include "daemon/config/config.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { VARIABLE_BYTES = 64 };

static const char prefix[] = "WEFT_";

/* Writes a key's variable. */
static void config_environment_name(enum config_key key, char variable[VARIABLE_BYTES])
{
    size_t bytes = strlen(prefix);
    memcpy(variable, prefix, bytes);
    for (const char *c = config_key_name(key); *c != '\0' && bytes < VARIABLE_BYTES - 1; c++)
        variable[bytes++] = (char)(*c == '.' ? '_' : *c >= 'a' && *c <= 'z' ? *c - 32 : *c);
    variable[bytes] = '\0';
}

/* Returns whether a value is the address of a service, such as tcp://10.96.0.10:7310. */
static bool config_environment_is_service(const char *value)
{
    return strncmp(value, "tcp://", 6) == 0 || strncmp(value, "udp://", 6) == 0 ||
           strncmp(value, "sctp://", 7) == 0;
}

/* Returns whether a variable that is no key belongs to weft's clients, scripts, or a service. */
static bool config_environment_is_known(const char *name, const char *value)
{
    static const char *const others[] = {"WEFT_SERVER", "WEFT_SERVER_KEY",    "WEFT_KEY",
                                         "WEFT_USER",   "WEFT_PASSWORD_FILE", "WEFT_BIN"};
    for (size_t i = 0; i < sizeof(others) / sizeof(others[0]); i++) {
        if (strcmp(name, others[i]) == 0)
            return true;
    }
    const char *port = strstr(name, "_PORT_");
    return config_environment_is_service(value) || strstr(name, "_SERVICE_HOST") != NULL ||
           strstr(name, "_SERVICE_PORT") != NULL ||
           (port != NULL && port[6] >= '0' && port[6] <= '9');
}

/* Warns of a variable that sets nothing, and suggests the nearest key. */
static void config_environment_warn(struct config *config, const char *name)
{
    char key[CONFIG_TEXT_BYTES];
    struct config_error error;
    snprintf(key, sizeof(key), "%s", name + strlen(prefix));
    for (char *c = key; *c != '\0'; c++)
        *c = (char)(*c >= 'A' && *c <= 'Z' ? *c + 32 : *c);
    config_unknown(key, &error);
    config_warn(config, "environment %.80s is ignored: %s", name, error.text);
}

static void warn_unknown_variables(struct config *config)
{
    for (char **at = environ; at != NULL && *at != NULL; at++) {
        char name[CONFIG_TEXT_BYTES], variable[VARIABLE_BYTES];
        size_t bytes = strcspn(*at, "=");
        unsigned key = 0;
        if (strncmp(*at, prefix, strlen(prefix)) != 0 || (*at)[bytes] == '\0')
            continue;
        snprintf(name, sizeof(name), "%.*s", bytes < sizeof(name) ? (int)bytes : 80, *at);
        for (; key < CONFIG_KEYS; key++) {
            config_environment_name((enum config_key)key, variable);
            if (strcmp(variable, name) == 0)
                break;
        }
        if (key == CONFIG_KEYS && !config_environment_is_known(name, *at + bytes + 1))
            config_environment_warn(config, name);
    }
}

/* Copies a value without what files of variables leave around it: Docker keeps quotes and \r. */
static const char *config_environment_copy(const char *text, char value[CONFIG_VALUE_BYTES])
{
    static const char blanks[] = " \t\r\n";
    text += strspn(text, blanks);
    size_t bytes = strlen(text);
    while (bytes > 0 && strchr(blanks, text[bytes - 1]) != NULL)
        bytes--;
    bool is_quoted = bytes > 1 && (text[0] == '"' || text[0] == '\'') &&
                     strchr(text + 1, text[0]) == text + bytes - 1;
    snprintf(value, CONFIG_VALUE_BYTES, "%.*s", (int)(bytes - 2 * (size_t)is_quoted),
             text + is_quoted);
    return value;
}

bool config_environment(struct config *config, struct config_error *error)
{
    char value[CONFIG_VALUE_BYTES];
    for (unsigned key = 0; key < CONFIG_KEYS; key++) {
        char variable[VARIABLE_BYTES];
        config_environment_name((enum config_key)key, variable);
        const char *text = getenv(variable);
        bool is_port = key == CONFIG_PORT || key == CONFIG_WEB_PORT || key == CONFIG_MQTT_PORT ||
                       key == CONFIG_MQTT_TLS_PORT;
        if (text == NULL || (is_port && config_environment_is_service(text)))
            continue;
        struct config_error inner = {.text = ""};
        if (!config_set(config, (enum config_key)key, config_environment_copy(text, value),
                        CONFIG_ENV, &inner))
            return config_fail(error, "environment %s: %.400s", variable, inner.text);
    }
    warn_unknown_variables(config);
    return true;
}
