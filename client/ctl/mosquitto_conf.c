#include "client/ctl/mosquitto_conf.h"

#include <ctype.h>
#include <dirent.h>
#include <errno.h>
#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>

#define MIB (1024L * 1024)

enum { EXPIRY_HOURS_MAX = 49 * 24 }; /* of sessions.expiry_max */

static const struct limit {
    const char *key, *setting;
    long min, max, unlimited; /* the last stands for mosquitto's 0 */
    long overhead;            /* what the setting counts in addition */
} limits[] = {
    {"max_queued_messages", "sessions.inbox_messages", 4, 10000000, 10000000, 0},
    {"max_inflight_messages", "mqtt.inflight_max", 1, 65535, 65535, 0},
    {"max_keepalive", "mqtt.keepalive_max", 0, 65535, 0, 0},
    {"max_topic_alias", "mqtt.aliases_max", 0, 1024, 0, 0},
    {"max_packet_size", "messages.max_bytes", MIB, 16 * MIB, 16 * MIB, 8192},
    {"message_size_limit", "messages.max_bytes", MIB, 16 * MIB, 16 * MIB, 8192},
};

#define PLUGIN_OPTION "@(auth|plugin)_opt_*"
#define OBSTACLE                                                                                   \
    "it cannot be translated and may restrict access, so the listeners "                           \
    "that it affects admit no client"

/* Every option of mosquitto 1.4 to 2.1 but clientid_prefixes, which is an obstacle, and why it is
 * not translated if no lookup has found it. The first row whose pattern matches a key applies. */
static const struct reason {
    const char *keys;
    enum finding finding;
    const char *why;
} reasons[] = {
    {"connection", FINDING_OMITTED, "weft opens no bridges; see docs/guides/bridge.md"},
    {"@(bridge_*|?(remote_|local_)@(clientid|username|password|cleansession)|address?(es)|topic|"
     "notification@(s|s_local_only|_topic)|try_private|start_type|@(restart|idle)_timeout|"
     "keepalive_interval|round_robin|threshold)",
     FINDING_IGNORED, "belongs to a bridge"},
    {"@(" PLUGIN_OPTION "|auth_plugin_deny_special_chars)", FINDING_IGNORED, "belongs to a plugin"},
    {"@(log_*|websockets_log_level|connection_messages|max_log_entries|trace_level|"
     "@(trace|ffdc)_output)",
     FINDING_IGNORED, "weftd logs to stderr; see log.level"},
    {"@(pid_file|user)", FINDING_IGNORED, "left to the service manager"},
    {"@(persistence_@(file|location)|autosave_*)", FINDING_IGNORED,
     "see topics.file; the database is not read"},
    {"@(ciphers_tls1.3|dhparamfile)", FINDING_IGNORED, "weft uses OpenSSL's default"},
    {"@(?(global_)max_connections|global_max_clients)", FINDING_IGNORED,
     "see sessions.max, which also counts offline sessions"},
    {"max_queued_bytes", FINDING_IGNORED, "see sessions.inbox_bytes"},
    {"include_dir", FINDING_IGNORED, "mosquitto reads it only in the main file"},
    {"@(accept_protocol_versions|max?(imum)_qos|allow_zero_length_clientid)", FINDING_IGNORED,
     "a client that may log in can use every MQTT version and QoS, and an empty identifier"},
    {"@(ca@(file|path)|@(cert|key|crl)file|ciphers|tls_@(version|keyform|engine?(_kpass_sha1))|"
     "psk_@(file|hint)|require_certificate|use_@(identity|subject)_as_username|protocol|port|"
     "use_username_as_clientid|@(acl|password)_file|?(listener_)allow_anonymous|listener|http_dir|"
     "bind_@(address|interface)|socket_domain|mount_point|websockets_origin|enable_proxy_protocol|"
     "proxy_protocol_v2_require_tls|per_listener_settings|?(auth_|global_)plugin|"
     "plugin_@(load|use)|disable_client_cert_date_checks)",
     FINDING_IGNORED, "has no effect on the translated listeners"},
    {"@(max_@(queued_messages|inflight_@(messages|bytes)|keepalive|topic_alias?(_broker))|"
     "max_packet_size|@(message_size|memory)_limit|?(retained_)persistence|queue_qos0_messages|"
     "persistent_client_expiration|upgrade_outgoing_qos|retain_available|check_retain_source|"
     "@(retain_expiry|retry|sys|store_clean)_interval|allow_duplicate_messages|set_tcp_nodelay|"
     "?(listener_)auto_id_prefix|enable_control_api|@(packet_buffer|websockets_headers)_size)",
     FINDING_IGNORED, "has no counterpart"},
};

/* ---- reading ---- */

void mosquitto_conf_parse(struct mosquitto_conf *conf, const char *file, char *text)
{
    struct source_line line = {.file = file};
    const struct directive *plugin = NULL;
    unsigned listener = 0;
    for (char *rest; (rest = conversion_next_line(&text, &line.number)) != NULL;) {
        const char *key = line.text = conversion_next_word(&rest);
        /* A misread acl_file would leave every topic open. */
        bool is_option = strstr(key, "_opt_") != NULL;
        if (!is_option && key[strspn(key, "abcdefghijklmnopqrstuvwxyz0123456789_.")] != '\0')
            conversion_fail(conf->conversion, &line,
                            "expected a lowercase option, a space and its value");
        if (strcmp(key, "listener") == 0) {
            if (conf->listeners + 1 == MOSQUITTO_LISTENERS_MAX) {
                conversion_fail(conf->conversion, &line, "more than 63 listeners");
                return;
            }
            listener = ++conf->listeners;
            line.text = conversion_format(conf->conversion, "listener %s", rest);
        }
        struct directive *added = conversion_allocate(conf->conversion, sizeof *added);
        *added = (struct directive){.line = line, .key = key, .value = rest, .listener = listener};
        if (mosquitto_conf_is(added, PLUGIN_OPTION))
            added->plugin = plugin;
        else if (mosquitto_conf_is(added, "?(auth_|global_)plugin?(_load|_use)"))
            plugin = mosquitto_conf_is(added, "plugin_use") ? NULL : added;
        *(conf->last == NULL ? &conf->first : &conf->last->next) = added;
        conf->last = added;
    }
}

static int is_included(const struct dirent *entry)
{
    return fnmatch("?*.conf", entry->d_name, 0) == 0;
}

/* mosquitto's order is A, a, B, b, and a later file overrides an earlier one. */
static int compare_names(const struct dirent **one, const struct dirent **other)
{
    const unsigned char *a = (const void *)(*one)->d_name, *b = (const void *)(*other)->d_name;
    for (; *a == *b && *a != '\0'; a++)
        b++;
    return toupper(*a) == toupper(*b) ? *a - *b : toupper(*a) - toupper(*b);
}

static void include_folder(struct mosquitto_conf *conf, struct directive *include)
{
    struct conversion *conversion = conf->conversion;
    const char *folder = conversion_locate(conversion, &include->line, include->value);
    struct dirent **entries = NULL;
    int count = scandir(folder, &entries, is_included, compare_names);
    if (count < 0)
        conversion_fail(
            conversion, &include->line,
            conversion_format(conversion, "cannot read %s: %s", folder, strerror(errno)));
    for (int i = 0; i < count; i++) {
        const char *path = conversion_format(conversion, "%s/%s", folder, entries[i]->d_name);
        mosquitto_conf_parse(conf, path, conversion_load(conversion, &include->line, path));
        free(entries[i]);
    }
    free((void *)entries);
    include->is_translated = true;
}

void mosquitto_conf_read(struct mosquitto_conf *conf)
{
    const struct source_line whole = {.file = conf->conversion->path};
    mosquitto_conf_parse(conf, whole.file, conversion_load(conf->conversion, &whole, whole.file));
    for (struct directive *at = conf->first, *next; at != NULL; at = next) {
        next = at->next;
        conf->last = at; /* included directives are inserted here */
        if (strcmp(at->key, "include_dir") == 0)
            include_folder(conf, at);
        conf->last->next = next;
    }
}

/* ---- lookups ---- */

bool mosquitto_conf_is(const struct directive *directive, const char *keys)
{
    return fnmatch(keys, directive->key, FNM_EXTMATCH) == 0;
}

const struct directive *mosquitto_conf_find(struct mosquitto_conf *conf, unsigned listener,
                                            const char *key)
{
    const struct directive *found = NULL;
    for (struct directive *at = conf->first; at != NULL; at = at->next) {
        if ((listener != MOSQUITTO_GLOBAL && at->listener != listener) ||
            !mosquitto_conf_is(at, key))
            continue;
        at->is_translated = true;
        found = at;
    }
    return found;
}

const char *mosquitto_conf_word(struct mosquitto_conf *conf, unsigned listener, const char *key,
                                const char *fallback)
{
    const struct directive *found = mosquitto_conf_find(conf, listener, key);
    if (found == NULL)
        return fallback;
    return conversion_next_word(&(char *){conversion_format(conf->conversion, "%s", found->value)});
}

bool mosquitto_conf_is_on(struct mosquitto_conf *conf, unsigned listener, const char *key,
                          bool fallback)
{
    const char *word = mosquitto_conf_word(conf, listener, key, fallback ? "true" : "false");
    bool is_on = strcmp(word, "true") == 0 || strcmp(word, "1") == 0;
    if (!is_on && strcmp(word, "false") != 0 && strcmp(word, "0") != 0)
        conversion_fail(conf->conversion, &mosquitto_conf_find(conf, listener, key)->line,
                        "expected true or false");
    return is_on;
}

static const struct reason *find_reason(const struct directive *directive)
{
    for (size_t i = 0; i < sizeof reasons / sizeof reasons[0]; i++) {
        if (mosquitto_conf_is(directive, reasons[i].keys))
            return &reasons[i];
    }
    return NULL;
}

bool mosquitto_conf_mark_obstacles(struct mosquitto_conf *conf)
{
    static const char mode[] = "per_listener_settings"; /* versions differ in which line counts */
    const struct directive *last = mosquitto_conf_find(conf, MOSQUITTO_GLOBAL, mode);
    bool is_separate = mosquitto_conf_is_on(conf, MOSQUITTO_GLOBAL, mode, false), has_any = false;
    unsigned interrupted =
        0; /* after `port`, 2.1 gives this listener's options to the default one */
    for (struct directive *at = conf->first; at != NULL; at = at->next) {
        interrupted = mosquitto_conf_is(at, "@(port|bind_address)") ? at->listener : interrupted;
        bool is_ambiguous =
            interrupted != 0 && at->listener == interrupted &&
            (mosquitto_conf_is(at, "@(certfile|require_certificate|psk_hint|mount_point|protocol|"
                                   "bind_interface|socket_domain|listener_*|plugin_use|use_*)") ||
             (is_separate && mosquitto_conf_is(at, "@(*_file|allow_anonymous|*plugin)")));
        at->is_obstacle = find_reason(at) == NULL || is_ambiguous ||
                          (at->plugin == NULL && mosquitto_conf_is(at, PLUGIN_OPTION)) ||
                          (mosquitto_conf_is(at, mode) && strcmp(at->value, last->value) != 0);
        has_any = has_any || at->is_obstacle;
    }
    return has_any;
}

char *mosquitto_conf_load(struct mosquitto_conf *conf, const struct directive *directive)
{
    return conversion_load(conf->conversion, &directive->line,
                           conversion_locate(conf->conversion, &directive->line, directive->value));
}

/* ---- general settings ---- */

static void translate_limit(struct mosquitto_conf *conf, const struct limit *limit)
{
    struct conversion *conversion = conf->conversion;
    const struct directive *found = mosquitto_conf_find(conf, MOSQUITTO_GLOBAL, limit->key);
    char *end;
    if (found == NULL)
        return;
    long wanted = strtol(found->value, &end, 10);
    if (end == found->value)
        conversion_fail(conversion, &found->line, "expected a number");
    wanted = wanted <= 0 ? limit->unlimited : wanted;
    if (wanted <= limit->max - limit->overhead)
        wanted += limit->overhead;
    long value = wanted < limit->min ? limit->min : wanted > limit->max ? limit->max : wanted;
    const cJSON *other = cJSON_GetObjectItemCaseSensitive(conversion->settings, limit->setting);
    if (other == NULL || !cJSON_IsNumber(other) || other->valueint > value)
        conversion_set(conversion, limit->setting, cJSON_CreateNumber((double)value));
    if (value != wanted)
        conversion_report(
            conversion, &found->line, value < wanted ? FINDING_NARROWED : FINDING_NOTE,
            conversion_format(conversion, "the nearest value of %s is %ld", limit->setting, value));
}

static void translate_expiry(struct mosquitto_conf *conf, const struct directive *expiry)
{
    static const char units[] = "hdwmy";
    static const long hours_of_unit[] = {1, 24, 7 * 24L, 30 * 24L, 365 * 24L};
    char *end;
    long number = strtol(expiry->value, &end, 10);
    const char *unit = memchr(units, *end, sizeof units - 1);
    if (unit == NULL || number <= 0 || number > 1000000) {
        conversion_fail(conf->conversion, &expiry->line, "expected a number and h, d, w, m or y");
        return;
    }
    long hours = number * hours_of_unit[unit - units];
    if (hours > EXPIRY_HOURS_MAX) {
        hours = EXPIRY_HOURS_MAX;
        conversion_report(conf->conversion, &expiry->line, FINDING_NARROWED,
                          "offline sessions last at most 49 days");
    }
    conversion_set_text(conf->conversion, "sessions.expiry_max",
                        conversion_format(conf->conversion, "%ldh", hours));
}

static void translate_persistence(struct mosquitto_conf *conf)
{
    static const char key[] = "?(retained_)persistence";
    const struct directive *found = mosquitto_conf_is_on(conf, MOSQUITTO_GLOBAL, key, false)
                                        ? mosquitto_conf_find(conf, MOSQUITTO_GLOBAL, key)
                                        : conf->persistence;
    if (found == NULL || cJSON_HasObjectItem(conf->conversion->settings, "topics.file"))
        return;
    conversion_set_text(conf->conversion, "topics.file", "/var/lib/weft/topics");
    conversion_report(
        conf->conversion, &found->line, FINDING_NOTE,
        "topics.file is in /var/lib/weft, the only directory that the service writes");
}

/* Reports a switch with this value, which is not its default and changes what clients receive. */
static void report_switch(struct mosquitto_conf *conf, const char *key, bool value,
                          enum finding finding, const char *why)
{
    const struct directive *found = mosquitto_conf_find(conf, MOSQUITTO_GLOBAL, key);
    if (found != NULL && mosquitto_conf_is_on(conf, MOSQUITTO_GLOBAL, key, false) == value)
        conversion_report(conf->conversion, &found->line, finding, why);
}

void mosquitto_conf_finish(struct mosquitto_conf *conf)
{
    struct conversion *conversion = conf->conversion;
    const struct directive *expiry =
        mosquitto_conf_find(conf, MOSQUITTO_GLOBAL, "persistent_client_expiration");
    for (size_t i = 0; i < sizeof limits / sizeof limits[0]; i++)
        translate_limit(conf, &limits[i]);
    if (!cJSON_HasObjectItem(conversion->settings,
                             "messages.max_bytes")) /* mosquitto has no limit */
        conversion_set_text(conversion, "messages.max_bytes", "16MiB");
    report_switch(conf, "queue_qos0_messages", true, FINDING_OMITTED,
                  "QoS 0 is never queued for offline clients");
    report_switch(conf, "upgrade_outgoing_qos", true, FINDING_OMITTED,
                  "a message is never delivered above its publisher's QoS");
    report_switch(conf, "retain_available", false, FINDING_NOTE,
                  "clients lack the permission modify, so retained messages are refused");
    report_switch(conf, "disable_client_cert_date_checks", true, FINDING_NARROWED,
                  "expired client certificates are refused");
    if (expiry != NULL)
        translate_expiry(conf, expiry);
    translate_persistence(conf);
    for (const struct directive *at = conf->first; at != NULL; at = at->next) {
        const struct reason *reason = find_reason(at);
        if (at->is_obstacle && mosquitto_conf_is(at, "?(auth_|global_)plugin?(_use)"))
            conversion_report(conversion, &at->line, FINDING_OMITTED,
                              OBSTACLE "; for users in a database, see docs/guides/accounts.md");
        else if (at->is_obstacle || reason == NULL)
            conversion_report(conversion, &at->line, FINDING_OMITTED, OBSTACLE);
        else if (!at->is_translated)
            conversion_report(conversion, &at->line, reason->finding, reason->why);
    }
}
