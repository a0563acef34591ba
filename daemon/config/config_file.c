#include "daemon/config/config_file.h"

#include <cjson/cJSON.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/json_scan.h"
#include "common/text_file.h"

/* json_scan validates the text and records the position of each name; cJSON provides the values.
 * Both see the names in the same order, so the n-th name of the walk has the n-th position. */

struct config_walk {
    struct config *config;
    const char *path;
    const struct json_scan *scan;
    size_t next; /* name */
    struct config_error *error;
};

static bool config_file_fail(const struct config_walk *walk, struct json_position position,
                             const char *text)
{
    return config_fail(walk->error, "%.200s:%u:%u: %.750s", walk->path, position.line,
                       position.column, text);
}

/* Joins an array of strings with commas. Returns false for other values, or if it is too long. */
static bool config_file_join(const cJSON *array, char text[CONFIG_VALUE_BYTES])
{
    size_t used = 0;
    text[0] = '\0';
    const cJSON *item = NULL;
    cJSON_ArrayForEach(item, array)
    {
        if (!cJSON_IsString(item))
            return false;
        size_t space = CONFIG_VALUE_BYTES - used;
        int wanted = snprintf(text + used, space, "%s%s", used > 0 ? "," : "", item->valuestring);
        if (wanted < 0 || (size_t)wanted >= space)
            return false;
        used += (size_t)wanted;
    }
    return true;
}

/* Returns whether the key's value is an object whose names are roles. */
static bool config_file_is_by_role(enum config_type type)
{
    return type == CONFIG_LISTS || type == CONFIG_RATES;
}

/* Formats a JSON value for config_set. Returns false if it does not match the key's type. cJSON
 * rounds numbers from 2^53 on, so those must be strings. */
static bool format_value(const cJSON *value, enum config_type type, char text[CONFIG_VALUE_BYTES])
{
    bool takes_number = type == CONFIG_NUMBER || type == CONFIG_NUMBER64 || type == CONFIG_REAL ||
                        type == CONFIG_SIZE || type == CONFIG_SIZE64 ||
                        (type == CONFIG_DURATION && value->valuedouble == 0); /* it needs no unit */
    if (cJSON_IsString(value) && !config_file_is_by_role(type)) {
        int wanted = snprintf(text, CONFIG_VALUE_BYTES, "%s", value->valuestring);
        return wanted < CONFIG_VALUE_BYTES;
    }
    bool is_exact = type != CONFIG_NUMBER64 || value->valuedouble < 0x1p53;
    if (cJSON_IsNumber(value) && takes_number && is_exact) {
        snprintf(text, CONFIG_VALUE_BYTES, "%.17g", value->valuedouble);
        if (type == CONFIG_REAL || value->valuedouble < 1e15)
            snprintf(text, CONFIG_VALUE_BYTES, "%.15g", value->valuedouble);
        return true;
    }
    if (cJSON_IsBool(value) && type == CONFIG_SWITCH) {
        snprintf(text, CONFIG_VALUE_BYTES, "%s", cJSON_IsTrue(value) ? "true" : "false");
        return true;
    }
    if (config_file_is_by_role(type))
        return (cJSON_IsObject(value) || (cJSON_IsArray(value) && type == CONFIG_RATES)) &&
               cJSON_PrintPreallocated((cJSON *)(uintptr_t)value, text, CONFIG_VALUE_BYTES, false);
    return cJSON_IsArray(value) && type == CONFIG_LIST_OF && config_file_join(value, text);
}

static const char *describe_type(enum config_type type)
{
    switch (type) {
    case CONFIG_NUMBER:
    case CONFIG_REAL:
        return "a number, without quotes";
    case CONFIG_NUMBER64:
        return "a number, in quotes when it has more than 15 digits";
    case CONFIG_SIZE:
    case CONFIG_SIZE64:
        return "a number of bytes, or a string such as \"4MiB\"";
    case CONFIG_SWITCH:
        return "true or false, without quotes";
    case CONFIG_LIST_OF:
        return "a list of strings, or one comma-separated string";
    case CONFIG_DURATION:
        return "a string such as \"250ms\" or \"10s\"";
    case CONFIG_LISTS:
        return "an object of lists of strings, of at most 256 KiB";
    case CONFIG_RATES:
        return "an object of limits by role, such as {\"guest\": {\"calls_per_second\": 10}}";
    case CONFIG_TEXT:
    case CONFIG_PATH:
    case CONFIG_LEVEL:
        return "a string, in quotes";
    }
    return "a string";
}

/* Resolves a path relative to the configuration file unless it exists in the working directory, so
 * that a check gives the same result in every directory. */
static void resolve_path(const struct config_walk *walk, char path[CONFIG_VALUE_BYTES])
{
    char beside[CONFIG_TEXT_BYTES];
    const char *slash = strrchr(walk->path, '/');
    if (slash == NULL || path[0] == '/' || path[0] == '\0' || access(path, F_OK) == 0)
        return;
    int wanted =
        snprintf(beside, sizeof(beside), "%.*s/%s", (int)(slash - walk->path), walk->path, path);
    if (wanted < (int)sizeof(beside) && access(beside, F_OK) == 0)
        memcpy(path, beside, (size_t)wanted + 1);
}

static bool config_file_set(struct config_walk *walk, const char *name, const cJSON *value,
                            struct json_position position)
{
    struct config_error inner = {.text = ""};
    char text[CONFIG_VALUE_BYTES];
    enum config_key key = config_find(name);
    if (key == CONFIG_KEYS) {
        config_unknown(name, &inner);
        return config_file_fail(walk, position, inner.text);
    }
    if (walk->config->origins[key] == CONFIG_FILE) { /* once in a section, once with a dot */
        config_fail(&inner, "%s is set twice", name);
        return config_file_fail(walk, position, inner.text);
    }
    if (!format_value(value, config_key_type(key), text)) {
        config_fail(&inner, "%s must be %s", name, describe_type(config_key_type(key)));
        return config_file_fail(walk, position, inner.text);
    }
    if (config_key_type(key) == CONFIG_PATH)
        resolve_path(walk, text);
    walk->config->positions[key] = position;
    if (!config_set(walk->config, key, text, CONFIG_FILE, &inner))
        return config_file_fail(walk, position, inner.text);
    enum config_type type = config_key_type(key);
    if (cJSON_IsString(value) && !config_is_word(key, text) &&
        (type == CONFIG_NUMBER || type == CONFIG_REAL || type == CONFIG_SWITCH))
        config_warn(walk->config, "%.200s:%u:%u: %s should be %s", walk->path, position.line,
                    position.column, name, describe_type(type));
    return true;
}

/* Sets one name of a section; the section "" is the top of the file. */
static bool set_member(struct config_walk *walk, const char *section, const cJSON *member)
{
    char name[160];
    struct json_position position = walk->scan->members[walk->next++].position;
    snprintf(name, sizeof(name), "%.70s%s%.80s", section, section[0] != '\0' ? "." : "",
             member->string);
    return config_file_set(walk, name, member, position);
}

/* Checks the text of one role alone. */
static bool validate_by_role_text(enum config_key key, const char *text,
                                  char errmsg[CONFIG_ERRMSG_BYTES])
{
    size_t bytes = sizeof(struct config_permissions) > sizeof(struct role_limits)
                       ? sizeof(struct config_permissions)
                       : sizeof(struct role_limits);
    void *alone = calloc(1, bytes);
    bool is_valid =
        alone != NULL && text != NULL &&
        (key == CONFIG_PERMISSIONS ? config_permissions_read(alone, text, errmsg)
                                   : role_limits_read(alone, key == CONFIG_QUOTAS, text, errmsg));
    free(alone);
    return is_valid;
}

/* Validates one role by itself, so that the error has that role's position. */
static bool validate_role(const struct config_walk *walk, enum config_key key, const cJSON *role,
                          struct json_position position)
{
    cJSON *object = cJSON_CreateObject();
    cJSON_AddItemReferenceToObject(object, role->string, (cJSON *)(uintptr_t)role);
    char *text = cJSON_PrintUnformatted(object);
    char errmsg[CONFIG_ERRMSG_BYTES] = "no memory";
    bool is_valid = validate_by_role_text(key, text, errmsg);
    cJSON_free(text);
    cJSON_Delete(object);
    struct config_error inner = {.text = ""};
    return is_valid || config_fail(&inner, "%s: %s", config_key_name(key), errmsg) ||
           config_file_fail(walk, position, inner.text);
}

/* Sets a key whose value is an object or a list of roles. The names in it are roles, and perhaps
 * their limits, not keys. Names deeper down would put the walk out of step, but such a value is
 * refused. */
static bool set_roles(struct config_walk *walk, enum config_key key, const cJSON *member)
{
    size_t at = walk->next + 1;
    const cJSON *role = NULL;
    cJSON_ArrayForEach(role, member)
    {
        if (role->string != NULL &&
            !validate_role(walk, key, role, walk->scan->members[at++].position))
            return false;
        at += cJSON_IsObject(role) ? (size_t)cJSON_GetArraySize(role) : 0;
    }
    if (!set_member(walk, "", member))
        return false;
    walk->next = at;
    return true;
}

static bool set_section(struct config_walk *walk, const cJSON *section)
{
    const cJSON *member = NULL;
    walk->next++;
    cJSON_ArrayForEach(member, section)
    {
        if (!set_member(walk, section->string, member))
            return false;
    }
    return true;
}

static bool config_file_walk(struct config_walk *walk, const cJSON *root)
{
    struct json_position begin = {.line = 1, .column = 1};
    if (!cJSON_IsObject(root))
        return config_file_fail(walk, begin, "expected an object: { \"key\": value, .. }");
    const cJSON *member = NULL;
    cJSON_ArrayForEach(member, root)
    {
        bool is_object = cJSON_IsObject(member);
        enum config_key key = config_find(member->string);
        bool is_by_role = key != CONFIG_KEYS && config_file_is_by_role(config_key_type(key));
        bool is_valid = is_by_role  ? set_roles(walk, key, member)
                        : is_object ? set_section(walk, member)
                                    : set_member(walk, "", member);
        if (!is_valid)
            return false;
    }
    return true;
}

bool config_file_parse(struct config *config, const char *path, char *text, size_t bytes,
                       struct config_error *error)
{
    struct json_scan *scan = calloc(1, sizeof(*scan));
    struct config_walk walk = {.config = config, .path = path, .scan = scan, .error = error};
    cJSON *root = NULL;
    const char *end = NULL;
    bool is_valid = false;
    config->file = path;
    if (scan == NULL)
        config_fail(error, "no memory to read %.200s", path);
    else if (!json_scan(text, bytes, scan))
        config_file_fail(&walk, scan->position, scan->error);
    else if ((root = cJSON_ParseWithLengthOpts(text, bytes + 1, &end, 1)) == NULL)
        config_fail(error, "%.200s: not valid JSON", path);
    else
        is_valid = config_file_walk(&walk, root);
    if (is_valid && scan->commas > 0)
        config_warn(config, "%.200s:%u:%u: ignored the comma before this bracket", path,
                    scan->position.line, scan->position.column);
    cJSON_Delete(root);
    free(scan);
    return is_valid;
}

bool config_file_read(struct config *config, const char *path, struct config_error *error)
{
    struct text_file file;
    char errmsg[TEXT_FILE_ERRMSG_BYTES];
    bool is_input = strcmp(path, "-") == 0;
    path = is_input ? "standard input" : path;
    if (!(is_input ? text_file_read(STDIN_FILENO, path, JSON_BYTES_MAX, &file, errmsg)
                   : text_file_load(path, JSON_BYTES_MAX, &file, errmsg)))
        return config_fail(error, "%s", errmsg);
    bool is_valid = config_file_parse(config, path, file.text, file.bytes, error);
    if (is_valid && file.was_utf16)
        config_warn(config, "%.200s is saved as UTF-16; other tools expect UTF-8", path);
    text_file_clear(&file);
    return is_valid;
}
