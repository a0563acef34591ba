#include "daemon/http/api_stream.h"

#include <inttypes.h>

#include "daemon/base/held_output.h"
#include "daemon/http/api_headers.h"
#include "daemon/http/api_values.h"
#include "daemon/http/json_write.h"
#include "proto/response_stream.h"

const char *api_stream_encode(const struct api_params *params, struct request *request)
{
    if (params->raw && api_params_have(params, PARAM_STREAM) && !params->stream)
        return "a raw response is always streamed; omit `stream`";
    if (!api_stream_is_wanted(params) && api_params_have(params, PARAM_WINDOW))
        return "window applies to a streamed response; add `stream`";
    if (!api_stream_is_wanted(params))
        return api_params_have(params, PARAM_TOTAL_TIMEOUT)
                   ? "totalTimeout limits a streamed response; add `stream`, or use `timeout`"
                   : nullptr;
    if (api_params_have(params, PARAM_FILTER))
        return "the responses to a filter cannot be streamed; omit `stream` and `raw`";
    if (params->total_timeout_ms > UINT32_MAX)
        return "totalTimeout must be at most 49d";
    if (params->window_bytes > STREAM_WINDOW_BYTES_MAX)
        return "window must be at most 4194304 bytes";
    request->window =
        params->window_bytes == 0 ? STREAM_WINDOW_BYTES_DEFAULT : (uint32_t)params->window_bytes;
    request->total_ms = (uint32_t)params->total_timeout_ms;
    return nullptr;
}

/* Ends the line that begins at `from`. A handler's JSON passes unparsed, and may have line breaks
 * between its tokens. */
static void end_line(struct bytebuf *out, size_t from)
{
    for (char *at = out->data + from, *end = out->data + out->bytes; at < end; at++)
        *at = *at == '\n' || *at == '\r' ? ' ' : *at;
    bytebuf_append(out, "\n", 1);
}

/* Values that do not show their own end, such as numbers, get a line each. */
static void add_raw(struct bytebuf *out, uint8_t type, struct span value)
{
    size_t from = out->bytes;
    if (type == VALUE_INT64 || type == VALUE_DOUBLE) {
        struct bytebuf number = {};
        bytebuf_reset(&number);
        api_values_add(&number, nullptr, type, value);
        bytebuf_append(out, number.data, number.bytes);
        out->has_failed |= number.has_failed;
        bytebuf_clear(&number);
    } else {
        bytebuf_append(out, value.data, value.bytes);
    }
    if (type != VALUE_STRING && type != VALUE_BINARY && !out->has_failed)
        end_line(out, from);
}

static void add_piece(struct api_stream *stream, bool is_raw, uint8_t type, struct span value,
                      struct span headers)
{
    struct bytebuf *out = &stream->output;
    size_t from = out->bytes;
    if (is_raw) {
        add_raw(out, type, value);
    } else {
        bytebuf_append(out, "{", 1);
        api_values_add(out, "value", type, value);
        if (stream->pieces == 0)
            api_headers_add(out, headers);
        bytebuf_append(out, "}", 1);
        if (type == VALUE_JSON && !out->has_failed)
            end_line(out, from);
        else
            bytebuf_append(out, "\n", 1);
    }
    stream->pieces++;
}

/* Adds the last line. error: NULL if the stream is complete. */
static void add_end(struct api_stream *stream, const struct api_error *error, struct span headers)
{
    struct bytebuf *out = &stream->output;
    bytebuf_append(out, "{", 1);
    json_write_bool(out, "isComplete", error == nullptr);
    json_write_number(out, "pieces", stream->pieces);
    if (error != nullptr)
        api_routes_add_reason(out, error);
    api_headers_add(out, headers);
    bytebuf_append(out, "}\n", 2);
}

/* Prepares the output for writing, and returns how much of it is charged. */
static size_t open_output(struct api_stream *stream)
{
    size_t charged_bytes = stream->output.capacity;
    (void)bytebuf_reserve(&stream->output, 1);
    return charged_bytes;
}

bool api_stream_add(struct api_stream *stream, const struct api_params *params,
                    const struct message *message)
{
    struct stream_data data;
    struct span body = message->body, piece;
    if (schema_decode(&stream_data_schema, message->fields, &data) != ERROR_OK ||
        data.offset != stream->offset || response_stream_count(data.type, body) == 0)
        return false;
    size_t charged_bytes = open_output(stream);
    stream->offset += response_stream_cost(body.bytes);
    while (response_stream_next(&body, &piece))
        add_piece(stream, params->raw, data.type, piece, data.headers);
    held_output_charge(stream->output.capacity - charged_bytes);
    return true;
}

bool api_stream_complete(struct api_stream *stream, const struct api_params *params,
                         const struct message *message)
{
    struct response response;
    if (schema_decode(&response_schema, message->fields, &response) != ERROR_OK ||
        (response.is_stream ? response.offset : 0) != stream->offset)
        return false;
    size_t charged_bytes = open_output(stream);
    if (!response.is_stream)
        add_piece(stream, params->raw, response.type, message->body, response.headers);
    if (!params->raw)
        add_end(stream, nullptr, response.headers);
    held_output_charge(stream->output.capacity - charged_bytes);
    return true;
}

void api_stream_fail(struct api_stream *stream, const struct api_params *params,
                     const struct api_error *error)
{
    stream->is_incomplete = true;
    if (params->raw)
        return;
    struct span cause =
        error->errmsg.bytes > 0 ? error->errmsg : span_text(error_description(error->code));
    struct bytebuf text = {};
    bytebuf_reset(&text);
    bytebuf_printf(&text, "the stream is incomplete after %" PRIu64 " pieces: ", stream->pieces);
    bytebuf_append(&text, cause.data, cause.bytes);
    const struct api_error reason = {.code = error->code,
                                     .errmsg = span_of(text.data, text.bytes),
                                     .may_have_run = true,
                                     .app_code = error->app_code};
    size_t charged_bytes = open_output(stream);
    add_end(stream, &reason, error->headers);
    held_output_charge(stream->output.capacity - charged_bytes);
    bytebuf_clear(&text);
}

struct bytebuf api_stream_take(struct api_stream *stream)
{
    struct bytebuf output = stream->output;
    stream->output = (struct bytebuf){};
    stream->taken = stream->offset;
    return output;
}

void api_stream_free(struct bytebuf *output)
{
    if (output->capacity > 0)
        held_output_release(output->capacity);
    bytebuf_clear(output);
}
