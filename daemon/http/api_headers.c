/* api_headers.c - converts the headers of messages, requests and responses to and from JSON. */
#include "daemon/http/api_headers.h"

#include <sodium.h>
#include <stdlib.h>
#include <strings.h>

#include "daemon/http/api_values.h"
#include "daemon/http/json_base64.h"
#include "daemon/http/json_slice.h"
#include "daemon/http/json_write.h"

enum { TRACE_GROUPS_BYTES_MAX = sizeof(struct trace_context) + 128 }; /* with names and framing */

/* The only header whose value is binary. In JSON it is base64. */
static const char correlation[] = ":correlation";

static const char malformed_headers[] =
    "headers must be an object of strings, or a list of [name, value] pairs";

/* Reads the next header of an object or a list of pairs, as two JSON values. In a malformed pair,
 * the value is left empty. Returns false at the end. */
static bool next_header(struct span *rest, bool is_object, struct span *name, struct span *value)
{
    struct span pair, excess;
    if (is_object) {
        if (!json_slice_next_member(rest, name, value))
            return false;
        *name = span_of(name->data - 1, name->bytes + 2);
        return true;
    }
    if (!json_slice_next_element(rest, &pair))
        return false;
    if (*pair.data != '[' || !json_slice_next_element(&pair, name) ||
        !json_slice_next_element(&pair, value) || json_slice_next_element(&pair, &excess))
        *value = (struct span){0};
    return true;
}

/* Encodes one header. texts: scratch space, twice as large as the header's JSON. */
static const char *encode_header(struct span name, struct span value, uint8_t *texts,
                                 struct writer *writer)
{
    struct emit_header header;
    if (value.bytes == 0 || !json_slice_take_text(name, &texts, &header.name) ||
        !json_slice_take_text(value, &texts, &header.value))
        return malformed_headers;
    if (span_equal(header.name, span_text(correlation)) &&
        !json_base64_decode(header.value, texts, &header.value))
        return "the header :correlation must be base64";
    if (header.name.bytes + header.value.bytes > writer->left ||
        sizeof(uint32_t) + schema_measure(&emit_header_schema, &header) > writer->left)
        return "headers are limited to 32 KiB, or 3 KiB for an emit with retain";
    schema_group_encode(&emit_header_schema, &header, writer);
    return NULL;
}

static bool has_header(struct span groups, const char *name)
{
    struct emit_header header;
    enum error error;
    while (schema_group_next(&emit_header_schema, &groups, &header, &error)) {
        if (header.name.bytes == strlen(name) &&
            strncasecmp((const char *)header.name.data, name, header.name.bytes) == 0)
            return true;
    }
    return false;
}

/* Encodes a header unless it is empty. Returns false if it does not fit. */
static bool encode_text(const char *name, const char *value, struct writer *writer)
{
    const struct emit_header header = {.name = span_text(name), .value = span_text(value)};
    if (sizeof(uint32_t) + schema_measure(&emit_header_schema, &header) > writer->left)
        return false;
    if (header.value.bytes > 0)
        schema_group_encode(&emit_header_schema, &header, writer);
    return true;
}

/* A tracestate belongs to its traceparent, so the body's own parent excludes both. Instrumentation
 * adds these headers without the caller's knowledge, so they never make a call fail. */
static void encode_trace(const struct trace_context *trace, struct span own, struct writer *writer)
{
    if (!has_header(own, "traceparent") && encode_text("traceparent", trace->parent, writer) &&
        !has_header(own, "tracestate"))
        (void)encode_text("tracestate", trace->state, writer);
}

const char *api_headers_encode(const struct api_params *params, struct api_message *message,
                               struct span *groups)
{
    bool has_own = api_params_have(params, PARAM_HEADERS);
    if (!has_own && params->trace == nullptr)
        return NULL;
    struct span rest = has_own ? params->headers : span_text("{}"), name = {0}, value = {0};
    char first = json_slice_first_char(rest);
    if (first != '{' && first != '[')
        return malformed_headers;
    /* A group is less than three times as large as its JSON, `"":"",` at the least. */
    size_t wanted = 3 * rest.bytes + (params->trace == nullptr ? 0 : TRACE_GROUPS_BYTES_MAX);
    size_t limit = params->retain ? EMIT_RETAINED_HEADERS_BYTES_MAX : EMIT_HEADERS_BYTES_MAX;
    size_t capacity = wanted < limit ? wanted : limit;
    struct writer writer;
    message->headers = malloc(capacity + 2 * rest.bytes);
    if (message->headers == NULL)
        return "the node has no memory for the headers";
    writer_init(&writer, message->headers, capacity);
    const char *problem = NULL;
    while (problem == NULL && next_header(&rest, first == '{', &name, &value))
        problem = encode_header(name, value, message->headers + capacity, &writer);
    if (problem == NULL && params->trace != nullptr)
        encode_trace(params->trace, span_of(message->headers, capacity - writer.left), &writer);
    *groups = span_of(message->headers, capacity - writer.left);
    return problem;
}

void api_headers_add(struct bytebuf *out, struct span groups)
{
    struct emit_header header;
    enum error error;
    if (groups.bytes == 0)
        return;
    json_write_open(out, "headers", '[');
    while (schema_group_next(&emit_header_schema, &groups, &header, &error)) {
        json_write_open(out, NULL, '[');
        json_write_text(out, NULL, header.name);
        if (span_equal(header.name, span_text(correlation)) || !span_is_text(header.value))
            json_base64_write(out, header.value);
        else
            json_write_text(out, NULL, header.value);
        json_write_close(out, "]");
    }
    json_write_close(out, "]");
}
