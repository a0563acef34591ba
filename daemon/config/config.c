#include "daemon/config/config.h"

#include <cjson/cJSON.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/json_scan.h"
#include "common/units.h"

static bool config_permissions_fail(char errmsg[CONFIG_ERRMSG_BYTES], const char *text)
{
    snprintf(errmsg, CONFIG_ERRMSG_BYTES, "%s", text);
    return false;
}

/* Copies a string into `words`. It fits: the JSON text is longer, by a quote at each end. */
static const char *copy_word(struct config_permissions *permissions, size_t *used, const char *word)
{
    size_t bytes = strlen(word) + 1;
    char *kept = permissions->words + *used;
    memcpy(kept, word, bytes);
    *used += bytes;
    return kept;
}

static bool parse_role(struct config_permissions *permissions, size_t *used, const cJSON *role,
                       char errmsg[CONFIG_ERRMSG_BYTES])
{
    const char *name = copy_word(permissions, used, role->string);
    const cJSON *entry = NULL;
    bool is_valid = cJSON_IsArray(role);
    cJSON_ArrayForEach(entry, role)
    {
        is_valid = is_valid && cJSON_IsString(entry);
        if (!is_valid)
            break;
        if (permissions->count == CONFIG_PERMISSIONS_MAX)
            return config_permissions_fail(errmsg, "more than 8192 entries");
        permissions->entries[permissions->count++] = (struct mesh_permission){
            .role = name,
            .entry = copy_word(permissions, used, entry->valuestring),
        };
    }
    if (!is_valid)
        snprintf(errmsg, CONFIG_ERRMSG_BYTES,
                 "role %.80s: expected a list of strings, such as [\"view_session\"]", name);
    return is_valid;
}

static bool parse_permissions(struct config_permissions *permissions, const cJSON *root,
                              char errmsg[CONFIG_ERRMSG_BYTES])
{
    size_t used = 0;
    if (!cJSON_IsObject(root))
        return config_permissions_fail(
            errmsg, "expected an object, such as {\"viewer\": [\"view_session\"]}");
    if (!cJSON_PrintPreallocated((cJSON *)(uintptr_t)root, permissions->text,
                                 sizeof(permissions->text), false))
        return config_permissions_fail(errmsg, "more than 256 KiB");
    const cJSON *role = NULL;
    cJSON_ArrayForEach(role, root)
    {
        if (!parse_role(permissions, &used, role, errmsg))
            return false;
    }
    struct mesh_config probe;
    mesh_config_defaults(&probe);
    probe.permissions = permissions->entries;
    probe.permissions_count = permissions->count;
    if (mesh_config_validate(&probe, errmsg))
        return true;
    static const char key[] = "permissions: "; /* the core's prefix, which the caller adds itself */
    memmove(errmsg, errmsg + sizeof(key) - 1, strlen(errmsg) + 1 - (sizeof(key) - 1));
    return false;
}

/* Parses into a new struct first, so that an invalid text leaves the current permissions intact. */
bool config_permissions_read(struct config_permissions *permissions, const char *text,
                             char errmsg[CONFIG_ERRMSG_BYTES])
{
    if (strlen(text) >= CONFIG_PERMISSIONS_BYTES)
        return config_permissions_fail(errmsg, "more than 256 KiB");
    cJSON *root = json_scan_parse(text, errmsg, CONFIG_ERRMSG_BYTES);
    if (root == NULL)
        return false;
    struct config_permissions *fresh = calloc(1, sizeof(*fresh));
    bool is_valid = fresh == NULL ? config_permissions_fail(errmsg, "no memory")
                                  : parse_permissions(fresh, root, errmsg);
    if (is_valid) {
        permissions->count = 0;
        is_valid = parse_permissions(permissions, root, errmsg);
    }
    cJSON_Delete(root);
    free(fresh);
    return is_valid;
}

struct config_row {
    const char *name;
    const char *reason;
    size_t offset;
    uint64_t min, max;
    enum config_type type;
    enum config_applies applies;
};

static const struct config_row rows[CONFIG_KEYS] = {
#define CONFIG_ROW(NAME, key, kind, when, member, least, most, errmsg)                             \
    [CONFIG_##NAME] = {.name = (key),                                                              \
                       .reason = (errmsg),                                                         \
                       .offset = offsetof(struct config, member),                                  \
                       .min = (least),                                                             \
                       .max = (most),                                                              \
                       .type = CONFIG_##kind,                                                      \
                       .applies = CONFIG_AT_##when},
    CONFIG_LIST(CONFIG_ROW)
#undef CONFIG_ROW
};

#define CONFIG_OPEN_PERMISSIONS "{\"*\":[\"*\"]}"

const char *const config_origin_names[CONFIG_ORIGINS] = {"default", "file", "shared", "env",
                                                         "flag"};

bool config_fail(struct config_error *error, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(error->text, sizeof(error->text), format, arguments);
    va_end(arguments);
    return false;
}

bool config_fail_key(const struct config *config, enum config_key key, struct config_error *error,
                     const char *format, ...)
{
    struct config_error inner;
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(inner.text, sizeof(inner.text), format, arguments);
    va_end(arguments);
    if (config->origins[key] == CONFIG_FILE && config->file != NULL)
        return config_fail(error, "%.200s:%u:%u: %.800s", config->file, config->positions[key].line,
                           config->positions[key].column, inner.text);
    return config_fail(error, "%s%s", config->origins[key] == CONFIG_ENV ? "environment: " : "",
                       inner.text);
}

void config_warn(struct config *config, const char *format, ...)
{
    if (config->warnings_count == CONFIG_WARNINGS_MAX)
        return;
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(config->warnings[config->warnings_count++], CONFIG_WARNING_BYTES, format, arguments);
    va_end(arguments);
}

void config_defaults(struct config *config)
{
    *config = (struct config){
        .port = CONFIG_PORT_CLIENTS,
        .web_port = CONFIG_PORT_WEB,
        .web_clients = true,
        .mqtt_port = CONFIG_PORT_MQTT,
        .mqtt_tls_port = CONFIG_PORT_MQTT_TLS,
        .mqtt_websocket = true,
        .mqtt_receive_max = 1024,
        .mqtt_inflight_max = 1024, /* Telegraf acknowledges up to 1,000 messages when it flushes */
        .mqtt_aliases_max = 32,
        .trusts_loopback = true,
        .mqtt_host = "127.0.0.1",
        .mqtt_closes_silently = true,
        .mqtt_payloads = "content_type",
        .topics_fsync = "auto",
        .expect = CONFIG_EXPECT_AUTO,
        .auth_chain = "auto",
        .on_missing = "auto",
        .inbox_overflow = "drop_newest",
        .sessions_safety = "available",
        .log_level = LOGGER_INFO,
        .sessions_per_address = 10000, /* a large office, or a proxy */
        .connects_per_address = 1000,  /* lets all of them return within ten seconds */
        .failures_per_address = 60,    /* typing errors of an office; 86,400 guesses a day */
    };
    mesh_config_defaults(&config->mesh);
    config->mesh.requests_require_read = true;
    config->mesh.requires_larger_side = true;
    snprintf(config->cluster, sizeof(config->cluster), "weft");
    snprintf(config->host, sizeof(config->host), "127.0.0.1");
    snprintf(config->web_host, sizeof(config->web_host), "127.0.0.1");
    snprintf(config->jwt_principal_claim, sizeof(config->jwt_principal_claim), "sub");
    snprintf(config->jwt_roles_claim, sizeof(config->jwt_roles_claim), "roles");
    snprintf(config->jwt_algorithms, sizeof(config->jwt_algorithms), "RS256,ES256,EdDSA,HS256");
    snprintf(config->on_timeout, sizeof(config->on_timeout), "deny");
    char errmsg[CONFIG_ERRMSG_BYTES];
    (void)config_permissions_read(&config->permissions, CONFIG_OPEN_PERMISSIONS, errmsg);
    (void)role_limits_read(&config->limits, false, "{}", errmsg);
    (void)role_limits_read(&config->quotas, true, "{}", errmsg);
    config_apply_reloadable(config);
}

enum config_key config_find(const char *name)
{
    for (unsigned key = 0; key < CONFIG_KEYS; key++) {
        if (strcmp(rows[key].name, name) == 0)
            return (enum config_key)key;
    }
    return CONFIG_KEYS;
}

const char *config_key_name(enum config_key key)
{
    return rows[key].name;
}

enum config_type config_key_type(enum config_key key)
{
    return rows[key].type;
}

bool config_has_curve(const struct config *config)
{
    return config->curve_key_file[0] != '\0' || config->curve_cluster_key_file[0] != '\0';
}

bool config_is_reloadable(enum config_key key)
{
    return rows[key].applies == CONFIG_AT_RELOAD;
}

/* -- one value -- */

static const char *config_expectation(enum config_type type)
{
    switch (type) {
    case CONFIG_TEXT:
    case CONFIG_PATH:
    case CONFIG_LIST_OF:
        return "text";
    case CONFIG_NUMBER:
    case CONFIG_NUMBER64:
        return "a number";
    case CONFIG_REAL:
        return "a number such as 1.5";
    case CONFIG_DURATION:
        return "a duration such as 250ms, 2s, 5m or 1h";
    case CONFIG_SIZE:
    case CONFIG_SIZE64:
        return "a size such as 4096, 64KiB or 1GiB";
    case CONFIG_SWITCH:
        return "true or false";
    case CONFIG_LEVEL:
        return "error, warn, info or debug";
    case CONFIG_LISTS:
        return "an object of lists of texts";
    case CONFIG_RATES:
        return "an object of limits by role";
    }
    return "text";
}

/* The defaults that are no value of their key's type. They have a name, so that a printed
 * configuration behaves like its source. */
static const struct {
    const char *text;
    uint32_t value;
} words[CONFIG_KEYS] = {
    [CONFIG_EXPECT] = {"auto", CONFIG_EXPECT_AUTO},
    [CONFIG_DRAIN_LIMIT] = {"auto", MESH_DRAIN_AUTO},
    [CONFIG_WILL_GRACE] = {"auto", MESH_WILL_GRACE_AUTO},
    [CONFIG_REBALANCE_AUTO] = {"default", MESH_ROUNDS_DEFAULT},
};

bool config_is_word(enum config_key key, const char *text)
{
    return words[key].text != nullptr && strcmp(text, words[key].text) == 0;
}

static bool config_refuse(const struct config_row *row, const char *text, const char *expected,
                          struct config_error *error)
{
    const char *word = words[row - rows].text;
    return config_fail(error, "%s is '%.80s'; it must be %s%s%s", row->name, text, expected,
                       word != nullptr ? ", or " : "", word != nullptr ? word : "");
}

static bool config_refuse_range(const struct config_row *row, const char *text,
                                struct config_error *error)
{
    char least[UNITS_TEXT_BYTES], most[UNITS_TEXT_BYTES], expected[96];
    bool is_size = row->type == CONFIG_SIZE || row->type == CONFIG_SIZE64;
    if (row->type == CONFIG_DURATION) {
        units_format_duration_ms(row->min, least);
        units_format_duration_ms(row->max, most);
    } else if (is_size) {
        units_format_size(row->min, least);
        units_format_size(row->max, most);
    } else {
        snprintf(least, sizeof(least), "%" PRIu64, row->min);
        snprintf(most, sizeof(most), "%" PRIu64, row->max);
    }
    bool is_text =
        row->type == CONFIG_TEXT || row->type == CONFIG_PATH || row->type == CONFIG_LIST_OF;
    snprintf(expected, sizeof(expected), "%s to %s%s", least, most, is_text ? " bytes long" : "");
    return config_refuse(row, text, expected, error);
}

static bool config_parse(const struct config_row *row, const char *text, uint64_t *value)
{
    switch (row->type) {
    case CONFIG_NUMBER:
    case CONFIG_NUMBER64:
        return units_parse_number(text, value);
    case CONFIG_DURATION:
        return units_parse_duration_ms(text, value);
    case CONFIG_SIZE:
    case CONFIG_SIZE64:
        return units_parse_size(text, value);
    case CONFIG_SWITCH:
        *value = strcmp(text, "true") == 0;
        return *value == 1 || strcmp(text, "false") == 0;
    case CONFIG_LEVEL:
        for (*value = 0; *value < LOGGER_LEVELS; ++*value) {
            if (strcmp(text, logger_level_names[*value]) == 0)
                return true;
        }
        return false;
    case CONFIG_TEXT:
    case CONFIG_PATH:
    case CONFIG_LIST_OF:
        *value = strlen(text);
        return span_is_text(span_text(text));
    case CONFIG_REAL:
    case CONFIG_LISTS:
    case CONFIG_RATES:
        return false; /* config_set reads them itself */
    }
    return false;
}

static void *config_member(struct config *config, const struct config_row *row)
{
    return (char *)config + row->offset;
}

static const void *config_member_read(const struct config *config, const struct config_row *row)
{
    return (const char *)config + row->offset;
}

/* Copies a list without the blanks around its entries. */
static void config_copy_list(char *list, const char *text)
{
    bool is_json = strncmp(text, "[\"", 2) == 0; /* from the environment or --set */
    text += is_json;
    while (*text != '\0') {
        text += strspn(text, " \t\r\n");
        size_t bytes = strcspn(text, ","), kept = bytes;
        while (kept > 0 && strchr(is_json ? " \t\r\n]" : " \t\r\n", text[kept - 1]) != NULL)
            kept--;
        bool is_quoted = kept > 1 && text[0] == '"' && text[kept - 1] == '"';
        memcpy(list, text + is_quoted, kept - 2 * (size_t)is_quoted);
        list += kept - 2 * (size_t)is_quoted;
        text += bytes;
        if (*text == ',')
            *list++ = *text++;
    }
    *list = '\0';
}

static void config_store(struct config *config, const struct config_row *row, uint64_t value,
                         const char *text)
{
    uint32_t narrow = (uint32_t)value;
    enum logger_level level = (enum logger_level)value;
    uint8_t state = (uint8_t)value;
    void *member = config_member(config, row);
    switch (row->type) {
    case CONFIG_TEXT:
    case CONFIG_PATH:
        memcpy(member, text, strlen(text) + 1);
        break;
    case CONFIG_LIST_OF:
        config_copy_list(member, text);
        break;
    case CONFIG_NUMBER:
    case CONFIG_DURATION:
    case CONFIG_SIZE:
        memcpy(member, &narrow, sizeof(narrow));
        break;
    case CONFIG_NUMBER64:
    case CONFIG_SIZE64:
        memcpy(member, &value, sizeof(value));
        break;
    case CONFIG_SWITCH:
        memcpy(member, &state, sizeof(state));
        break;
    case CONFIG_LEVEL:
        memcpy(member, &level, sizeof(level));
        break;
    case CONFIG_REAL:
    case CONFIG_LISTS:
    case CONFIG_RATES:
        break; /* config_set stores them itself */
    }
}

static bool config_set_real(struct config *config, const struct config_row *row, const char *text,
                            struct config_error *error)
{
    double value = 0;
    if (!units_parse_real(text, &value))
        return config_refuse(row, text, config_expectation(row->type), error);
    if (value < (double)row->min || value > (double)row->max)
        return config_refuse_range(row, text, error);
    memcpy(config_member(config, row), &value, sizeof(value));
    return true;
}

bool config_set(struct config *config, enum config_key key, const char *text,
                enum config_origin origin, struct config_error *error)
{
    const struct config_row *row = &rows[key];
    if (row->type == CONFIG_LISTS || row->type == CONFIG_RATES) {
        char errmsg[CONFIG_ERRMSG_BYTES];
        if (!(row->type == CONFIG_LISTS
                  ? config_permissions_read(&config->permissions, text, errmsg)
                  : role_limits_read(config_member(config, row), key == CONFIG_QUOTAS, text,
                                     errmsg)))
            return config_fail(error, "%s: %s", row->name, errmsg);
    } else if (row->type == CONFIG_REAL) {
        if (!config_set_real(config, row, text, error))
            return false;
    } else if (config_is_word(key, text)) {
        config_store(config, row, words[key].value, text);
    } else {
        uint64_t value = 0;
        if (!config_parse(row, text, &value))
            return config_refuse(row, text, config_expectation(row->type), error);
        if (value < row->min || value > row->max)
            return config_refuse_range(row, text, error);
        config_store(config, row, value, text);
    }
    config->origins[key] = origin;
    return true;
}

void config_get(const struct config *config, enum config_key key, char text[CONFIG_VALUE_BYTES])
{
    const struct config_row *row = &rows[key];
    const void *member = config_member_read(config, row);
    uint32_t narrow = 0;
    uint64_t wide = 0;
    double real = 0;
    switch (row->type) {
    case CONFIG_TEXT:
    case CONFIG_PATH:
    case CONFIG_LIST_OF:
        snprintf(text, CONFIG_VALUE_BYTES, "%s", (const char *)member);
        return;
    case CONFIG_NUMBER:
    case CONFIG_DURATION:
    case CONFIG_SIZE:
        memcpy(&narrow, member, sizeof(narrow));
        wide = narrow;
        break;
    case CONFIG_NUMBER64:
    case CONFIG_SIZE64:
        memcpy(&wide, member, sizeof(wide));
        break;
    case CONFIG_REAL:
        memcpy(&real, member, sizeof(real));
        snprintf(text, CONFIG_VALUE_BYTES, "%g", real);
        return;
    case CONFIG_SWITCH:
        wide = *(const uint8_t *)member;
        break;
    case CONFIG_LEVEL:
        snprintf(text, CONFIG_VALUE_BYTES, "%s", logger_level_names[config->log_level]);
        return;
    case CONFIG_LISTS:
        snprintf(text, CONFIG_VALUE_BYTES, "%s", config->permissions.text);
        return;
    case CONFIG_RATES:
        snprintf(text, CONFIG_VALUE_BYTES, "%s", ((const struct role_limits *)member)->text);
        return;
    }
    if (words[key].text != nullptr && wide == words[key].value)
        snprintf(text, CONFIG_VALUE_BYTES, "%s", words[key].text);
    else if (row->type == CONFIG_SWITCH)
        snprintf(text, CONFIG_VALUE_BYTES, "%s", wide != 0 ? "true" : "false");
    else if (row->type == CONFIG_DURATION)
        units_format_duration_ms(wide, text);
    else if (row->type == CONFIG_SIZE || row->type == CONFIG_SIZE64)
        units_format_size(wide, text);
    else
        snprintf(text, CONFIG_VALUE_BYTES, "%" PRIu64, wide);
}

/* -- names -- */

enum { CONFIG_NAME_BYTES = 48 };

size_t config_distance(const char *a, const char *b)
{
    size_t row[CONFIG_NAME_BYTES + 1];
    size_t width = strlen(b);
    if (strlen(a) > CONFIG_NAME_BYTES || width > CONFIG_NAME_BYTES)
        return SIZE_MAX;
    for (size_t j = 0; j <= width; j++)
        row[j] = j;
    for (size_t i = 0; a[i] != '\0'; i++) {
        size_t diagonal = row[0];
        row[0] = i + 1;
        for (size_t j = 0; j < width; j++) {
            size_t best = diagonal + (a[i] != b[j]);
            diagonal = row[j + 1];
            if (row[j] + 1 < best)
                best = row[j] + 1;
            if (diagonal + 1 < best)
                best = diagonal + 1;
            row[j + 1] = best;
        }
    }
    return row[width];
}

/* Returns the first key of the section with that name; NULL if there is no such section. */
static const char *config_section(const char *name)
{
    size_t bytes = strlen(name);
    for (unsigned key = 0; key < CONFIG_KEYS; key++) {
        if (strncmp(rows[key].name, name, bytes) == 0 && rows[key].name[bytes] == '.')
            return rows[key].name;
    }
    return NULL;
}

void config_unknown(const char *name, struct config_error *error)
{
    const char *nearest = config_section(name);
    if (nearest != NULL) {
        config_fail(error, "'%s' is a section, not a key; its first key is '%s'", name, nearest);
        return;
    }
    size_t distance = strlen(name) < 6 ? 3 : 4; /* farther names are no misspelling */
    for (unsigned key = 0; key < CONFIG_KEYS; key++) {
        size_t found = config_distance(name, rows[key].name);
        if (found < distance) {
            distance = found;
            nearest = rows[key].name;
        }
    }
    if (nearest != NULL)
        config_fail(error, "unknown key '%.80s'; did you mean '%s'?", name, nearest);
    else
        config_fail(error, "unknown key '%.80s'; weftd --print-config shows all keys", name);
}

bool config_set_named(struct config *config, const char *name, const char *text,
                      enum config_origin origin, struct config_error *error)
{
    enum config_key key = config_find(name);
    if (key == CONFIG_KEYS) {
        config_unknown(name, error);
        return false;
    }
    return config_set(config, key, text, origin, error);
}

/* -- what was set -- */

bool config_allows_shared_file(const struct config *config)
{
    return address_is_loopback(config->host) || config_has_curve(config);
}

bool config_names_shared_file(const struct config *config)
{
    return config->shared_file[0] != '\0' && config->origins[CONFIG_SHARED_FILE] != CONFIG_DEFAULT;
}

bool config_has_auth(const struct config *config)
{
    for (unsigned key = 0; key < CONFIG_KEYS; key++) {
        if (strncmp(rows[key].name, "auth.", 5) == 0 && config->origins[key] != CONFIG_DEFAULT)
            return true;
    }
    return false;
}

bool config_has_permissions(const struct config *config)
{
    return config->origins[CONFIG_PERMISSIONS] != CONFIG_DEFAULT;
}

bool config_is_open(const struct config *config)
{
    return !config_has_auth(config) && !config_has_permissions(config);
}

bool config_accepts_web_sessions(const struct config *config)
{
    return config->web_on && (config->web_clients || config->web_api);
}

bool config_has_plain_mqtt(const struct config *config)
{
    const char *host = config_plain_mqtt_host(config);
    return config->mqtt_on && strcmp(host, "none") != 0 &&
           (address_is_loopback(host) || config->insecure || config->mqtt_proxies[0] != '\0');
}

const char *config_plain_mqtt_host(const struct config *config)
{
    return config->mqtt_plain_host[0] != '\0' ? config->mqtt_plain_host : config->mqtt_host;
}

const char *config_exposed_mqtt_host(const struct config *config)
{
    const char *hosts[] = {config->mqtt_host, config->mqtt_plain_host, config->mqtt_ws_address,
                           config->mqtt_wss_address};
    for (size_t i = 0; config->mqtt_on && i < sizeof(hosts) / sizeof(hosts[0]); i++) {
        struct address address;
        bool is_off = hosts[i][0] == '\0' ||
                      (hosts[i] == config->mqtt_plain_host && strcmp(hosts[i], "none") == 0);
        if (!is_off &&
            (!address_parse(hosts[i], 0, &address) || !address_is_loopback(address.host)))
            return hosts[i];
    }
    return NULL;
}

bool config_derives_chain(const struct config *config)
{
    return strcmp(config->auth_chain, "auto") == 0;
}

/* Writes the steps that follow from the settings, and returns false if there are none.
 *
 * Users and keys can also arrive by a push, so an explicit shared.file adds their steps. What has
 * been pushed never matters: otherwise deleting the last user would open the node. shared.file
 * alone selects no step, because nobody could log in to make the first push. */
static bool derive_chain(const struct config *config, const struct config *running, char *chain,
                         size_t capacity)
{
    bool has_curve = config_has_curve(running), is_shared = config_names_shared_file(running);
    const char *clients = config->curve_clients[0] != '\0' ? config->curve_clients : "any";
    const struct {
        const char *name;
        bool is_configured, may_be_pushed;
    } steps[] = {
        {"curve", has_curve && strcmp(clients, "any") != 0, has_curve && is_shared},
        {"certificate", running->mqtt_on && running->mqtt_client_ca[0] != '\0', false},
        {"users", config->users_file[0] != '\0', is_shared},
        {"jwt",
         config->jwt_keys[0] != '\0' || config->jwt_jwks_url[0] != '\0' ||
             (is_shared && config->jwt_audience[0] != '\0'),
         false},
        {"anonymous", config->anonymous_roles[0] != '\0', false},
    };
    bool has_any = false;
    chain[0] = '\0';
    for (size_t i = 0; i < sizeof steps / sizeof steps[0]; i++) {
        size_t used = strlen(chain);
        has_any = has_any || steps[i].is_configured;
        if (steps[i].is_configured || steps[i].may_be_pushed)
            snprintf(chain + used, capacity - used, "%s%s", used > 0 ? "," : "", steps[i].name);
    }
    return has_any;
}

bool config_has_chain(const struct config *config, const struct config *running)
{
    char chain[sizeof config->derived_chain];
    return !config_derives_chain(config) || derive_chain(config, running, chain, sizeof chain);
}

/* Without any step the node is open, which config_check.c and reloads allow only on loopback. */
static void apply_chain(struct config *config)
{
    bool has_steps =
        derive_chain(config, config, config->derived_chain, sizeof config->derived_chain);
    if (!has_steps)
        snprintf(config->derived_chain, sizeof config->derived_chain, "anonymous");
    config->mesh.auth_chain =
        config_derives_chain(config) ? config->derived_chain : config->auth_chain;
    config->mesh.lacks_auth = config_derives_chain(config) && !has_steps;
}

void config_apply_expect(struct config *config)
{
    bool is_auto = config->expect == CONFIG_EXPECT_AUTO;
    config->mesh.expect = is_auto ? 1 : config->expect;
    config->mesh.awaits_last_members = is_auto && config->topics_file[0] != '\0';
}

void config_apply_reloadable(struct config *config)
{
    struct mesh_config *mesh = &config->mesh;
    if (config->origins[CONFIG_TRUST_ANONYMOUS] == CONFIG_DEFAULT)
        mesh->trusts_anonymous = !config_has_auth(config);
    apply_chain(config);
    config_apply_expect(config);
    mesh->caches_passwords = true;
    mesh->auth_timeout_abstains = strcmp(config->on_timeout, "abstain") == 0;
    mesh->auth_on_missing = strcmp(config->on_missing, "deny") == 0      ? MESH_MISSING_DENIES
                            : strcmp(config->on_missing, "abstain") == 0 ? MESH_MISSING_ABSTAINS
                                                                         : MESH_MISSING_AUTO;
    mesh->anonymous_roles = config->anonymous_roles;
    mesh->client_properties = config->client_properties;
    mesh->non_mqtt_roles = config->non_mqtt_roles;
    mesh->mqtt_requests = config->mqtt_requests;
    mesh->rooms_everyone = config->rooms_everyone;
    mesh->rebalance_exclude = config->rebalance_exclude;
    mesh->permissions = config->permissions.entries;
    mesh->permissions_count = config->permissions.count;
    role_limits_complete(&config->limits, mesh->rate);
    mesh->role_rates = config->limits.rates;
    mesh->role_rates_count = config->limits.rates_count;
    mesh->role_inboxes = config->limits.inboxes;
    mesh->role_inboxes_count = config->limits.count;
    role_limits_complete(&config->quotas, (struct mesh_rate){0});
    mesh->quotas = config->quotas.quotas;
    mesh->quotas_count = config->quotas.count;
    mesh->prefix_quotas = config->prefix_quotas;
    (void)role_limits_parse_prefixes(config->topics_quotas, config->prefix_quotas,
                                     &mesh->prefix_quotas_count);
    mesh->inbox_drops_oldest = strcmp(config->inbox_overflow, "drop_oldest") == 0;
    mesh->sessions_need_majority = strcmp(config->sessions_safety, "majority") == 0;
}

/* -- printing -- */

static cJSON *config_value(const struct config *config, enum config_key key)
{
    char text[CONFIG_VALUE_BYTES];
    uint64_t number = 0;
    double real = 0;
    config_get(config, key, text);
    switch (rows[key].type) {
    case CONFIG_NUMBER:
    case CONFIG_NUMBER64:
        if (units_parse_number(text, &number) && number < UINT64_C(1) << 53)
            return cJSON_CreateNumber((double)number);
        break;
    case CONFIG_REAL:
        if (units_parse_real(text, &real))
            return cJSON_CreateNumber(real);
        break;
    case CONFIG_SWITCH:
        if (!config_is_word(key, text))
            return cJSON_CreateBool(strcmp(text, "true") == 0);
        break;
    case CONFIG_LISTS:
    case CONFIG_RATES:
        return cJSON_Parse(text);
    case CONFIG_TEXT:
    case CONFIG_PATH:
    case CONFIG_LIST_OF:
    case CONFIG_DURATION:
    case CONFIG_SIZE:
    case CONFIG_SIZE64:
    case CONFIG_LEVEL:
        break;
    }
    return cJSON_CreateString(text);
}

char *config_print(const struct config *config)
{
    cJSON *all = cJSON_CreateObject();
    for (unsigned i = 0; i < CONFIG_KEYS; i++) {
        enum config_key key = (enum config_key)i;
        cJSON *entry = cJSON_AddObjectToObject(all, rows[key].name);
        cJSON_AddItemToObject(entry, "value", config_value(config, key));
        if (key == CONFIG_AUTH_CHAIN)
            cJSON_AddStringToObject(entry, "effective", config->mesh.auth_chain);
        cJSON_AddStringToObject(entry, "from", config_origin_names[config->origins[key]]);
        cJSON_AddStringToObject(entry, "reason", rows[key].reason);
    }
    char *text = cJSON_Print(all);
    cJSON_Delete(all);
    return text;
}
