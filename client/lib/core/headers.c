/* headers.c - converts between struct weft_header and groups of struct emit_header. */
#include "client/lib/core/headers.h"

#include <stdlib.h>

#include "client/lib/client.h"
#include "client/lib/core/last_error.h"
#include "client/lib/core/query.h"
#include "proto/emit.h"
#include "proto/request.h"

struct weft_header weft_header_of(const char *name, const char *value)
{
    return (struct weft_header){client_text(span_text(name)), client_text(span_text(value))};
}

bool weft_next_header(struct weft_rows *rows, struct weft_header *header)
{
    struct emit_header row;
    if (!query_next_row(&emit_header_schema, rows, &row))
        return false;
    if (row.name.bytes == 0) /* a program may send the header on, and NULL is no name */
        row.name = span_text("");
    *header = (struct weft_header){client_text(row.name), client_text(row.value)};
    return true;
}

struct weft_rows weft_received_headers(const struct weft_client *client)
{
    const struct weft_context *context = client->context;
    return context->is_progressing ? client_rows(context->received.headers)
                                   : client->wait_result.headers;
}

static struct emit_header wire_header(const struct weft_header *header)
{
    return (struct emit_header){span_of(header->name.data, header->name.bytes),
                                span_of(header->value.data, header->value.bytes)};
}

static bool is_valid_header(struct emit_header header)
{
    if (header.name.data == NULL || (header.value.data == NULL && header.value.bytes > 0))
        return false;
    return span_is_text(header.name) &&
           (span_is_text(header.value) || span_equal(header.name, span_text(":correlation")));
}

enum weft_error headers_measure(const struct weft_client *client, const struct weft_header *headers,
                                size_t count, size_t *bytes)
{
    *bytes = 0;
    for (size_t i = 0; i < count; i++) {
        if (headers == NULL || !is_valid_header(wire_header(&headers[i])))
            return last_error_set(client, WEFT_INVALID_ARGUMENT,
                                  "header %zu is NULL, has a NUL, or is not valid UTF-8", i);
        const struct emit_header header = wire_header(&headers[i]);
        *bytes += 4 + schema_measure(&emit_header_schema, &header);
    }
    return WEFT_OK;
}

struct span headers_write(const struct weft_header *headers, size_t count, uint8_t *to,
                          size_t bytes)
{
    struct writer writer;
    writer_init(&writer, to, bytes);
    for (size_t i = 0; headers != NULL && i < count; i++) {
        const struct emit_header header = wire_header(&headers[i]);
        schema_group_encode(&emit_header_schema, &header, &writer);
    }
    return span_of(to, bytes);
}

enum weft_error headers_encode(const struct weft_client *client, struct header_block *block,
                               const struct weft_header *headers, size_t count)
{
    size_t bytes = 0;
    block->groups = (struct span){0};
    block->memory = NULL;
    enum weft_error error = headers_measure(client, headers, count, &bytes);
    if (error != WEFT_OK || bytes == 0)
        return error;
    if (bytes > REQUEST_HEADERS_BYTES_MAX)
        return last_error_set(client, WEFT_INVALID_ARGUMENT,
                              "the headers exceed %d KiB, the limit of a request or response",
                              REQUEST_HEADERS_BYTES_MAX / 1024);
    for (size_t i = 0; headers != NULL && i < count; i++) {
        if (request_is_reserved_header(wire_header(&headers[i]).name))
            return last_error_set(client, WEFT_INVALID_ARGUMENT,
                                  "header %zu has a reserved name: it begins with : or weft-", i);
    }
    if (bytes > sizeof block->small && (block->memory = malloc(bytes)) == NULL)
        return WEFT_OVERLOADED;
    block->groups =
        headers_write(headers, count, block->memory == NULL ? block->small : block->memory, bytes);
    return WEFT_OK;
}

void headers_clear(struct header_block *block)
{
    free(block->memory);
    block->memory = NULL;
}
