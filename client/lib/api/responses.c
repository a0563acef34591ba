/* responses.c - a handler's answers to its requests. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/lib/api/concurrency.h"
#include "client/lib/api/handlers.h"
#include "client/lib/client.h"
#include "client/lib/core/app_code.h"
#include "client/lib/core/calls.h"
#include "client/lib/core/headers.h"
#include "client/lib/core/last_error.h"
#include "client/lib/core/reactor.h"
#include "client/lib/core/send_buffer.h"

/* Returns the RESPONSE that ends a request with a writer. An answer that would make the stream look
 * complete, or not executed, becomes a failure. */
static struct response final_response(const struct slot *slot, const struct response *answer)
{
    const struct stream_writer *writer = slot->writer;
    struct response response = *answer;
    response.is_stream = writer->offset > 0 || (writer->is_ending && answer->outcome == ERROR_OK);
    response.offset = writer->offset;
    if (!response.is_stream)
        return response;
    response.type = 0;
    response.is_overloaded = false;
    if (answer->outcome == ERROR_OK && !writer->is_ending)
        response.message = span_text("the handler sent a response after pieces; a stream ends with "
                                     "weft_stream_end");
    if (answer->outcome != ERROR_OK || !writer->is_ending)
        response.outcome = ERROR_HANDLER_ERROR;
    return response;
}

/* Queues the RESPONSE of a request with a writer, with the first headers before those of the
 * answer. Not inlined, to keep plain responses fast. */
__attribute__((noinline)) static enum weft_error
complete_stream(struct slot *slot, const struct response *answer, struct span body)
{
    struct weft_client *client = slot->client;
    struct stream_writer *writer = slot->writer;
    struct response response = final_response(slot, answer);
    bool is_valid = response.outcome == answer->outcome || answer->outcome != ERROR_OK;
    size_t headers_bytes = writer->headers_bytes + answer->headers.bytes;
    writer->is_ending = false;
    body.bytes = response.is_stream ? 0 : body.bytes;
    if (answer->headers.bytes > 0) {
        uint8_t *headers = realloc(writer->headers, headers_bytes);
        if (headers == nullptr)
            return WEFT_LIMIT_REACHED;
        memcpy(headers + writer->headers_bytes, answer->headers.data, answer->headers.bytes);
        writer->headers = headers;
    }
    response.headers = span_of(writer->headers, headers_bytes);
    if (headers_bytes > REQUEST_HEADERS_BYTES_MAX ||
        message_measure(&response_schema, &response) + body.bytes > client->message_bytes_max)
        return WEFT_LIMIT_REACHED;
    reactor_make_ready(client->context, client);
    if (!send_buffer_put(&client_connection(client, slot->route)->buffer, &response_schema,
                         &response, KIND_RESPONSE, slot->of.correlation, body))
        return WEFT_LIMIT_REACHED;
    enum weft_error error = handlers_answered(&client->slots, slot);
    if (error != WEFT_OK || is_valid)
        return error;
    return last_error_set(client, WEFT_INVALID_ARGUMENT, "%s", (const char *)response.message.data);
}

/* Answers a request that waits, and frees its slot. */
static enum weft_error complete_request(struct weft_client *client, uint64_t responder,
                                        const struct response *response, struct span body)
{
    struct slot *slot = handlers_slot(client, responder, SLOT_INCOMING);
    reactor_claim(client->context);
    if (slot == NULL || client->is_disowned)
        return WEFT_CANCELLED;
    struct response timed;
    if (slot->user != nullptr) {
        timed = *response;
        concurrency_set_times(slot, &timed);
        response = &timed;
    }
    if (slot_table_writer(slot) != nullptr)
        return complete_stream(slot, response, body);
    const struct schema *schema = &response_schema;
    const void *fields = response;
    const struct response *last = field_cache_last(&client->context->sent_response, schema);
    bool is_last = last != NULL && response->type == last->type &&
                   (response->outcome | last->outcome | response->headers.bytes |
                    last->headers.bytes | response->run_us | last->run_us) == 0;
    field_cache_encode(&client->context->sent_response, &schema, &fields, is_last);
    if (message_measure(schema, fields) + body.bytes > client->message_bytes_max)
        return WEFT_LIMIT_REACHED;
    reactor_make_ready(client->context, client);
    if (!send_buffer_put(&client_connection(client, slot->route)->buffer, schema, fields,
                         KIND_RESPONSE, slot->of.correlation, body))
        return WEFT_LIMIT_REACHED;
    return handlers_answered(&client->slots, slot);
}

/* Fails a request whose response is invalid, with the last error as the reason. Many handlers
 * ignore the result of their call, which would leave their callers waiting. */
static enum weft_error fail_invalid(struct weft_client *client, uint64_t responder)
{
    char errmsg[LAST_ERROR_BYTES + 32];
    (void)snprintf(errmsg, sizeof errmsg, "the handler's response: %s",
                   client->context->last_error);
    struct response response = {.outcome = ERROR_HANDLER_ERROR, .message = span_text(errmsg)};
    if (!span_is_text(response.message)) /* the reason may quote the invalid bytes */
        response.message = span_text("the handler's response is invalid");
    enum weft_error error = complete_request(client, responder, &response, (struct span){0});
    return error == WEFT_OK ? WEFT_INVALID_ARGUMENT : error;
}

enum weft_error weft_respond(struct weft_client *client, uint64_t responder,
                             const struct weft_value *value)
{
    /* Constants, because complete_request compares them: reading fresh stores is slow. */
    static const struct response of_type[] = {
        [VALUE_JSON] = {.type = VALUE_JSON},     [VALUE_STRING] = {.type = VALUE_STRING},
        [VALUE_BINARY] = {.type = VALUE_BINARY}, [VALUE_INT64] = {.type = VALUE_INT64},
        [VALUE_DOUBLE] = {.type = VALUE_DOUBLE},
    };
    struct span body;
    uint8_t scratch[8], type;
    if (calls_value_check(client, value, scratch, &type, &body) != WEFT_OK)
        return fail_invalid(client, responder);
    return complete_request(client, responder, &of_type[type], body);
}

static const struct weft_response_options response_defaults;

/* Sets the outcome, and an error's message and code. Sets the last error on failure. */
static enum weft_error set_outcome(const struct weft_client *client, struct response *response,
                                   const struct weft_response_options *options)
{
    enum weft_error error = app_code_of_options(client, options, &response->app_code);
    if (error != WEFT_OK || options->outcome == WEFT_OK)
        return error;
    response->is_overloaded = options->outcome == WEFT_OVERLOADED;
    response->outcome = response->is_overloaded ? ERROR_REJECTED : (uint16_t)options->outcome;
    if (options->outcome != WEFT_REJECTED && options->outcome != WEFT_HANDLER_ERROR &&
        !response->is_overloaded)
        return last_error_set(client, WEFT_INVALID_ARGUMENT,
                              "the outcome must be WEFT_OK, WEFT_REJECTED, WEFT_HANDLER_ERROR or "
                              "WEFT_OVERLOADED");
    response->message = span_truncated(span_text(options->message), TEXT_BYTES_MAX);
    if (!span_is_text(response->message))
        return last_error_set(client, WEFT_INVALID_ARGUMENT, "the message is not valid UTF-8");
    return WEFT_OK;
}

enum weft_error weft_respond_with(struct weft_client *client, uint64_t responder,
                                  const struct weft_value *value,
                                  const struct weft_response_options *options)
{
    struct response response = {0};
    struct header_block headers;
    struct span body = {0};
    uint8_t scratch[8];
    options = options == NULL ? &response_defaults : options;
    if (set_outcome(client, &response, options) != WEFT_OK ||
        (options->outcome == WEFT_OK &&
         calls_value_check(client, value, scratch, &response.type, &body) != WEFT_OK))
        return fail_invalid(client, responder);
    enum weft_error error =
        headers_encode(client, &headers, options->headers, options->headers_count);
    if (error != WEFT_OK)
        return error == WEFT_INVALID_ARGUMENT ? fail_invalid(client, responder)
                                              : WEFT_LIMIT_REACHED;
    response.headers = headers.groups;
    error = complete_request(client, responder, &response, body);
    headers_clear(&headers);
    return error;
}

enum weft_error weft_reject(struct weft_client *client, uint64_t responder, const char *text)
{
    const struct weft_response_options options = {.outcome = WEFT_REJECTED, .message = text};
    return weft_respond_with(client, responder, NULL, &options);
}

enum weft_error weft_fail(struct weft_client *client, uint64_t responder, const char *text)
{
    const struct weft_response_options options = {.outcome = WEFT_HANDLER_ERROR, .message = text};
    return weft_respond_with(client, responder, NULL, &options);
}
