#include "client/hooks/webhook_body.h"

#include <cjson/cJSON.h>
#include <inttypes.h>
#include <math.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/hooks/envelope_body.h"
#include "client/weft_requests.h"
#include "common/units.h"
#include "proto/request.h"
#include "proto/value.h"

enum {
    ROLES_BYTES = 4096,
    PROPERTIES_MAX = 128,
    CLAIM_VALUES_MAX = 1024, /* no more fit into a session's 4 KiB */
    INTEGER_BYTES = 24,
};

/* ---- request bodies ---- */

static char *copy_string(const void *data, size_t bytes)
{
    char *text = malloc(bytes + 1);
    if (text == NULL)
        return NULL;
    if (bytes > 0)
        memcpy(text, data, bytes);
    text[bytes] = '\0';
    return text;
}

static void add_text(cJSON *object, const char *name, struct weft_text text)
{
    char *copied = copy_string(text.data, text.bytes);
    cJSON_AddStringToObject(object, name, copied == NULL ? "" : copied);
    free(copied);
}

static void add_session(cJSON *object, struct weft_session_id session)
{
    char text[WEFT_SESSION_ID_BYTES];
    cJSON_AddStringToObject(object, "session", weft_session_id_format(session, text));
}

/* Adds bytes as base64, with "type": "binary". */
static void add_bytes(cJSON *object, const char *name, const void *data, size_t bytes)
{
    size_t room = sodium_base64_encoded_len(bytes, sodium_base64_VARIANT_ORIGINAL);
    char *text = malloc(room);
    if (text != NULL)
        sodium_bin2base64(text, room, data, bytes, sodium_base64_VARIANT_ORIGINAL);
    cJSON_AddStringToObject(object, name, text == NULL ? "" : text);
    cJSON_AddStringToObject(object, "type", "binary");
    free(text);
}

/* Adds a value in the HTTP API's format. JSON is copied verbatim. Nodes do not validate request
 * values, so invalid JSON or text is encoded as binary; it could otherwise inject into the body. */
static void add_value(cJSON *object, const char *name, const struct weft_value *value)
{
    char number[32] = "null";
    bool is_text = value->type == WEFT_JSON || value->type == WEFT_STRING;
    struct span bytes = span_of(value->data, value->bytes);
    if (is_text && span_is_text(bytes) && value_validate(value->type, bytes) == NULL) {
        char *text = copy_string(value->data, value->bytes);
        if (value->type == WEFT_JSON)
            cJSON_AddRawToObject(object, name, text == NULL ? "null" : text);
        else
            cJSON_AddStringToObject(object, name, text == NULL ? "" : text);
        free(text);
        return;
    }
    if (is_text || (value->type == WEFT_BINARY && value->bytes > 0)) {
        add_bytes(object, name, value->data, value->bytes);
        return;
    }
    if (value->type == WEFT_INT64)
        (void)snprintf(number, sizeof number, "%" PRId64, value->int64);
    else if (value->type == WEFT_DOUBLE && isfinite(value->number))
        (void)snprintf(number, sizeof number, "%.17g", value->number);
    cJSON_AddRawToObject(object, name, number);
}

static void add_properties(cJSON *object, struct weft_rows rows)
{
    struct weft_property_row row;
    cJSON *properties = cJSON_AddObjectToObject(object, "properties");
    while (weft_next_property(&rows, &row)) {
        char *key = copy_string(row.key.data, row.key.bytes);
        if (key != NULL)
            add_text(properties, key, row.value);
        free(key);
    }
}

/* Returns the value of a property; "" if it is absent. */
static struct weft_text find_property(struct weft_rows rows, const char *key)
{
    struct weft_property_row row;
    while (weft_next_property(&rows, &row)) {
        if (span_equal(span_of(row.key.data, row.key.bytes), span_text(key)))
            return row.value;
    }
    return (struct weft_text){"", 0};
}

/* Adds the principal among the properties; "": anonymous. */
static void add_principal(cJSON *object, struct weft_rows rows)
{
    add_text(object, "principal", find_property(rows, "$Principal"));
}

/* Adds the roles as a list. $Roles has quoted names joined by ',', which contain neither. */
static void add_roles(cJSON *object, struct weft_rows rows)
{
    struct weft_text quoted = find_property(rows, "$Roles");
    cJSON *roles = cJSON_AddArrayToObject(object, "roles");
    char *names = copy_string(quoted.data, quoted.bytes), *rest = NULL;
    if (names == NULL)
        return;
    for (const char *name = strtok_r(names, "\",", &rest); name != NULL;
         name = strtok_r(NULL, "\",", &rest))
        cJSON_AddItemToArray(roles, cJSON_CreateString(name));
    free(names);
}

/* Adds the claims as an object of lists, which is the form of $Claims. */
static void add_claims(cJSON *object, struct weft_rows rows)
{
    struct weft_text json = find_property(rows, "$Claims");
    cJSON *claims = cJSON_ParseWithLength(json.data, json.bytes);
    if (!cJSON_IsObject(claims)) {
        cJSON_Delete(claims);
        claims = cJSON_CreateObject();
    }
    if (!cJSON_AddItemToObject(object, "claims", claims))
        cJSON_Delete(claims);
}

static void append_text(cJSON *list, struct weft_text text)
{
    char *copied = copy_string(text.data, text.bytes);
    cJSON *item = cJSON_CreateString(copied == NULL ? "" : copied);
    if (!cJSON_AddItemToArray(list, item))
        cJSON_Delete(item);
    free(copied);
}

/* Adds the headers as a list of pairs, as the HTTP API returns them. */
static void add_headers(cJSON *object, struct weft_rows rows)
{
    struct weft_header header;
    cJSON *list = cJSON_AddArrayToObject(object, "headers");
    while (list != NULL && weft_next_header(&rows, &header)) {
        cJSON *pair = cJSON_CreateArray();
        append_text(pair, header.name);
        append_text(pair, header.value);
        cJSON_AddItemToArray(list, pair);
    }
}

static cJSON *begin_body(const char *hook)
{
    cJSON *object = cJSON_CreateObject();
    cJSON_AddStringToObject(object, "hook", hook);
    return object;
}

static char *finish_body(cJSON *object)
{
    char *text = cJSON_PrintUnformatted(object);
    cJSON_Delete(object);
    return text;
}

char *webhook_body_of_request(const struct weft_incoming *incoming, struct weft_text affinity,
                              struct weft_rows headers)
{
    cJSON *object = begin_body("request");
    add_text(object, "path", incoming->path);
    add_value(object, "value", &incoming->value);
    add_principal(object, incoming->properties);
    add_session(object, incoming->sender);
    add_roles(object, incoming->properties);
    add_claims(object, incoming->properties);
    if (affinity.bytes > 0)
        add_text(object, "affinity", affinity);
    if (headers.bytes > 0)
        add_headers(object, headers);
    return finish_body(object);
}

char *webhook_body_of_login(const struct weft_login *login)
{
    cJSON *object = begin_body("login");
    struct weft_value secret = weft_string_of(login->credentials, login->credentials_bytes);
    add_text(object, "name", login->name);
    add_text(object, "principal", login->principal);
    add_value(object, "secret", &secret);
    add_properties(object, login->properties);
    add_session(object, login->session);
    return finish_body(object);
}

char *webhook_body_of_missing(const struct weft_missing *missing)
{
    cJSON *object = begin_body("missing");
    add_text(object, "selector", missing->selector);
    add_principal(object, missing->properties);
    add_session(object, missing->session);
    return finish_body(object);
}

char *webhook_body_of_user(const struct weft_user_row *user)
{
    cJSON *object = cJSON_CreateObject();
    add_text(object, "principal", user->principal);
    if (user->principal.bytes == 0)
        add_session(object, user->session);
    cJSON_AddNumberToObject(object, "sessions", user->sessions);
    add_value(object, "data", &user->data);
    return finish_body(object);
}

char *webhook_body_of_room(const char *room, const struct room_page *page, uint32_t count,
                           int64_t sequence)
{
    cJSON *object = begin_body("room");
    cJSON_AddStringToObject(object, "room", room);
    cJSON_AddStringToObject(object, "event", weft_room_happening_name(page->event));
    if (page->event == WEFT_ROOM_LIST)
        cJSON_AddBoolToObject(object, "first", page->is_first);
    cJSON *list = cJSON_AddArrayToObject(object, "users");
    for (unsigned i = 0; i < page->users_count; i++)
        cJSON_AddItemToArray(list, cJSON_CreateRaw(page->users[i]));
    cJSON_AddNumberToObject(object, "count", count);
    cJSON_AddNumberToObject(object, "order", (double)sequence);
    return finish_body(object);
}

/* ---- responses ---- */

static bool is_type(const struct http_response *response, const char *type)
{
    return strncasecmp(response->type, type, strlen(type)) == 0;
}

bool webhook_body_response_is_accepted(const struct http_response *response,
                                       struct failure_log *failures)
{
    char errmsg[64];
    if (response->outcome == HTTP_RESPONDED && response->status >= 200 && response->status <= 299)
        return true;
    (void)snprintf(errmsg, sizeof errmsg, "it responded with status %ld", response->status);
    failure_log_record(failures, response->outcome == HTTP_RESPONDED ? errmsg : response->errmsg);
    return false;
}

uint32_t webhook_body_response_retry_ms(const struct http_response *response, uint32_t backoff_ms)
{
    if (response->status == 410 || response->retry_after_s >= RESPONSE_RETRY_MS_MAX / 1000)
        return RESPONSE_RETRY_MS_MAX;
    uint32_t retry_after_ms =
        response->retry_after_s > 0 ? (uint32_t)response->retry_after_s * 1000 : 0;
    return retry_after_ms > backoff_ms ? retry_after_ms : backoff_ms;
}

/* Skips byte-order marks. A PHP file saved with one emits it before the response, and so does each
 * included file. */
static const char *text_of(const struct http_response *response)
{
    const char *text = response->body;
    while (strncmp(text, "\xef\xbb\xbf", 3) == 0)
        text += 3;
    return text;
}

struct weft_value webhook_body_response_value(const struct http_response *response)
{
    const char *text = text_of(response);
    size_t bytes = response->bytes - (size_t)(text - response->body);
    if (bytes == 0)
        return weft_binary("", 0);
    if (is_type(response, "text/plain"))
        return weft_string_of(text, bytes);
    /* PHP's default Content-Type is text/html. */
    if (*response->type == '\0' || is_type(response, "text/html") ||
        strcasestr(response->type, "json"))
        return weft_json_of(text, bytes);
    return weft_binary(response->body, response->bytes);
}

const char *webhook_body_response_reason(const struct http_response *response,
                                         char text[RESPONSE_REASON_BYTES])
{
    const char *reason = text_of(response);
    bool is_page = is_type(response, "text/html") && *reason == '<';
    size_t bytes = span_truncated(span_text(reason), RESPONSE_REASON_BYTES - 1).bytes;
    if (bytes == 0 || is_page || !span_is_text(span_of(reason, bytes)))
        (void)snprintf(text, RESPONSE_REASON_BYTES, "the service responded with status %ld",
                       response->status);
    else
        (void)snprintf(text, RESPONSE_REASON_BYTES, "%.*s", (int)bytes, reason);
    return text;
}

const char *webhook_body_response_summary(const struct http_response *response,
                                          char text[RESPONSE_SUMMARY_BYTES])
{
    size_t used = (size_t)snprintf(text, RESPONSE_SUMMARY_BYTES, "it responded with status %ld",
                                   response->status);
    struct span body = span_truncated(span_trimmed(span_text(text_of(response))),
                                      RESPONSE_SUMMARY_BYTES - used - sizeof ": ");
    if (body.bytes == 0 || !span_is_text(body))
        return text;
    (void)snprintf(text + used, RESPONSE_SUMMARY_BYTES - used, ": %.*s", (int)body.bytes,
                   (const char *)body.data);
    for (char *at = text; *at != '\0'; at++) { /* it may quote a caller, who could forge lines */
        if ((unsigned char)*at < ' ' || *at == '\x7f')
            *at = ' ';
    }
    return text;
}

enum weft_error webhook_body_response_outcome(const struct http_response *response)
{
    if (response->status == 429 || response->status == 503)
        return WEFT_OVERLOADED;
    if (response->status / 100 == 4)
        return WEFT_REJECTED;
    return response->status / 100 == 2 ? WEFT_OK : WEFT_HANDLER_ERROR;
}

bool webhook_body_response_is_for_caller(const struct http_response *response)
{
    long hundreds = response->status / 100;
    return hundreds == 2 || hundreds == 4 ||
           (hundreds == 5 && response->status != 503 && response->app_code != nullptr);
}

/* Returns the options of an answer, without its message and headers. */
static struct weft_response_options options_of(const struct http_response *response)
{
    struct weft_response_options options = {.outcome = webhook_body_response_outcome(response)};
    if (options.outcome == WEFT_REJECTED || options.outcome == WEFT_HANDLER_ERROR)
        weft_set_app_code(&options, response->app_code);
    return options;
}

/* Returns NULL if an answer was sent or is no longer needed, or else why it failed. */
static const char *explain_answer(struct weft_client *client, enum weft_error error)
{
    if (error == WEFT_OK || error == WEFT_CANCELLED)
        return NULL;
    return error == WEFT_LIMIT_REACHED ? "it exceeds the node's size limit"
                                       : weft_last_mistake(client);
}

static const char *answer_with_envelope(struct weft_client *client, uint64_t responder,
                                        const struct http_response *response)
{
    struct envelope_body envelope;
    char reason[RESPONSE_REASON_BYTES];
    const char *text = text_of(response);
    const char *errmsg = envelope_body_parse(
        &envelope, span_of(text, response->bytes - (size_t)(text - response->body)));
    struct weft_response_options options = options_of(response);
    options.headers = envelope.headers;
    options.headers_count = envelope.headers_count;
    if (response->status >= 400) {
        const struct http_response rejection = {
            .status = response->status,
            .type = "",
            .body = envelope.value.type == WEFT_STRING ? envelope.value.data : ""};
        options.message = webhook_body_response_reason(&rejection, reason);
    }
    if (errmsg == NULL)
        errmsg = explain_answer(
            client, weft_respond_with(client, responder,
                                      response->status >= 400 ? NULL : &envelope.value, &options));
    envelope_body_clear(&envelope);
    return errmsg;
}

const char *webhook_body_response_request(struct weft_client *client, uint64_t responder,
                                          const struct http_response *response)
{
    char reason[RESPONSE_REASON_BYTES];
    if (response->app_code != nullptr && !request_is_app_code(span_text(response->app_code)))
        return "weft-app-code must have 1 to 64 ASCII letters, digits, _ . and -";
    if (envelope_body_has_type(response->type))
        return answer_with_envelope(client, responder, response);
    if (response->status < 400) {
        struct weft_value value = webhook_body_response_value(response);
        return explain_answer(client, weft_respond(client, responder, &value));
    }
    struct weft_response_options options = options_of(response);
    options.message = webhook_body_response_reason(response, reason);
    (void)weft_respond_with(client, responder, nullptr, &options);
    return NULL;
}

/* Returns an optional field, or NULL if it is absent or null. */
static const cJSON *get_optional(const cJSON *object, const char *name)
{
    const cJSON *item = cJSON_GetObjectItemCaseSensitive(object, name);
    return cJSON_IsNull(item) ? NULL : item;
}

/* Joins the names of the roles by commas. */
static bool read_roles(const cJSON *list, char roles[ROLES_BYTES])
{
    const cJSON *item = NULL;
    size_t used = 0;
    if (list != NULL && !cJSON_IsArray(list))
        return false;
    cJSON_ArrayForEach(item, list)
    {
        const char *role = cJSON_GetStringValue(item);
        if (role == NULL || used + strlen(role) + 2 > ROLES_BYTES)
            return false;
        used +=
            (size_t)snprintf(roles + used, ROLES_BYTES - used, "%s%s", used == 0 ? "" : ",", role);
    }
    return true;
}

static bool read_properties(const cJSON *object, struct weft_property properties[PROPERTIES_MAX],
                            size_t *count)
{
    const cJSON *item = NULL;
    if (object != NULL && !cJSON_IsObject(object) && !cJSON_IsArray(object))
        return false;
    cJSON_ArrayForEach(item, object)
    { /* PHP writes an empty object as [] */
        const char *value = cJSON_GetStringValue(item);
        if (cJSON_IsNull(item))
            continue;
        if (value == NULL || item->string == NULL || *count == PROPERTIES_MAX)
            return false;
        properties[(*count)++] = (struct weft_property){item->string, value};
    }
    return true;
}

struct claims {
    struct weft_property pairs[CLAIM_VALUES_MAX];
    char integers[CLAIM_VALUES_MAX][INTEGER_BYTES]; /* the text of those values that are numbers */
    size_t count;
};

/* Adds one value. From 2^53 on, the parsed number may differ from the one that was sent. */
static const char *read_claim(const char *name, const cJSON *item, struct claims *claims)
{
    const char *value = cJSON_GetStringValue(item);
    double number = item->valuedouble;
    if (claims->count == CLAIM_VALUES_MAX)
        return "\"claims\" has too many values: a session has at most 4 KiB of claims";
    if (cJSON_IsNumber(item) && fabs(number) < 0x1p53 && number == trunc(number)) {
        (void)snprintf(claims->integers[claims->count], INTEGER_BYTES, "%" PRId64, (int64_t)number);
        value = claims->integers[claims->count];
    }
    if (value == NULL)
        return "a claim must be a string, an integer below 2^53, or a list of those";
    claims->pairs[claims->count++] = (struct weft_property){name, value};
    return NULL;
}

/* Returns NULL, or an error message. */
static const char *read_claims(const cJSON *object, struct claims *claims)
{
    const char *errmsg = NULL;
    claims->count = 0;
    if (object == NULL || (cJSON_IsArray(object) && object->child == NULL)) /* PHP's empty object */
        return NULL;
    if (!cJSON_IsObject(object))
        return "\"claims\" must be an object";
    for (const cJSON *claim = object->child; claim != NULL && errmsg == NULL; claim = claim->next) {
        if (!cJSON_IsArray(claim) && !cJSON_IsNull(claim))
            errmsg = read_claim(claim->string, claim, claims);
        for (const cJSON *item = claim->child; item != NULL && errmsg == NULL; item = item->next)
            errmsg = read_claim(claim->string, item, claims);
    }
    return errmsg;
}

/* Parses milliseconds, or a duration such as "1h". */
static bool read_duration(const cJSON *item, uint64_t *ms)
{
    const char *text = cJSON_GetStringValue(item);
    if (text != NULL)
        return units_parse_duration_ms(text, ms);
    if (!cJSON_IsNumber(item) || !(item->valuedouble >= 0 && item->valuedouble <= 9e15))
        return false;
    *ms = (uint64_t)item->valuedouble;
    return true;
}

static const char *allow_login(struct weft_client *client, uint64_t responder,
                               const cJSON *decision, const char *json)
{
    char roles[ROLES_BYTES] = "";
    struct weft_property properties[PROPERTIES_MAX];
    struct weft_allowance allowance = {.roles = roles, .properties = properties};
    const cJSON *principal = get_optional(decision, "principal");
    const cJSON *lasts = get_optional(decision, "lasts");
    uint64_t lasts_ms = WEFT_NO_EXPIRY;
    struct claims claims;
    allowance.principal = cJSON_GetStringValue(principal);
    if (principal != NULL && allowance.principal == NULL)
        return "\"principal\" must be a string";
    if (!read_roles(get_optional(decision, "roles"), roles))
        return "\"roles\" must be a list of strings";
    if (!read_properties(get_optional(decision, "properties"), properties,
                         &allowance.properties_count))
        return "\"properties\" must be an object of strings";
    const char *errmsg = read_claims(get_optional(decision, "claims"), &claims);
    if (errmsg != NULL)
        return errmsg;
    if (claims.count > 0 && envelope_body_has_escaped_nul(span_text(json)))
        return "a response with claims must not contain \\u0000";
    if (lasts != NULL && !read_duration(lasts, &lasts_ms))
        return "\"lasts\" must be a time such as \"1h\", or a number of milliseconds";
    enum weft_error error =
        weft_allow_claims(client, responder, &allowance, claims.pairs, claims.count, lasts_ms);
    return error == WEFT_OK || error == WEFT_CANCELLED ? NULL : weft_last_mistake(client);
}

/* Answers a login whose response is not 2xx. Status 5xx is a web server's form of an exception. */
static const char *refuse_login(struct weft_client *client, uint64_t responder, long status)
{
    if (status >= 500 || status == 408 || status == 429)
        (void)weft_fail_login(client, responder);
    else
        (void)weft_deny(client, responder);
    return status == 401 ? "it responded with status 401: does it have the secret from sign_file?"
                         : "its status is not 200";
}

const char *webhook_body_response_login(struct weft_client *client, uint64_t responder,
                                        const struct http_response *response)
{
    const char *errmsg = NULL;
    if (response->status < 200 || response->status > 299)
        return refuse_login(client, responder, response->status);
    cJSON *root = cJSON_ParseWithOpts(text_of(response), NULL, true);
    const char *decision = cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(root, "decision"));
    if (decision == NULL)
        decision = "";
    if (strcmp(decision, "allow") == 0)
        errmsg = allow_login(client, responder, root, text_of(response));
    else if (strcmp(decision, "deny") == 0)
        (void)weft_deny(client, responder);
    else if (strcmp(decision, "abstain") == 0)
        (void)weft_abstain(client, responder);
    else if (strcmp(decision, "retry_later") == 0)
        (void)weft_retry_later(client, responder);
    else
        errmsg = "expected {\"decision\": \"allow\"}, \"deny\", \"abstain\" or \"retry_later\"";
    if (errmsg != NULL)
        (void)weft_deny(client, responder);
    cJSON_Delete(root);
    return errmsg;
}
