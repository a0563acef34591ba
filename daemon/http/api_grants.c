/* Only the shape of the JSON is checked here. The core validates principals, names, values,
 * revisions and counts, so that all interfaces report them alike. */
#include "daemon/http/api_grants.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/units.h"
#include "daemon/http/json_slice.h"
#include "daemon/http/json_write.h"
#include "proto/grant.h"

enum {
    BODY_BYTES_MAX = CLIENT_MESSAGE_BYTES_MAX - 64, /* the rest is for the header and the verb */
    /* The worst case is a value of one digit and its comma, which become a group of 7 bytes. */
    GROUP_BYTES_PER_JSON_BYTE = 4,
};

static const char no_memory[] = "the node has no memory for the call";
static const char too_large[] = "the encoded records exceed 1 MiB; send fewer in each call";

/* ---- writing ---- */

/* Groups nest three deep, and each level is encoded from the finished level below it. */
struct encoder {
    uint8_t *texts; /* free space for decoded strings */
    uint8_t *values, *lists;
    size_t capacity; /* of each level */
};

static struct span written_by(const struct writer *writer, const uint8_t *start)
{
    return span_of(start, (size_t)(writer->next - start));
}

static bool is_integer(struct span json)
{
    for (size_t i = *json.data == '-' ? 1 : 0; i < json.bytes; i++) {
        if (json.data[i] < '0' || json.data[i] > '9')
            return false;
    }
    return true;
}

/* Reads a string, or an integer as its digits, because database keys are often integers. */
static bool take_identifier(struct encoder *encoder, struct span json, struct span *text)
{
    *text = json;
    return is_integer(json) || json_slice_take_text(json, &encoder->texts, text);
}

static bool take_name(struct encoder *encoder, struct span unquoted, struct span *name)
{
    return json_slice_take_text(span_of(unquoted.data - 1, unquoted.bytes + 2), &encoder->texts,
                                name);
}

static bool read_revision(struct span json, uint64_t *revision)
{
    char digits[UNITS_TEXT_BYTES];
    return json.bytes < sizeof digits &&
           snprintf(digits, sizeof digits, "%.*s", (int)json.bytes, (const char *)json.data) > 0 &&
           units_parse_number(digits, revision);
}

/* The following functions return NULL, or an error message. */

static const char *encode_values(struct encoder *encoder, struct span json, struct span *groups)
{
    static const char wrong[] = "each grant must be a list of strings or integers, such as [\"7\"]";
    struct writer writer;
    struct span element;
    if (*json.data != '[')
        return wrong;
    writer_init(&writer, encoder->values, encoder->capacity);
    while (json_slice_next_element(&json, &element)) {
        struct grant_value value;
        if (!take_identifier(encoder, element, &value.value))
            return wrong;
        schema_group_encode(&grant_value_schema, &value, &writer);
    }
    *groups = written_by(&writer, encoder->values);
    return writer.is_bad ? too_large : NULL;
}

static const char *encode_lists(struct encoder *encoder, struct span json, struct span *groups)
{
    static const char wrong[] = "grants must be an object, such as {\"channel\": [\"7\"]}";
    struct writer writer;
    struct span name, values;
    if (*json.data == '[') /* PHP and Lua encode an empty map as [] */
        return json_slice_next_element(&json, &values) ? wrong : NULL;
    if (*json.data != '{')
        return wrong;
    writer_init(&writer, encoder->lists, encoder->capacity);
    while (json_slice_next_member(&json, &name, &values)) {
        struct grant_list list;
        if (!take_name(encoder, name, &list.name))
            return wrong;
        const char *errmsg = encode_values(encoder, values, &list.values);
        if (errmsg != NULL)
            return errmsg;
        schema_group_encode(&grant_list_schema, &list, &writer);
    }
    *groups = written_by(&writer, encoder->lists);
    return writer.is_bad ? too_large : NULL;
}

/* `grants` is required, because a record without it would revoke everything. */
static const char *encode_record(struct encoder *encoder, struct span json, struct writer *writer)
{
    static const char wrong[] =
        "a record must have exactly the fields principal, revision and grants";
    struct span principal = {0}, revision = {0}, grants = {0}, name, value;
    struct grant_record record = {0};
    if (*json.data != '{')
        return wrong;
    while (json_slice_next_member(&json, &name, &value)) {
        if (!take_name(encoder, name, &name))
            return wrong;
        struct span *field = span_equal(name, span_text("principal"))  ? &principal
                             : span_equal(name, span_text("revision")) ? &revision
                             : span_equal(name, span_text("grants"))   ? &grants
                                                                       : NULL;
        if (field == NULL || field->data != NULL)
            return wrong;
        *field = value;
    }
    if (principal.data == NULL || revision.data == NULL || grants.data == NULL)
        return wrong;
    if (!take_identifier(encoder, principal, &record.principal))
        return "principal must be a string or an integer";
    if (!read_revision(revision, &record.revision))
        return "revision must be an integer from 1 to 2^52";
    const char *errmsg = encode_lists(encoder, grants, &record.grants);
    if (errmsg != NULL)
        return errmsg;
    schema_group_encode(&grant_record_schema, &record, writer);
    return writer->is_bad ? too_large : NULL;
}

static const char *encode_records(struct encoder *encoder, struct span json,
                                  struct api_message *message)
{
    struct writer writer;
    struct span record;
    writer_init(&writer, message->memory, encoder->capacity);
    for (unsigned index = 0; json_slice_next_element(&json, &record); index++) {
        const char *errmsg = encode_record(encoder, record, &writer);
        if (errmsg == NULL)
            continue;
        (void)snprintf((char *)message->memory, encoder->capacity, "records[%u]: %s", index,
                       errmsg);
        return (const char *)message->memory;
    }
    message->body = written_by(&writer, message->memory);
    return NULL;
}

const char *api_grants_encode_set(const struct api_params *params, struct api_message *message)
{
    struct span json = params->records;
    if (json_slice_first_char(json) != '[')
        return "records must be a list, such as "
               "[{\"principal\": \"42\", \"revision\": 1, \"grants\": {\"channel\": [\"7\"]}}]";
    api_routes_command(message, COMMAND_SET_GRANTS);
    message->is_repeatable = true;
    size_t capacity = GROUP_BYTES_PER_JSON_BYTE * json.bytes + PARAMS_ERRMSG_BYTES;
    if (capacity > BODY_BYTES_MAX)
        capacity = BODY_BYTES_MAX;
    message->memory = malloc(capacity);
    uint8_t *scratch = malloc(2 * capacity + json.bytes);
    const char *errmsg = no_memory;
    if (message->memory != NULL && scratch != NULL) {
        struct encoder encoder = {.values = scratch,
                                  .lists = scratch + capacity,
                                  .texts = scratch + 2 * capacity,
                                  .capacity = capacity};
        errmsg = encode_records(&encoder, json, message);
    }
    free(scratch);
    return errmsg;
}

/* ---- listing ---- */

const char *api_grants_encode_list(const struct api_params *params, struct api_message *message)
{
    const struct grant_query query = {.principal = params->principal, .after = params->after};
    struct writer writer;
    if (api_params_have(params, PARAM_PRINCIPAL) && query.principal.bytes == 0)
        return "principal is empty; omit it to list all records";
    if (api_params_have(params, PARAM_LIMIT) && params->limit == 0)
        return "limit must be at least 1";
    if (query.principal.bytes + query.after.bytes > BODY_BYTES_MAX / 2)
        return "principal or after is too long";
    api_routes_command(message, COMMAND_GRANTS)->limit = (uint32_t)params->limit;
    size_t bytes = 4 + schema_measure(&grant_query_schema, &query);
    message->memory = malloc(bytes);
    if (message->memory == NULL)
        return no_memory;
    writer_init(&writer, message->memory, bytes);
    schema_group_encode(&grant_query_schema, &query, &writer);
    message->body = written_by(&writer, message->memory);
    return NULL;
}

/* ---- responses ---- */

static void add_grants(struct bytebuf *out, struct span lists)
{
    struct grant_list list;
    struct grant_value value;
    enum error error;
    json_write_open(out, "grants", '{');
    while (schema_group_next(&grant_list_schema, &lists, &list, &error)) {
        json_write_key(out, list.name);
        json_write_open(out, NULL, '[');
        while (schema_group_next(&grant_value_schema, &list.values, &value, &error))
            json_write_text(out, NULL, value.value);
        json_write_close(out, "]");
    }
    json_write_close(out, "}");
}

static void add_records(struct bytebuf *out, const char *name, struct span rows, bool with_grants)
{
    struct grant_record record;
    enum error error;
    json_write_open(out, name, '[');
    while (schema_group_next(&grant_record_schema, &rows, &record, &error)) {
        json_write_open(out, NULL, '{');
        json_write_text(out, "principal", record.principal);
        json_write_number(out, "revision", record.revision);
        if (with_grants)
            add_grants(out, record.grants);
        json_write_close(out, "}");
    }
    json_write_close(out, "]");
}

void api_grants_render_set(struct bytebuf *out, const struct message *reply,
                           const struct api_params *params)
{
    struct result result;
    (void)params;
    if (schema_decode(&result_schema, reply->fields, &result) == ERROR_OK)
        json_write_number(out, "applied", result.applied);
    add_records(out, "stale", reply->body, false);
}

void api_grants_render_list(struct bytebuf *out, const struct message *reply,
                            const struct api_params *params)
{
    struct result result;
    (void)params;
    if (schema_decode(&result_schema, reply->fields, &result) == ERROR_OK) {
        json_write_number(out, "total", result.total);
        json_write_bool(out, "more", !result.is_complete);
    }
    add_records(out, "records", reply->body, true);
}
