/* envelope_body.c - parses a server's response that has headers beside its value. */
#include "client/hooks/envelope_body.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "common/base64.h"
#include "proto/request.h"
#include "proto/value.h"

bool envelope_body_has_type(const char *type)
{
    size_t bytes = strlen(ENVELOPE_BODY_TYPE);
    return strcspn(type, "; \t") == bytes && strncasecmp(type, ENVELOPE_BODY_TYPE, bytes) == 0;
}

/* Consumes valid JSON up to the next of `ends` outside of strings and brackets, and returns it.
 * This finds the text of a value, whose numbers cJSON would round. */
static struct span take_until(struct span *rest, const char *ends)
{
    size_t at = 0, depth = 0;
    for (bool is_in_string = false; at < rest->bytes; at++) {
        uint8_t byte = rest->data[at];
        if (byte == '"')
            is_in_string = !is_in_string;
        else if (is_in_string)
            at += byte == '\\';
        else if (depth == 0 && strchr(ends, byte) != NULL)
            break;
        else if (byte == '{' || byte == '[')
            depth++;
        else if (byte == '}' || byte == ']')
            depth--;
    }
    struct span taken = span_trimmed(span_of(rest->data, at));
    at += at < rest->bytes;
    *rest = span_of(rest->data + at, rest->bytes - at);
    return taken;
}

bool envelope_body_has_escaped_nul(struct span json)
{
    for (size_t at = 0; at + 6 <= json.bytes; at += json.data[at] == '\\' ? 2 : 1) {
        if (memcmp(json.data + at, "\\u0000", 6) == 0)
            return true;
    }
    return false;
}

static const char *read_headers(struct envelope_body *envelope, const cJSON *list)
{
    static const char malformed[] =
        "\"headers\" must be an object of strings, or a list of [name, value] pairs";
    if (list == NULL || cJSON_IsNull(list))
        return NULL;
    if (!cJSON_IsObject(list) && !cJSON_IsArray(list))
        return malformed;
    envelope->headers = calloc((size_t)cJSON_GetArraySize(list) + 1, sizeof *envelope->headers);
    if (envelope->headers == NULL)
        return "out of memory";
    for (const cJSON *item = list->child; item != NULL; item = item->next) {
        const char *name = item->string, *value = cJSON_GetStringValue(item);
        if (name == NULL && cJSON_IsArray(item) && cJSON_GetArraySize(item) == 2) {
            name = cJSON_GetStringValue(cJSON_GetArrayItem(item, 0));
            value = cJSON_GetStringValue(cJSON_GetArrayItem(item, 1));
        }
        if (name == NULL || value == NULL)
            return malformed;
        envelope->headers[envelope->headers_count++] = weft_header_of(name, value);
    }
    return NULL;
}

/* Sets the value. Base64 is decoded in place. */
static const char *read_value(struct envelope_body *envelope, struct span json)
{
    const cJSON *type = cJSON_GetObjectItemCaseSensitive(envelope->root, "type");
    char *text = cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(envelope->root, "value"));
    size_t bytes = 0;
    if (type == NULL || cJSON_IsNull(type)) {
        if (text != NULL)
            envelope->value = weft_string(text);
        else if (json.bytes > 0)
            envelope->value = weft_json_of((const char *)json.data, json.bytes);
        return NULL;
    }
    if (!cJSON_IsString(type) || strcmp(type->valuestring, "binary") != 0)
        return "\"type\" can only be \"binary\"";
    if (text == NULL || base64_decode((uint8_t *)text, strlen(text), text, strlen(text), NULL,
                                      &bytes, NULL, sodium_base64_VARIANT_ORIGINAL) != 0)
        return "a binary \"value\" must be base64";
    envelope->value = weft_binary(text, bytes);
    return NULL;
}

/* Parses the members into `root`, except a value that is no string, which *value then spans. */
static const char *read_members(struct envelope_body *envelope, struct span members,
                                struct span *value)
{
    static const char *const names[] = {"\"value\"", "\"type\"", "\"headers\""};
    static const char *const keys[] = {"value", "type", "headers"};
    unsigned seen = 0;
    while (members.bytes > 0) {
        struct span name = take_until(&members, ":"), json = take_until(&members, ",");
        size_t i = 0;
        while (i < 3 && !span_equal(name, span_text(names[i])))
            i++;
        if (i == 3 || (seen & 1u << i) != 0)
            return "it can only have \"value\", \"type\" and \"headers\", each once";
        seen |= 1u << i;
        if (i == 0 && json.bytes > 0 && json.data[0] != '"') {
            *value = json;
            continue;
        }
        cJSON *item = envelope_body_has_escaped_nul(json)
                          ? NULL
                          : cJSON_ParseWithLength((const char *)json.data, json.bytes);
        if (!cJSON_AddItemToObjectCS(envelope->root, keys[i], item)) {
            cJSON_Delete(item);
            return "its strings must be valid Unicode without \\u0000";
        }
    }
    return NULL;
}

const char *envelope_body_parse(struct envelope_body *envelope, struct span json)
{
    struct span value = {0};
    *envelope = (struct envelope_body){.value = weft_binary("", 0), .root = cJSON_CreateObject()};
    json = span_trimmed(json);
    if (json.bytes < 2 || json.data[0] != '{' || !span_is_text(json) ||
        value_validate(VALUE_JSON, json) != NULL)
        return "expected a JSON object with \"value\" and \"headers\"";
    const char *errmsg =
        read_members(envelope, span_trimmed(span_of(json.data + 1, json.bytes - 2)), &value);
    if (errmsg == NULL)
        errmsg =
            read_headers(envelope, cJSON_GetObjectItemCaseSensitive(envelope->root, "headers"));
    return errmsg != NULL ? errmsg : read_value(envelope, value);
}

void envelope_body_clear(struct envelope_body *envelope)
{
    free(envelope->headers);
    cJSON_Delete(envelope->root);
    *envelope = (struct envelope_body){.root = NULL};
}
