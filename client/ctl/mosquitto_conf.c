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

/* Why a directive is not translated. The first row whose pattern matches its key applies. */
static const struct {
    const char *keys;
    enum finding finding;
    const char *why;
} reasons[] = {
    {"connection", FINDING_OMITTED, "weft opens no bridges; keep a mosquitto as a relay"},
    {"@(bridge_*|remote_*|local_*|address*|topic|clientid|username|password|cleansession|"
     "notification*|try_private|start_type|restart_timeout|keepalive_interval|round_robin)",
     FINDING_IGNORED, "belongs to a bridge"},
    {"@(auth_opt_*|plugin_opt_*)", FINDING_IGNORED, "belongs to a plugin"},
    {"@(*log_*|connection_messages)", FINDING_IGNORED, "weftd logs to stderr; see log.level"},
    {"@(pid_file|user)", FINDING_IGNORED, "left to the service manager"},
    {"@(persistence_*|autosave_*)", FINDING_IGNORED, "see topics.file; the database is not read"},
    {"@(tls_version|ciphers*|dhparamfile)", FINDING_IGNORED,
     "weft accepts TLS 1.2 and 1.3, with ECDHE and AES-GCM or ChaCha20"},
    {"*max_connections", FINDING_IGNORED, "see sessions.max, which also counts offline sessions"},
    {"max_queued_bytes", FINDING_IGNORED, "see sessions.inbox_bytes"},
    {"include_dir", FINDING_IGNORED, "mosquitto reads it only in the main file"},
    {"@(cafile|capath|certfile|keyfile|crlfile|require_certificate|use_*|protocol|acl_file|"
     "password_file|allow_anonymous)",
     FINDING_IGNORED, "has no effect on the translated listeners"},
    {"*", FINDING_IGNORED, "has no counterpart"},
};

/* ---- reading ---- */

void mosquitto_conf_parse(struct mosquitto_conf *conf, const char *file, char *text)
{
    struct source_line line = {.file = file};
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

const struct directive *mosquitto_conf_find(struct mosquitto_conf *conf, unsigned listener,
                                            const char *key)
{
    const struct directive *found = NULL;
    for (struct directive *at = conf->first; at != NULL; at = at->next) {
        if ((listener != MOSQUITTO_GLOBAL && at->listener != listener) || strcmp(at->key, key) != 0)
            continue;
        at->is_translated = true;
        found = at;
    }
    return found;
}

bool mosquitto_conf_is_on(struct mosquitto_conf *conf, unsigned listener, const char *key,
                          bool fallback)
{
    const struct directive *found = mosquitto_conf_find(conf, listener, key);
    if (found == NULL)
        return fallback;
    char *rest = conversion_format(conf->conversion, "%s", found->value);
    const char *word = conversion_next_word(&rest);
    bool is_on = strcmp(word, "true") == 0 || strcmp(word, "1") == 0;
    if (!is_on && strcmp(word, "false") != 0 && strcmp(word, "0") != 0)
        conversion_fail(conf->conversion, &found->line, "expected true or false");
    return is_on;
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
    if (expiry != NULL)
        translate_expiry(conf, expiry);
    if (mosquitto_conf_is_on(conf, MOSQUITTO_GLOBAL, "persistence", false) &&
        !cJSON_HasObjectItem(conversion->settings, "topics.file"))
        conversion_set_text(conversion, "topics.file", "topics");
    for (const struct directive *at = conf->first; at != NULL; at = at->next) {
        size_t row = 0;
        if (at->is_translated)
            continue;
        while (row + 1 < sizeof reasons / sizeof reasons[0] &&
               fnmatch(reasons[row].keys, at->key, FNM_EXTMATCH) != 0)
            row++;
        conversion_report(conversion, &at->line, reasons[row].finding, reasons[row].why);
    }
}
