#include "daemon/auth/jwt_claims.h"

#include <math.h>
#include <stdio.h>
#include <strings.h>

#include "proto/selector.h"

static const cJSON *find_member(const cJSON *object, struct span name)
{
    const cJSON *member = NULL;
    if (!cJSON_IsObject(object))
        return NULL;
    cJSON_ArrayForEach(member, object)
    {
        if (span_equal(span_text(member->string), name))
            return member;
    }
    return NULL;
}

static struct span text_after(struct span text, size_t at)
{
    return span_of(text.data + at, text.bytes - at);
}

const cJSON *jwt_claims_find(const cJSON *claims, struct span path)
{
    const cJSON *found = find_member(claims, path);
    for (size_t begin = 0, at = 0; found == NULL && at < path.bytes; at++) {
        if (path.data[at] != '.')
            continue;
        const cJSON *inner = find_member(claims, span_of(path.data + begin, at - begin));
        if (!cJSON_IsObject(inner))
            continue;
        claims = inner;
        begin = at + 1;
        found = find_member(claims, text_after(path, begin));
    }
    return found;
}

const char *jwt_claims_text(const cJSON *claim, char number[JWT_CLAIMS_NUMBER_BYTES])
{
    if (cJSON_IsBool(claim))
        return cJSON_IsTrue(claim) ? "true" : "false";
    if (!cJSON_IsNumber(claim))
        return cJSON_GetStringValue(claim);
    if (!(fabs(claim->valuedouble) < 0x1p53))
        return NULL;
    bool is_integer = floor(claim->valuedouble) == claim->valuedouble;
    snprintf(number, JWT_CLAIMS_NUMBER_BYTES, is_integer ? "%.0f" : "%.15g", claim->valuedouble);
    return number;
}

const char *jwt_claims_show(const cJSON *claim, char shown[JWT_CLAIMS_SHOWN_BYTES])
{
    char *text = claim == NULL ? NULL : cJSON_PrintUnformatted(claim);
    snprintf(shown, JWT_CLAIMS_SHOWN_BYTES, "%s", text == NULL ? "missing" : text);
    cJSON_free(text);
    return shown;
}

/* -- values -- */

static bool add_values(const cJSON *claim, jwt_claims_value_fn *add, void *sink)
{
    const cJSON *element = NULL;
    bool is_usable = true;
    if (!cJSON_IsArray(claim))
        return claim == NULL || cJSON_IsNull(claim) || add(sink, claim, false);
    cJSON_ArrayForEach(element, claim)
    {
        is_usable = add(sink, element, true) && is_usable;
    }
    return is_usable;
}

static bool add_keys(const cJSON *object, jwt_claims_value_fn *add, void *sink)
{
    const cJSON *member = NULL;
    bool is_usable = true;
    cJSON_ArrayForEach(member, object)
    {
        const cJSON key = {.type = cJSON_String, .valuestring = member->string};
        if (cJSON_IsTrue(member) || (cJSON_IsObject(member) && member->child != NULL))
            is_usable = add(sink, &key, true) && is_usable;
        else if (!cJSON_IsFalse(member) && !cJSON_IsNull(member) && !cJSON_IsObject(member))
            is_usable = false;
    }
    return is_usable;
}

/* Returns the offset of the dot before the first component `*`; path.bytes: there is none. */
static size_t find_asterisk(struct span path)
{
    for (size_t at = 0; at + 1 < path.bytes; at++) {
        if (path.data[at] == '.' && path.data[at + 1] == '*' &&
            (at + 2 == path.bytes || path.data[at + 2] == '.'))
            return at;
    }
    return path.bytes;
}

/* Reads a path whose only asterisk, if any, is its last component. */
static bool add_path(const cJSON *claims, struct span path, jwt_claims_value_fn *add, void *sink)
{
    const cJSON *found = jwt_claims_find(claims, path);
    size_t at = find_asterisk(path);
    if (found != NULL || at + 2 != path.bytes)
        return add_values(found, add, sink);
    found = jwt_claims_find(claims, span_of(path.data, at));
    return cJSON_IsObject(found) ? add_keys(found, add, sink) : add_values(found, add, sink);
}

bool jwt_claims_each(const cJSON *claims, struct span path, jwt_claims_value_fn *add, void *sink)
{
    size_t at = find_asterisk(path);
    if (at + 2 >= path.bytes || jwt_claims_find(claims, path) != NULL)
        return add_path(claims, path, add, sink);
    const cJSON *outer = jwt_claims_find(claims, span_of(path.data, at)), *element = NULL;
    if (!cJSON_IsObject(outer) && !cJSON_IsArray(outer))
        return outer == NULL || cJSON_IsNull(outer);
    bool is_usable = true;
    cJSON_ArrayForEach(element, outer)
    {
        is_usable = cJSON_IsObject(element) &&
                    add_path(element, text_after(path, at + 3), add, sink) && is_usable;
    }
    return is_usable;
}

/* -- jwt.require -- */

struct condition {
    struct span allowed; /* a|b; empty: any value */
    bool has_words;      /* a string is a list with spaces */
    bool is_met;
};

static bool is_allowed(struct span allowed, struct span value)
{
    while (allowed.bytes > 0) {
        if (span_equal(span_split(&allowed, '|'), value))
            return true;
    }
    return false;
}

static bool match_value(void *condition_in, const cJSON *value, bool is_element)
{
    struct condition *condition = condition_in;
    char number[JWT_CLAIMS_NUMBER_BYTES];
    struct span text = span_text(jwt_claims_text(value, number));
    (void)is_element;
    if (condition->allowed.bytes == 0)
        condition->is_met |= text.bytes > 0 || cJSON_IsNumber(value) || value->child != NULL;
    else if (!condition->has_words)
        condition->is_met |= is_allowed(condition->allowed, text);
    while (condition->has_words && text.bytes > 0)
        condition->is_met |= is_allowed(condition->allowed, span_split(&text, ' '));
    return true;
}

bool jwt_claims_meet(const cJSON *claims, struct span condition)
{
    struct span path = span_split(&condition, '=');
    struct condition state = {
        .allowed = condition,
        /* OAuth scopes (RFC 8693, 4.2), and Microsoft's name for them */
        .has_words = span_equal(path, span_text("scope")) || span_equal(path, span_text("scp")),
    };
    (void)jwt_claims_each(claims, path, match_value, &state);
    return state.is_met;
}

/* -- refresh tokens -- */

struct marker_search {
    struct span require, name;
    bool is_marked, is_required;
};

static bool skip_word(const char **text, const char *word)
{
    bool has_word = strncasecmp(*text, word, strlen(word)) == 0;
    *text += has_word ? strlen(word) : 0;
    return has_word;
}

/* Accepts Refresh, Offline, refresh_token, refresh+jwt and RFC 8693's URN, but not an application's
 * own type that merely begins alike, such as offline_shop. */
static bool is_refresh_type(const char *text)
{
    const char *colon = strrchr(text, ':');
    text = colon == nullptr ? text : colon + 1;
    if (!skip_word(&text, "refresh") && !skip_word(&text, "offline"))
        return false;
    text += strspn(text, "_-+ ");
    return *text == '\0' || skip_word(&text, "token") || skip_word(&text, "jwt") ||
           skip_word(&text, "access");
}

static bool match_marker(void *search_in, const cJSON *value, bool)
{
    struct marker_search *search = search_in;
    const char *text = cJSON_GetStringValue(value);
    if (text == nullptr || !is_refresh_type(text))
        return true;
    search->is_marked = true;
    for (struct span rest = search->require; rest.bytes > 0;) {
        struct span allowed = span_split(&rest, ',');
        search->is_required |= span_equal(span_split(&allowed, '='), search->name) &&
                               is_allowed(allowed, span_text(text));
    }
    return true;
}

const char *jwt_claims_refresh_marker(const cJSON *header, const cJSON *claims, struct span require)
{
    const struct {
        const cJSON *object;
        const char *name;
    } places[] = {{claims, "token_type"},
                  {claims, "token_use"},
                  {claims, "typ"},
                  {claims, "type"},
                  {header, "typ"}};
    struct marker_search search = {.require = require};
    const char *marker = nullptr;
    for (size_t i = 0; i < sizeof places / sizeof places[0]; i++) {
        search.name = span_text(places[i].name);
        (void)add_values(find_member(places[i].object, search.name), match_marker, &search);
        if (marker == nullptr && search.is_marked)
            marker = places[i].name;
    }
    return search.is_required ? nullptr : marker;
}

/* -- settings -- */

/* Returns whether the text is not empty, and not a likely mistake such as `a != b` or `a==b`. */
static bool is_plain(struct span text)
{
    return text.bytes > 0 && span_trimmed(text).bytes == text.bytes && text.data[0] != '=' &&
           text.data[0] != '!' && text.data[text.bytes - 1] != '!';
}

static bool is_condition(struct span condition)
{
    struct span allowed = condition;
    bool is_valid = is_plain(span_split(&allowed, '='));
    while (is_valid && allowed.bytes > 0)
        is_valid = is_plain(span_split(&allowed, '|'));
    return is_valid && condition.data[condition.bytes - 1] != '|' &&
           (condition.data[condition.bytes - 1] != '=' ||
            memchr(condition.data, '=', condition.bytes - 1) != NULL);
}

static bool is_claim_entry(struct span entry)
{
    struct span path = entry, name = span_split(&path, '=');
    return selector_is_variable_name(name) && (name.bytes == entry.bytes || is_plain(path));
}

bool jwt_claims_validate_settings(const struct config *config, struct config_error *error)
{
    for (struct span rest = span_text(config->jwt_require); rest.bytes > 0;) {
        struct span entry = span_split(&rest, ',');
        if (!is_condition(entry))
            return config_fail_key(config, CONFIG_JWT_REQUIRE, error,
                                   "jwt.require has '%.*s'; a condition is CLAIM, CLAIM=VALUE or "
                                   "CLAIM=VALUE|VALUE, without spaces around = and |",
                                   (int)entry.bytes, (const char *)entry.data);
    }
    for (struct span rest = span_text(config->jwt_claims); rest.bytes > 0;) {
        struct span entry = span_split(&rest, ',');
        if (!is_claim_entry(entry))
            return config_fail_key(config, CONFIG_JWT_CLAIMS, error,
                                   "jwt.claims has '%.*s'; an entry is NAME or NAME=CLAIM, as in "
                                   "team=org.id, and a name has 1 to 64 letters, digits, _ or -",
                                   (int)entry.bytes, (const char *)entry.data);
    }
    return true;
}
