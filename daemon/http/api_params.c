#include "daemon/http/api_params.h"

#include <errno.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/text_file.h"
#include "common/units.h"
#include "daemon/http/http_url.h"
#include "daemon/http/json_slice.h"
#include "proto/path.h"
#include "proto/selector.h"
#include "proto/value.h"

static const struct {
    const char *name;
    enum param_type kind;
    size_t offset;
} names[] = {
#define PARAMS_ROW(NAME, name, kind, member)                                                       \
    {name, PARAM_TYPE_##kind, offsetof(struct api_params, member)},
    PARAMS_LIST(PARAMS_ROW)
#undef PARAMS_ROW
};

enum { SHORT_BYTES = 64 }; /* numbers, times, ids and versions are no longer */

static void *member(struct api_params *params, enum param name)
{
    return (char *)params + names[name].offset;
}

static bool copy_short(struct span text, char to[SHORT_BYTES])
{
    if (text.bytes >= SHORT_BYTES || memchr(text.data, 0, text.bytes) != NULL)
        return false;
    memcpy(to, text.data, text.bytes);
    to[text.bytes] = '\0';
    return true;
}

/* Parses a number and the delimiter after it, and advances the text. */
static bool take_number(const char **text, int base, char delimiter, uint64_t *number)
{
    size_t digits = strspn(*text, "0123456789abcdefABCDEF");
    char *end = NULL;
    errno = 0;
    *number = strtoull(*text, &end, base);
    if (digits == 0 || end != *text + digits || *end != delimiter || errno != 0)
        return false;
    *text = end + 1;
    return true;
}

static bool read_session(const char *text, struct session_id *session)
{
    return strlen(text) == 33 && text[16] == '-' &&
           take_number(&text, 16, '-', &session->instance) &&
           take_number(&text, 16, '\0', &session->serial) && !session_id_is_none(*session);
}

static bool read_version(const char *text, struct topic_version *version)
{
    return take_number(&text, 10, '-', &version->term) &&
           take_number(&text, 16, '-', &version->instance) &&
           take_number(&text, 10, '\0', &version->n) && version->term > 0;
}

bool api_params_parse_session(struct span text, struct session_id *id)
{
    char copied[SHORT_BYTES];
    return copy_short(text, copied) && read_session(copied, id);
}

/* Parses a scalar value. is_string: it was a JSON string. */
static bool read_short(struct api_params *params, enum param name, struct span text, bool is_string)
{
    char copied[SHORT_BYTES];
    void *to = member(params, name);
    if (!copy_short(text, copied))
        return false;
    switch (names[name].kind) {
    case PARAM_TYPE_NUMBER:
        return !is_string && units_parse_number(copied, to) && *(uint64_t *)to <= UINT32_MAX;
    case PARAM_TYPE_TIME:
        return units_parse_number(copied, to) || units_parse_duration_ms(copied, to);
    case PARAM_TYPE_SWITCH:
        *(bool *)to = strcmp(copied, "true") == 0;
        return !is_string && (strcmp(copied, "true") == 0 || strcmp(copied, "false") == 0);
    case PARAM_TYPE_VERSION:
        return read_version(copied, to);
    case PARAM_TYPE_SESSION:
        return read_session(copied, to);
    case PARAM_TYPE_TEXT:
    case PARAM_TYPE_JSON:
        break;
    }
    return false;
}

static const char *describe_kind(enum param_type kind)
{
    static const char *const texts[] = {
        [PARAM_TYPE_TEXT] = "a string",
        [PARAM_TYPE_NUMBER] = "an integer, at most 4294967295",
        [PARAM_TYPE_TIME] = "milliseconds, or a string such as \"5s\"",
        [PARAM_TYPE_SWITCH] = "true or false",
        [PARAM_TYPE_VERSION] = "a version, as returned in a response",
        [PARAM_TYPE_SESSION] = "a session id",
        [PARAM_TYPE_JSON] = "JSON",
    };
    return texts[kind];
}

/* Appends the names of these fields to a message of that length. */
static void add_names(uint64_t fields, size_t bytes, char errmsg[PARAMS_ERRMSG_BYTES])
{
    const char *before = " ";
    for (unsigned i = 0; i < PARAMS; i++) {
        if ((fields >> i & 1) == 0 || bytes >= PARAMS_ERRMSG_BYTES)
            continue;
        bytes += (size_t)snprintf(errmsg + bytes, PARAMS_ERRMSG_BYTES - bytes, "%s%s", before,
                                  names[i].name);
        before = ", ";
    }
}

/* Finds a field and marks it as present. Returns PARAMS if it is unknown or not allowed. */
static enum param find_param(struct api_params *params, struct span text, uint64_t allowed,
                             char errmsg[PARAMS_ERRMSG_BYTES])
{
    unsigned name = 0;
    while (name < PARAMS && !span_equal(text, span_text(names[name].name)))
        name++;
    if (name < PARAMS && (allowed >> name & 1) != 0 && !api_params_have(params, name)) {
        params->names |= UINT64_C(1) << name;
        return name;
    }
    bool is_name = text.bytes < SHORT_BYTES && span_is_text(text);
    int bytes = snprintf(errmsg, PARAMS_ERRMSG_BYTES, "%s '%.*s'; this call accepts:",
                         name < PARAMS && api_params_have(params, name) ? "duplicate field"
                                                                        : "unknown field",
                         is_name ? (int)text.bytes : 0, (const char *)text.data);
    add_names(allowed, (size_t)bytes, errmsg);
    return PARAMS;
}

static bool fail_wrong_type(enum param name, char errmsg[PARAMS_ERRMSG_BYTES])
{
    (void)snprintf(errmsg, PARAMS_ERRMSG_BYTES, "%s must be %s", names[name].name,
                   describe_kind(names[name].kind));
    return false;
}

bool api_params_read_argument(struct api_params *params, struct span name, struct span text,
                              uint64_t allowed, char errmsg[PARAMS_ERRMSG_BYTES])
{
    enum param found = find_param(params, name, allowed, errmsg);
    if (found == PARAMS)
        return false;
    bool is_text = names[found].kind == PARAM_TYPE_TEXT;
    if (!is_text && names[found].kind != PARAM_TYPE_JSON)
        return read_short(params, found, text, false) || fail_wrong_type(found, errmsg);
    if (is_text ? !span_is_text(text) : value_validate(VALUE_JSON, text) != NULL)
        return fail_wrong_type(found, errmsg);
    *(struct span *)member(params, found) = is_text ? text : span_trimmed(text);
    return true;
}

/* Parses a member of the object. *texts: space for decoded strings. */
static bool read_member(struct api_params *params, enum param name, struct span value,
                        uint8_t **texts, char errmsg[PARAMS_ERRMSG_BYTES])
{
    enum param_type kind = names[name].kind;
    bool is_string = *value.data == '"';
    struct span text = value;
    if (kind == PARAM_TYPE_JSON) {
        *(struct span *)member(params, name) = value;
        return true;
    }
    if (is_string) {
        if (!json_slice_text(value, *texts, &text))
            return fail_wrong_type(name, errmsg);
        *texts += text.bytes;
    }
    if (kind != PARAM_TYPE_TEXT)
        return read_short(params, name, text, is_string) || fail_wrong_type(name, errmsg);
    if (!is_string || !span_is_text(text))
        return fail_wrong_type(name, errmsg);
    *(struct span *)member(params, name) = text;
    return true;
}

bool api_params_read_object(struct api_params *params, struct span json, uint64_t allowed,
                            char errmsg[PARAMS_ERRMSG_BYTES])
{
    struct span name, value;
    const char *encoding = NULL;
    size_t mark = text_file_bom_bytes((const char *)json.data, json.bytes, &encoding);
    json = span_of(json.data + mark, json.bytes - mark);
    if (json.bytes == 0)
        return true;
    const char *problem = value_validate(VALUE_JSON, json); /* valid JSON is also valid text */
    if (encoding == NULL && problem != NULL && !span_is_text(json))
        encoding = "is not valid UTF-8";
    if (encoding != NULL) {
        (void)snprintf(errmsg, PARAMS_ERRMSG_BYTES, "the body %s", encoding);
        return false;
    }
    if (problem == value_too_deep) {
        (void)snprintf(errmsg, PARAMS_ERRMSG_BYTES, "the body is %s", problem);
        return false;
    }
    if (problem != NULL || json_slice_first_char(json) != '{') {
        (void)snprintf(errmsg, PARAMS_ERRMSG_BYTES,
                       "the body must be a JSON object, such as "
                       "{\"path\": \"chat/7\", \"value\": \"hello\"}");
        return false;
    }
    uint8_t *texts = params->texts = malloc(json.bytes);
    if (texts == NULL) {
        (void)snprintf(errmsg, PARAMS_ERRMSG_BYTES, "the node has no memory for the call");
        return false;
    }
    while (json_slice_next_member(&json, &name, &value)) {
        struct span quoted = span_of(name.data - 1, name.bytes + 2);
        (void)json_slice_text(quoted, texts, &name); /* if that fails, the name is unknown */
        enum param found = find_param(params, name, allowed, errmsg);
        if (found == PARAMS || !read_member(params, found, value, &texts, errmsg))
            return false;
    }
    return true;
}

/* Moves the parsed selector into the list, so that another may follow. */
static bool collect_selector(struct api_params *params, struct selectors *selectors,
                             char errmsg[PARAMS_ERRMSG_BYTES])
{
    params->names &= ~PARAM_BIT(SELECTOR);
    if (selectors->count == SELECTORS_MAX) {
        (void)snprintf(errmsg, PARAMS_ERRMSG_BYTES, "a stream has at most %d selectors",
                       SELECTORS_MAX);
        return false;
    }
    if (selector_parse(params->selector, &selectors->list[selectors->count]) != ERROR_OK) {
        (void)snprintf(errmsg, PARAMS_ERRMSG_BYTES,
                       "selector %u is invalid: expected a path, with + for one segment and a "
                       "final ** for everything below",
                       selectors->count + 1);
        return false;
    }
    selectors->count++;
    return true;
}

/* In a query `+` is a space. No segment is a lone space, so there it was meant as the wildcard. */
static void restore_wildcards(uint8_t *selector, size_t bytes)
{
    for (size_t i = 0; i < bytes; i++) {
        if (selector[i] == ' ' && (i == 0 || selector[i - 1] == '/') &&
            (i + 1 == bytes || selector[i + 1] == '/'))
            selector[i] = '+';
    }
}

bool api_params_read_query(struct api_params *params, char *query, uint64_t allowed,
                           struct selectors *selectors, char errmsg[PARAMS_ERRMSG_BYTES])
{
    struct http_url_param param;
    while (http_url_next_param(&query, &param)) {
        bool is_selector = span_equal(param.name, span_text("selector"));
        if (!param.is_valid) {
            (void)snprintf(errmsg, PARAMS_ERRMSG_BYTES,
                           "the query has a %% without two hex digits; write %%25 for it");
            return false;
        }
        if (is_selector)
            restore_wildcards(param.value, param.value_bytes);
        if (!api_params_read_argument(params, param.name, span_of(param.value, param.value_bytes),
                                      allowed, errmsg) ||
            (is_selector && selectors != NULL && !collect_selector(params, selectors, errmsg)))
            return false;
    }
    return true;
}

void api_params_take_value(struct api_params *params, enum value_type type, struct span value)
{
    params->names |= PARAM_BIT(VALUE);
    params->value = value;
    params->value_type = type;
}

const char *api_params_missing(const struct api_params *params, uint64_t needed,
                               char errmsg[PARAMS_ERRMSG_BYTES])
{
    int bytes = snprintf(errmsg, PARAMS_ERRMSG_BYTES, "this call also needs:");
    add_names(needed & ~params->names, (size_t)bytes, errmsg);
    return errmsg;
}

void api_params_clear(struct api_params *params)
{
    free(params->texts);
    params->texts = NULL;
}
