#include "client/hooks/settings.h"

#include <curl/curl.h>
#include <sodium.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/json_scan.h"
#include "common/units.h"
#include "proto/request.h"

/* Parser state. */
struct parser {
    struct settings *settings;
    const char *path;
    struct text_file file;
    struct json_scan scan;
    char *errmsg;
};

static const struct {
    const char *name;
    size_t offset; /* of a const char * in the settings */
} texts[] = {
    {"servers", offsetof(struct settings, servers)},
    {"mesh", offsetof(struct settings, mesh)},
    {"principal", offsetof(struct settings, principal)},
    {"password_file", offsetof(struct settings, password_file)},
    {"key_file", offsetof(struct settings, key_file)},
    {"server_keys", offsetof(struct settings, server_keys)},
    {"authorities", offsetof(struct settings, ca_file)},
    {"sign_file", offsetof(struct settings, sign_file)},
};

static const char *const kinds[] = {[HOOK_REQUEST] = "request ",
                                    [HOOK_LOGIN] = "login ",
                                    [HOOK_MISSING] = "missing ",
                                    [HOOK_ROOM] = "room "};

const char *settings_kind(enum hook_kind kind)
{
    return kinds[kind];
}

/* Formats "FILE:LINE:COLUMN: message" with the position of the name. Returns false. */
static bool fail(struct parser *parser, const char *name, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

static bool fail(struct parser *parser, const char *name, const char *format, ...)
{
    struct json_position position = {1, 1};
    char message[TEXT_FILE_ERRMSG_BYTES / 2];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(message, sizeof message, format, arguments);
    va_end(arguments);
    for (size_t i = 0; i < parser->scan.count; i++) {
        const struct json_member *member = &parser->scan.members[i];
        if (member->bytes == strlen(name) &&
            memcmp(parser->file.text + member->offset, name, member->bytes) == 0)
            position = member->position;
    }
    (void)snprintf(parser->errmsg, TEXT_FILE_ERRMSG_BYTES, "%.300s:%u:%u: %s", parser->path,
                   position.line, position.column, message);
    return false;
}

static bool read_network(struct parser *parser, const cJSON *item)
{
    struct settings *settings = parser->settings;
    const char *text = cJSON_GetStringValue(item);
    if (settings->networks_count == SETTINGS_NETWORKS_MAX)
        return fail(parser, "networks", "at most %d networks", SETTINGS_NETWORKS_MAX);
    if (text == NULL || !egress_filter_parse(text, &settings->networks[settings->networks_count]))
        return fail(parser, "networks",
                    "invalid or unusable network '%s'; expected one such as \"172.18.0.0/16\"",
                    text == NULL ? "that" : text);
    settings->networks_count++;
    return true;
}

/* Validates a URL: http or https, a host, and no credentials, which would appear in logs. */
static const char *validate_url(const char *url)
{
    const char *url_error = NULL;
    char *scheme = NULL, *user = NULL;
    CURLU *parts = curl_url();
    if (parts == NULL || curl_url_set(parts, CURLUPART_URL, url, 0) != CURLUE_OK ||
        curl_url_get(parts, CURLUPART_SCHEME, &scheme, 0) != CURLUE_OK ||
        (strcmp(scheme, "http") != 0 && strcmp(scheme, "https") != 0))
        url_error = "is not a URL such as https://shop.example.org/weft/cart";
    else if (curl_url_get(parts, CURLUPART_USER, &user, 0) == CURLUE_OK)
        url_error = "must not contain a user: the signature identifies the sender";
    curl_free(scheme);
    curl_free(user);
    curl_url_cleanup(parts);
    return url_error;
}

/* Reads "share" or "version". */
static bool read_rollout(struct parser *parser, const char *key, const cJSON *item,
                         struct hook_setting *hook)
{
    const char *text = cJSON_GetStringValue(item);
    if (hook->kind != HOOK_REQUEST)
        return fail(parser, key, "only request hooks have '%s'", item->string);
    if (strcmp(item->string, "share") == 0) {
        hook->has_share = text != NULL && units_parse_percent(text, &hook->share);
        return hook->has_share ||
               fail(parser, key, "'share' must be %s, in quotes", UNITS_PERCENT_RULE);
    }
    hook->version = text;
    return (text != NULL && strlen(text) <= REGISTRATION_VERSION_BYTES_MAX) ||
           fail(parser, key, "'version' must be a string of at most %d bytes",
                REGISTRATION_VERSION_BYTES_MAX);
}

/* Reads a member of the object that a hook can have in place of its URL. */
static bool read_hook_option(struct parser *parser, const char *key, const cJSON *item,
                             struct hook_setting *hook)
{
    if (strcmp(item->string, "url") == 0) {
        hook->url = cJSON_GetStringValue(item);
    } else if (strcmp(item->string, "concurrency") == 0) {
        double number = cJSON_IsNumber(item) ? item->valuedouble : 0;
        if (hook->kind != HOOK_REQUEST && hook->kind != HOOK_LOGIN)
            return fail(parser, key, "only request and login hooks have 'concurrency'");
        if (number < 1 || number > (double)SETTINGS_CONCURRENCY_MAX || number > (uint16_t)number)
            return fail(parser, key, "'concurrency' must be an integer from 1 to %d",
                        SETTINGS_CONCURRENCY_MAX);
        hook->concurrency = (uint16_t)number;
    } else if (strcmp(item->string, "sticky") == 0) {
        if (hook->kind != HOOK_REQUEST)
            return fail(parser, key, "only request hooks have 'sticky'");
        if (!cJSON_IsBool(item))
            return fail(parser, key, "'sticky' must be true or false");
        hook->is_sticky = cJSON_IsTrue(item);
    } else if (strcmp(item->string, "share") == 0 || strcmp(item->string, "version") == 0) {
        return read_rollout(parser, key, item, hook);
    } else {
        return fail(
            parser, key,
            "unknown key '%s' in a hook; valid keys: url, concurrency, sticky, share, version",
            item->string);
    }
    return true;
}

/* Reads a hook's key, such as "request cart". */
static bool read_hook_key(const char *key, struct hook_setting *hook)
{
    for (size_t kind = 0; kind < sizeof kinds / sizeof kinds[0]; kind++) {
        size_t bytes = strlen(kinds[kind]);
        if (strncmp(key, kinds[kind], bytes) != 0 || key[bytes] == '\0' || key[bytes] == ' ')
            continue;
        hook->kind = (enum hook_kind)kind;
        hook->name = key + bytes;
        return true;
    }
    return false;
}

static bool read_hook(struct parser *parser, const cJSON *item)
{
    struct settings *settings = parser->settings;
    struct hook_setting hook = {.url = cJSON_GetStringValue(item)};
    const char *key = item->string;
    if (settings->hooks_count == SETTINGS_HOOKS_MAX)
        return fail(parser, key, "at most %d hooks", SETTINGS_HOOKS_MAX);
    if (!read_hook_key(key, &hook))
        return fail(parser, key,
                    "unknown hook '%s': valid ones are \"request PATH\", \"login NAME\", \"missing "
                    "PATH\" and \"room PATH\"",
                    key);
    for (const cJSON *option = cJSON_IsObject(item) ? item->child : NULL; option != NULL;
         option = option->next) {
        if (!read_hook_option(parser, key, option, &hook))
            return false;
    }
    if (hook.url == NULL)
        return fail(parser, key, "a hook needs a URL in quotes, or { \"url\": \"URL\", .. }");
    const char *url_error = validate_url(hook.url);
    if (url_error != NULL)
        return fail(parser, key, "'%s' %s", hook.url, url_error);
    settings->hooks[settings->hooks_count++] = hook;
    return true;
}

static bool read_each(struct parser *parser, const cJSON *list, bool is_valid, const char *form,
                      bool read(struct parser *parser, const cJSON *item))
{
    const cJSON *item = NULL;
    if (!is_valid)
        return fail(parser, list->string, "'%s' must be %s", list->string, form);
    cJSON_ArrayForEach(item, list)
    {
        if (!read(parser, item))
            return false;
    }
    return true;
}

static bool read_key(struct parser *parser, const cJSON *item)
{
    if (strcmp(item->string, "networks") == 0)
        return read_each(parser, item, cJSON_IsArray(item), "a list: [\"172.18.0.0/16\"]",
                         read_network);
    if (strcmp(item->string, "hooks") == 0)
        return read_each(parser, item, cJSON_IsObject(item), "{ \"request cart\": \"URL\", .. }",
                         read_hook);
    if (strcmp(item->string, "expose_errors") == 0) {
        parser->settings->exposes_errors = cJSON_IsTrue(item);
        return cJSON_IsBool(item) ||
               fail(parser, item->string, "'expose_errors' must be true or false");
    }
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
        if (strcmp(item->string, texts[i].name) != 0)
            continue;
        const char *text = cJSON_GetStringValue(item);
        if (text == NULL || *text == '\0')
            return fail(parser, item->string, "'%s' must be a string", item->string);
        memcpy((char *)parser->settings + texts[i].offset, &text, sizeof text);
        return true;
    }
    return fail(parser, item->string,
                "unknown key '%s'; valid keys: servers, mesh, principal, password_file, key_file, "
                "server_keys, authorities, sign_file, networks, expose_errors, hooks",
                item->string);
}

static bool read_all(struct parser *parser)
{
    struct settings *settings = parser->settings;
    const cJSON *item = NULL;
    if (!json_scan(parser->file.text, parser->file.bytes, &parser->scan)) {
        (void)snprintf(parser->errmsg, TEXT_FILE_ERRMSG_BYTES, "%.300s:%u:%u: %s", parser->path,
                       parser->scan.position.line, parser->scan.position.column,
                       parser->scan.error);
        return false;
    }
    settings->root = cJSON_Parse(parser->file.text);
    if (!cJSON_IsObject(settings->root))
        return fail(parser, "", "expected { \"hooks\": { .. }, .. }");
    cJSON_ArrayForEach(item, settings->root)
    {
        if (!read_key(parser, item))
            return false;
    }
    if (settings->hooks_count == 0)
        return fail(parser, "hooks",
                    "no hook is configured: \"hooks\": { \"request cart\": \"https://..\" }");
    if (settings->sign_file == NULL)
        return fail(parser, "",
                    "\"sign_file\" is missing: the receiver uses its secret to verify the sender; "
                    "`weft-hooks --new-secret >FILE` generates one");
    return signature_load(settings->sign_file, &settings->secrets, parser->errmsg);
}

bool settings_load(const char *path, struct settings *settings, char errmsg[TEXT_FILE_ERRMSG_BYTES])
{
    struct parser *parser = calloc(1, sizeof *parser);
    memset(settings, 0, sizeof *settings);
    if (parser == NULL) {
        (void)snprintf(errmsg, TEXT_FILE_ERRMSG_BYTES, "out of memory");
        return false;
    }
    parser->settings = settings;
    parser->path = path;
    parser->errmsg = errmsg;
    bool is_read = text_file_load(path, JSON_BYTES_MAX, &parser->file, errmsg);
    if (is_read) {
        is_read = read_all(parser);
        text_file_clear(&parser->file);
    }
    free(parser);
    if (!is_read)
        settings_clear(settings);
    return is_read;
}

void settings_clear(struct settings *settings)
{
    cJSON_Delete(settings->root);
    sodium_memzero(settings, sizeof *settings);
}
