/* node_streams.c - records and sends the messages of streams. */
#include "tests/unit/client/node_streams.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/emit.h"
#include "proto/request.h"
#include "proto/response_stream.h"
#include "tests/unit/client/node.h"

#define TEXT(span) (int)(span).bytes, (span).bytes == 0 ? "" : (const char *)(span).data

enum { SHOWN_BYTES_MAX = 8 };

__attribute__((format(printf, 2, 3))) static void note(struct node *node, const char *format, ...)
{
    size_t used = strlen(node->streams.log);
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(node->streams.log + used, sizeof node->streams.log - used, format, arguments);
    va_end(arguments);
}

static void note_headers(struct node *node, struct span headers)
{
    struct emit_header header;
    enum error error;
    while (schema_group_next(&emit_header_schema, &headers, &header, &error))
        note(node, " %.*s=%.*s", TEXT(header.name), TEXT(header.value));
    note(node, ";");
}

static void note_data(struct node *node, const struct message *message)
{
    struct stream_data data;
    struct span body = message->body, piece;
    if (schema_decode(&stream_data_schema, message->fields, &data) != ERROR_OK ||
        response_stream_count(data.type, body) == 0)
        abort();
    note(node, "DATA@%" PRIu64, data.offset);
    for (char separator = ' '; response_stream_next(&body, &piece); separator = ',') {
        if (piece.bytes > SHOWN_BYTES_MAX || data.type > VALUE_STRING)
            note(node, "%c(%zu)", separator, piece.bytes);
        else
            note(node, "%c%.*s", separator, TEXT(piece));
    }
    note_headers(node, data.headers);
}

static void note_response(struct node *node, const struct message *message)
{
    struct response response;
    if (schema_decode(&response_schema, message->fields, &response) != ERROR_OK ||
        (response.is_stream && (response.type != 0 || message->body.bytes > 0)))
        abort();
    if (response.is_stream)
        note(node, "END@%" PRIu64, response.offset);
    else
        note(node, "PLAIN");
    note(node, " %s%s%.*s", weft_error_name((enum weft_error)response.outcome),
         response.message.bytes > 0 ? " " : "", TEXT(response.message));
    note_headers(node, response.headers);
}

void node_streams_note(struct node *node, const struct message *message)
{
    struct stream_ack ack;
    struct request request;
    if (message->kind == KIND_STREAM_DATA) {
        note_data(node, message);
    } else if (message->kind == KIND_RESPONSE) {
        note_response(node, message);
    } else if (message->kind == KIND_CANCEL) {
        note(node, "CANCEL;");
    } else if (message->kind == KIND_STREAM_ACK &&
               schema_decode(&stream_ack_schema, message->fields, &ack) == ERROR_OK) {
        note(node, "ACK %" PRIu64 ";", ack.consumed);
    } else if (message->kind == KIND_REQUEST &&
               schema_decode(&request_schema, message->fields, &request) == ERROR_OK) {
        node->streams.window = request.window;
        node->streams.total_ms = request.total_ms;
    }
}

uint64_t node_streams_send(struct node *node, uint64_t correlation, uint64_t offset,
                           const char *text)
{
    const struct stream_data data = {.type = VALUE_STRING, .offset = offset};
    uint8_t body[256];
    struct writer writer;
    writer_init(&writer, body, sizeof body);
    for (; *text != '\0'; text++) {
        writer_u32(&writer, 1);
        writer_span(&writer, span_of(text, 1));
    }
    size_t bytes = sizeof body - writer.left;
    node_say(node, 0, &stream_data_schema, &data, KIND_STREAM_DATA, correlation,
             span_of(body, bytes));
    return offset + response_stream_cost(bytes);
}

void node_streams_end(struct node *node, uint64_t correlation, uint64_t offset, unsigned outcome)
{
    const struct response response = {
        .outcome = (uint16_t)outcome,
        .message = span_text(outcome == ERROR_OK ? "" : "no paper"),
        .is_stream = true,
        .offset = offset,
    };
    node_say(node, 0, &response_schema, &response, KIND_RESPONSE, correlation, (struct span){});
}
