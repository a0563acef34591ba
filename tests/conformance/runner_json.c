/* runner_json.c - reads the fields of steps, and builds answers. */
#include "tests/conformance/runner_json.h"

#include <weft_requests.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

const char *text_of(const cJSON *step, const char *key)
{
    const char *text = cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(step, key));
    return text == NULL ? "" : text;
}

uint32_t number_of(const cJSON *step, const char *key)
{
    const cJSON *item = cJSON_GetObjectItemCaseSensitive(step, key);
    return cJSON_IsNumber(item) ? (uint32_t)item->valuedouble : 0;
}

bool has(const cJSON *step, const char *key)
{
    return cJSON_GetObjectItemCaseSensitive(step, key) != NULL;
}

void add_text(cJSON *to, const char *key, struct weft_text text)
{
    char *copy = strndup(text.data == NULL ? "" : text.data, text.bytes);
    cJSON_AddStringToObject(to, key, copy);
    free(copy);
}

void append_text(cJSON *list, struct weft_text text)
{
    char *copy = strndup(text.data, text.bytes);
    cJSON_AddItemToArray(list, cJSON_CreateString(copy));
    free(copy);
}

void add_id(cJSON *to, const char *key, struct weft_session_id id)
{
    char text[WEFT_SESSION_ID_BYTES];
    cJSON_AddStringToObject(to, key, weft_session_id_format(id, text));
}

struct weft_session_id id_of(const cJSON *step, const char *key)
{
    struct weft_session_id id = {0};
    (void)weft_session_id_parse(text_of(step, key), &id);
    return id;
}

void add_value(cJSON *to, const struct weft_value *value)
{
    cJSON *typed = cJSON_AddObjectToObject(to, "value");
    struct weft_text text = {value->data, value->bytes};
    char hex[513] = "";
    switch (value->type) {
    case WEFT_JSON:
        cJSON_AddItemToObject(typed, "json", cJSON_ParseWithLength(text.data, text.bytes));
        break;
    case WEFT_STRING:
        add_text(typed, "string", text);
        break;
    case WEFT_BINARY:
        for (size_t i = 0; i < text.bytes && i < sizeof hex / 2; i++)
            (void)snprintf(hex + 2 * i, 3, "%02x", (unsigned char)text.data[i]);
        cJSON_AddStringToObject(typed, "binary", hex);
        break;
    case WEFT_INT64:
        cJSON_AddNumberToObject(typed, "int64", (double)value->int64);
        break;
    case WEFT_DOUBLE:
        cJSON_AddNumberToObject(typed, "double", value->number);
        break;
    }
}

static struct weft_value read_value(const cJSON *typed, char bytes[STEP_BYTES])
{
    const cJSON *item = typed == NULL ? NULL : typed->child;
    if (item == NULL)
        return weft_binary(NULL, 0);
    if (strcmp(item->string, "int64") == 0)
        return weft_int64((int64_t)item->valuedouble);
    if (strcmp(item->string, "double") == 0)
        return weft_double(item->valuedouble);
    if (strcmp(item->string, "json") == 0) {
        char *text = cJSON_PrintUnformatted(item);
        (void)snprintf(bytes, STEP_BYTES, "%s", text);
        free(text);
        return weft_json(bytes);
    }
    (void)snprintf(bytes, STEP_BYTES, "%s", item->valuestring);
    if (strcmp(item->string, "string") == 0)
        return weft_string(bytes);
    size_t count = strlen(bytes) / 2;
    for (size_t i = 0; i < count; i++) {
        char digits[3] = {item->valuestring[2 * i], item->valuestring[2 * i + 1], '\0'};
        bytes[i] = (char)strtoul(digits, NULL, 16);
    }
    return weft_binary(bytes, count);
}

struct weft_value typed_value(const cJSON *typed)
{
    static char bytes[STEP_BYTES];
    return read_value(typed, bytes);
}

struct weft_value value_of(const cJSON *step, const char *key)
{
    static char expected[STEP_BYTES]; /* a step can have an expected value as well */
    const cJSON *typed = cJSON_GetObjectItemCaseSensitive(step, key);
    return strcmp(key, "if_value") == 0 ? read_value(typed, expected) : typed_value(typed);
}

bool failed(cJSON *answer, enum weft_error error, struct weft_text text)
{
    if (error == WEFT_OK)
        return false;
    cJSON_AddStringToObject(answer, "error", weft_error_name(error));
    cJSON_AddBoolToObject(answer, "may_have_run", weft_may_have_run(error));
    add_text(answer, "text", text);
    return true;
}

bool has_failed(cJSON *answer, enum weft_error error)
{
    return failed(answer, error, (struct weft_text){0});
}

void add_app_code(cJSON *answer, const struct weft_client *weft)
{
    if (*weft_received_app_code(weft) != '\0')
        cJSON_AddStringToObject(answer, "app_code", weft_received_app_code(weft));
}

void print_line(const cJSON *line)
{
    char *text = cJSON_PrintUnformatted(line);
    (void)printf("%s\n", text);
    (void)fflush(stdout);
    free(text);
}
