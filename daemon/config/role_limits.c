#include "daemon/config/role_limits.h"

#include <cjson/cJSON.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/json_scan.h"
#include "common/units.h"

static bool role_limits_fail(char errmsg[MESH_CONFIG_ERRMSG_BYTES], const char *text)
{
    snprintf(errmsg, MESH_CONFIG_ERRMSG_BYTES, "%s", text);
    return false;
}

/* Reads a number or a size. Either may be quoted, as in any other setting. */
static bool parse_wide(const cJSON *value, uint64_t most, bool is_size, uint64_t *number)
{
    *number = UINT64_MAX;
    if (cJSON_IsNumber(value) && value->valuedouble >= 0 && value->valuedouble <= (double)most)
        *number = (uint64_t)value->valuedouble;
    if (cJSON_IsString(value))
        (void)(is_size ? units_parse_size : units_parse_number)(value->valuestring, number);
    return *number <= most && (!cJSON_IsNumber(value) || (double)*number == value->valuedouble);
}

static bool parse_number(const cJSON *value, uint32_t most, bool is_size, uint32_t *number)
{
    uint64_t wide;
    if (!parse_wide(value, most, is_size, &wide))
        return false;
    *number = (uint32_t)wide;
    return true;
}

static bool parse_tenant(struct role_limit *limit, const char *per)
{
    static const char lead[] = "claim.";
    if (per == NULL || strncmp(per, lead, sizeof lead - 1) != 0)
        return per != NULL && strcmp(per, "principal") == 0;
    const char *name = per + sizeof lead - 1;
    if (!selector_is_variable_name(span_text(name)))
        return false;
    memcpy(limit->claim, name, strlen(name) + 1);
    return true;
}

static bool parse_quota(struct role_limit *limit, const cJSON *entry,
                        char errmsg[MESH_CONFIG_ERRMSG_BYTES])
{
    struct mesh_quota_limits *quota = &limit->quota;
    const char *name = entry->string, *problem = "must be a number from 0 (no limit) to 10000000";
    bool is_valid = false;
    if (strcmp(name, "sessions") == 0) {
        is_valid = parse_number(entry, ROLE_LIMITS_CALLS_MAX, false, &quota->sessions);
    } else if (strcmp(name, "subscriptions") == 0) {
        is_valid = parse_number(entry, ROLE_LIMITS_CALLS_MAX, false, &quota->subscriptions);
    } else if (strcmp(name, "calls_per_second") == 0) {
        is_valid = parse_number(entry, ROLE_LIMITS_CALLS_MAX, false, &quota->calls);
    } else if (strcmp(name, "inbox_bytes") == 0) {
        is_valid = parse_wide(entry, UINT64_C(1) << 40, true, &quota->inbox_bytes);
        problem = "must be 0 (no limit) to 1024GiB, such as \"64MiB\"";
    } else if (strcmp(name, "per") == 0) {
        is_valid = parse_tenant(limit, cJSON_GetStringValue(entry));
        problem = "must be \"principal\", or a claim such as \"claim.team\"";
    } else {
        problem = "is unknown; valid names are per, sessions, subscriptions, inbox_bytes and "
                  "calls_per_second";
    }
    if (!is_valid)
        snprintf(errmsg, MESH_CONFIG_ERRMSG_BYTES, "role %s: %.80s %s", limit->role, name, problem);
    return is_valid;
}

/* Parses a limit of inboxes. Each has the range of the setting that it overrides. */
static bool parse_inbox_limit(struct role_limit *limit, const cJSON *entry,
                              char errmsg[MESH_CONFIG_ERRMSG_BYTES])
{
    struct mesh_inbox_limits *inbox = &limit->inbox;
    const char *name = entry->string, *range;
    bool is_valid;
    if (strcmp(name, "inbox_messages") == 0) {
        is_valid = parse_number(entry, SETTING_INBOX_MESSAGES_MAX, false, &inbox->messages) &&
                   inbox->messages >= 4;
        range = "a number from 4 to 10000000";
    } else if (strcmp(name, "inbox_bytes") == 0) {
        is_valid = parse_number(entry, ROLE_LIMITS_BYTES_MAX, true, &inbox->bytes) &&
                   inbox->bytes >= 2 * 1024 * 1024;
        range = "2MiB to 1GiB, such as \"64MiB\"";
    } else if (strcmp(name, "dormant_after") == 0) {
        uint64_t ms = 0;
        is_valid = cJSON_IsString(entry) && units_parse_duration_ms(entry->valuestring, &ms) &&
                   ms >= 1000 && ms <= UINT64_C(49) * 24 * 3600 * 1000;
        inbox->dormant_ms = (uint32_t)ms;
        range = "1s to 49d, such as \"10m\"";
    } else {
        snprintf(errmsg, MESH_CONFIG_ERRMSG_BYTES,
                 "role %s: unknown limit %.48s; valid ones are calls_per_second, bytes_per_second, "
                 "inbox_messages, inbox_bytes and dormant_after",
                 limit->role, name);
        return false;
    }
    limit->has_inbox = true;
    if (!is_valid)
        snprintf(errmsg, MESH_CONFIG_ERRMSG_BYTES, "role %s: %.48s must be %s", limit->role, name,
                 range);
    return is_valid;
}

static bool parse_limit(struct role_limit *limit, const cJSON *entry,
                        char errmsg[MESH_CONFIG_ERRMSG_BYTES])
{
    if (strcmp(entry->string, "calls_per_second") == 0) {
        limit->has_calls = true;
        if (parse_number(entry, ROLE_LIMITS_CALLS_MAX, false, &limit->rate.calls))
            return true;
        snprintf(errmsg, MESH_CONFIG_ERRMSG_BYTES,
                 "role %s: calls_per_second must be a number from 0 (no limit) to %d", limit->role,
                 ROLE_LIMITS_CALLS_MAX);
        return false;
    }
    if (strcmp(entry->string, "bytes_per_second") == 0) {
        limit->has_bytes = true;
        if (parse_number(entry, ROLE_LIMITS_BYTES_MAX, true, &limit->rate.bytes))
            return true;
        snprintf(errmsg, MESH_CONFIG_ERRMSG_BYTES,
                 "role %s: bytes_per_second must be 0 (no limit) to 1GiB, such as \"64KiB\"",
                 limit->role);
        return false;
    }
    return parse_inbox_limit(limit, entry, errmsg);
}

/* Parses a member of the object, or an entry of the list, which has no key. */
static bool parse_role(struct role_limits *limits, const cJSON *role,
                       char errmsg[MESH_CONFIG_ERRMSG_BYTES])
{
    const cJSON *entry = NULL;
    const cJSON *label =
        role->string == NULL ? cJSON_GetObjectItemCaseSensitive(role, "role") : NULL;
    const char *name = role->string == NULL ? cJSON_GetStringValue(label) : role->string;
    if (name == NULL) {
        snprintf(errmsg, MESH_CONFIG_ERRMSG_BYTES,
                 "entry %u needs a role, as in {\"role\": \"member\", \"sessions\": 100}",
                 limits->count + 1);
        return false;
    }
    bool is_of_all = strcmp(name, "*") == 0;
    if (is_of_all && !limits->are_quotas)
        return role_limits_fail(errmsg,
                                "role *: use sessions.calls_per_second and the other settings "
                                "in sessions to limit all sessions");
    if (!is_of_all && !client_role_is_valid(span_text(name)))
        return role_limits_fail(
            errmsg,
            "a role is 1 to 64 bytes without spaces, quotes, backslashes, brackets and commas");
    if (limits->count == ROLE_LIMITS_MAX)
        return role_limits_fail(errmsg, "more than 64 roles");
    for (uint32_t i = 0; i < limits->count; i++) {
        if (strcmp(limits->given[i].role, name) == 0) {
            snprintf(errmsg, MESH_CONFIG_ERRMSG_BYTES, "role %s: it is listed twice", name);
            return false;
        }
    }
    struct role_limit *limit = &limits->given[limits->count++];
    memcpy(limit->role, name, strlen(name) + 1);
    if (!cJSON_IsObject(role)) {
        snprintf(errmsg, MESH_CONFIG_ERRMSG_BYTES,
                 "role %s: expected an object, such as {\"calls_per_second\": 100}", limit->role);
        return false;
    }
    cJSON_ArrayForEach(entry, role)
    {
        if (entry != label &&
            !(limits->are_quotas ? parse_quota : parse_limit)(limit, entry, errmsg))
            return false;
    }
    return true;
}

static bool parse_roles(struct role_limits *limits, const cJSON *root,
                        char errmsg[MESH_CONFIG_ERRMSG_BYTES])
{
    const cJSON *role = NULL;
    if (!cJSON_IsObject(root) && !(limits->are_quotas && cJSON_IsArray(root)))
        return role_limits_fail(
            errmsg, "expected an object, such as {\"guest\": {\"calls_per_second\": 10}}");
    if (!cJSON_PrintPreallocated((cJSON *)(uintptr_t)root, limits->text, sizeof(limits->text),
                                 false))
        return role_limits_fail(errmsg, "more than 16 KiB");
    cJSON_ArrayForEach(role, root)
    {
        if (!parse_role(limits, role, errmsg))
            return false;
    }
    return true;
}

/* Parses into a new struct first, so that an invalid text leaves the current limits intact. */
bool role_limits_read(struct role_limits *limits, bool are_quotas, const char *text,
                      char errmsg[MESH_CONFIG_ERRMSG_BYTES])
{
    cJSON *root = json_scan_parse(text, errmsg, MESH_CONFIG_ERRMSG_BYTES);
    if (root == NULL)
        return false;
    struct role_limits *fresh = calloc(1, sizeof(*fresh));
    if (fresh != NULL)
        fresh->are_quotas = are_quotas;
    bool is_valid =
        fresh == NULL ? role_limits_fail(errmsg, "no memory") : parse_roles(fresh, root, errmsg);
    if (is_valid)
        memcpy(limits, fresh, sizeof(*limits)); /* its rates are not filled in yet */
    cJSON_Delete(root);
    free(fresh);
    return is_valid;
}

static bool parse_prefix(struct span entry, struct mesh_prefix_quota *rule)
{
    char size[32] = "";
    size_t at = entry.bytes; /* the last `=` separates, because a path may contain one */
    while (at > 0 && entry.data[at - 1] != '=')
        at--;
    if (at < 2 || entry.bytes - at >= sizeof size)
        return false;
    memcpy(size, entry.data + at, entry.bytes - at);
    if (!units_parse_size(size, &rule->bytes) ||
        selector_parse(span_of(entry.data, at - 1), &rule->prefix) != ERROR_OK)
        return false;
    uint8_t last = rule->prefix.data[rule->prefix.bytes - 1];
    return last != '*' && last != '#';
}

bool role_limits_parse_prefixes(const char *text,
                                struct mesh_prefix_quota rules[MESH_PREFIX_QUOTAS_MAX],
                                uint32_t *count)
{
    struct span rest = span_text(text);
    for (*count = 0; rest.bytes > 0; ++*count) {
        if (*count == MESH_PREFIX_QUOTAS_MAX ||
            !parse_prefix(span_split(&rest, ','), &rules[*count]))
            return false;
    }
    return true;
}

void role_limits_complete(struct role_limits *limits, struct mesh_rate defaults)
{
    limits->rates_count = 0;
    for (uint32_t i = 0; i < limits->count; i++) {
        const struct role_limit *given = &limits->given[i];
        limits->quotas[i] =
            (struct mesh_quota){.role = given->role, .claim = given->claim, .limits = given->quota};
        limits->inboxes[i] = (struct mesh_role_inbox){.role = given->role, .limits = given->inbox};
        /* The most generous rate of a session's roles applies. A role that is listed only for its
         * inboxes would otherwise lift the rate limit of another role to the default. */
        if (given->has_inbox && !given->has_calls && !given->has_bytes)
            continue;
        limits->rates[limits->rates_count++] = (struct mesh_role_rate){
            .role = given->role,
            .rate = {.calls = given->has_calls ? given->rate.calls : defaults.calls,
                     .bytes = given->has_bytes ? given->rate.bytes : defaults.bytes},
        };
    }
}
