/* fuzz_http_call.c - reads any bytes as a call of the HTTP API: its name, one field of its address,
 * and its body, each on a line. What is wrong is told in UTF-8. What is sent is valid. */
#include "daemon/http/api_batch.h"
#include "daemon/http/api_emit.h"
#include "proto/grant.h"
#include "proto/kind.h"
#include "proto/value.h"

#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void need(bool holds)
{
    if (!holds)
        abort();
}

/* Takes the next line. */
static struct span line_take(struct span *rest)
{
    size_t bytes = 0;
    while (bytes < rest->bytes && rest->data[bytes] != '\n')
        bytes++;
    struct span line = span_of(rest->data, bytes);
    bytes += bytes < rest->bytes;
    *rest = span_of(rest->data + bytes, rest->bytes - bytes);
    return line;
}

static void check_records(struct span records)
{
    struct grant_record record;
    struct grant_list list;
    struct grant_value value;
    enum error error = ERROR_OK;
    need(records.bytes < CLIENT_MESSAGE_BYTES_MAX);
    while (schema_group_next(&grant_record_schema, &records, &record, &error)) {
        while (schema_group_next(&grant_list_schema, &record.grants, &list, &error)) {
            while (schema_group_next(&grant_value_schema, &list.values, &value, &error))
                continue;
            need(error == ERROR_OK);
        }
        need(error == ERROR_OK);
    }
    need(error == ERROR_OK);
}

/* An accepted EMIT is within the limits, and is valid JSON when a stream delivers it. */
static void check_emit(const struct api_message *message)
{
    const struct emit *emit = &message->of.emit;
    const struct emit_delivery delivery = {
        .path = emit->path, .type = emit->type, .headers = emit->headers, .clears = emit->clears};
    struct span headers = emit->headers;
    struct emit_header header;
    struct bytebuf json = {0};
    enum error error = ERROR_OK;
    need(headers.bytes <= EMIT_HEADERS_BYTES_MAX && emit->delivery < EMIT_LEVELS);
    need(value_validate(emit->type, message->body) == NULL);
    while (schema_group_next(&emit_header_schema, &headers, &header, &error))
        continue;
    need(error == ERROR_OK);
    bytebuf_reset(&json);
    api_emit_add_delivery(&json, &delivery, message->body);
    const char *problem = value_validate(VALUE_JSON, span_of(json.data, json.bytes));
    need(problem == NULL || problem == value_too_deep);
    bytebuf_clear(&json);
}

/* Valid JSON equals itself with a blank behind it, which makes the comparison parse both. */
static void check_comparison(struct span body)
{
    struct bytebuf padded = {0};
    bytebuf_append(&padded, body.data, body.bytes);
    bytebuf_append(&padded, " ", 1);
    need(value_is_equal(VALUE_JSON, body, span_of(padded.data, padded.bytes)) ==
         (value_validate(VALUE_JSON, body) == NULL));
    bytebuf_clear(&padded);
}

static void parse_batch(const struct api_params *given)
{
    struct api_request call = {.params = *given, .cluster_key = "0123456789abcdef0123456789abcdef"};
    char why[PARAMS_ERRMSG_BYTES];
    need(api_batch_new(&call) > 0);
    const char *fault = api_batch_parse(&call, why);
    need(fault == NULL || span_is_text(span_text(fault)));
    api_batch_destroy(&call.batch);
}

static void call_make(const struct api_route *kind, const struct api_params *given)
{
    struct api_message message = {0};
    const char *fault = kind->encode(given, &message);
    if (fault == NULL && message.kind == KIND_SET)
        need(value_validate(message.of.set.type, message.body) == NULL);
    if (fault == NULL && message.kind == KIND_REQUEST)
        need(value_validate(message.of.request.type, message.body) == NULL);
    if (fault == NULL && message.kind == KIND_EMIT)
        check_emit(&message);
    if (api_params_have(given, PARAM_WRITES))
        parse_batch(given);
    unsigned verb = fault == NULL && message.kind == KIND_COMMAND ? message.of.command.verb : 0;
    need(fault == NULL || span_is_text(span_text(fault)));
    if (verb == COMMAND_SET_GRANTS) {
        check_records(message.body);
    } else if (verb == COMMAND_GRANTS) {
        struct grant_query query;
        enum error error;
        need(schema_group_next(&grant_query_schema, &message.body, &query, &error));
    } else if (verb != 0) {
        struct property property;
        enum error error = ERROR_OK;
        while (schema_group_next(&property_schema, &message.body, &property, &error))
            continue;
        need(error == ERROR_OK);
    }
    api_routes_clear(&message);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char name[32] = "", why[PARAMS_ERRMSG_BYTES] = "";
    struct api_params given = {0};
    struct span rest = span_of(data, size), call = line_take(&rest), field = line_take(&rest);
    check_comparison(rest);
    if (call.bytes >= sizeof name)
        return 0;
    memcpy(name, call.data, call.bytes);
    const struct api_route *kind = api_routes_find(name);
    if (kind == NULL)
        return 0;
    const uint8_t *equals = field.bytes == 0 ? NULL : memchr(field.data, '=', field.bytes);
    size_t before = equals == NULL ? 0 : (size_t)(equals - field.data);
    bool is_good =
        equals == NULL ||
        api_params_read_argument(&given, span_of(field.data, before),
                                 span_of(equals + 1, field.bytes - before - 1), kind->allowed, why);
    is_good = is_good && api_params_read_object(&given, rest, kind->allowed, why);
    need(is_good || span_is_text(span_text(why)));
    if (is_good && (given.names & kind->needed) == kind->needed)
        call_make(kind, &given);
    api_params_clear(&given);
    return 0;
}
