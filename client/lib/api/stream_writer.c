/* stream_writer.c - queues a handler's pieces, as far as the caller's window allows. They go
 * straight into the send buffer, where a piece joins the previous one if that has not left yet. */
#include "client/lib/api/stream_writer.h"

#include <stdlib.h>
#include <string.h>

#include "client/lib/api/concurrency.h"
#include "client/lib/api/handlers.h"
#include "client/lib/client.h"
#include "client/lib/core/calls.h"
#include "client/lib/core/headers.h"
#include "client/lib/core/last_error.h"
#include "client/lib/core/nested.h"
#include "proto/response_stream.h"

/* Returns the slot of a request whose caller still waits, or NULL. */
static struct slot *find_waiting(const struct weft_client *client, uint64_t responder)
{
    struct slot *slot = slot_table_find(&client->slots, responder, SLOT_INCOMING);
    reactor_claim(client->context);
    if (slot == nullptr || slot->is_cancelled || slot->route == SLOT_LOST || client->is_disowned)
        return nullptr;
    return slot;
}

bool weft_stream_is_accepted(const struct weft_client *client, uint64_t responder)
{
    const struct slot *slot = find_waiting(client, responder);
    return slot != nullptr && slot->window_bytes > 0;
}

/* Fails the request with the last error as the reason, and returns `error`. */
static enum weft_error fail_request(const struct slot *slot, enum weft_error error)
{
    char reason[LAST_ERROR_BYTES];
    memcpy(reason, slot->client->context->last_error, sizeof reason);
    if (slot_table_writer(slot) != nullptr)
        slot->writer->has_failed = true;
    (void)weft_fail(slot->client, slot_table_number(slot), reason);
    return error;
}

static enum weft_error fail_without_memory(const struct slot *slot)
{
    return fail_request(slot, last_error_set(slot->client, WEFT_LIMIT_REACHED,
                                             "the handler has run out of memory"));
}

/* Gives the request a writer unless it has one. Fails the request if that is impossible. */
static enum weft_error open_writer(struct slot *slot)
{
    if (slot_table_writer(slot) != nullptr)
        return WEFT_OK;
    if (slot->window_bytes > 0)
        return slot_table_add_writer(&slot->client->slots, slot) ? WEFT_OK
                                                                 : fail_without_memory(slot);
    enum { PATH_SHOWN_BYTES = 160 }; /* the rest of the sentence must fit, too */
    const char *path = handlers_path_of(slot);
    struct span shown =
        span_truncated(span_text(path == nullptr ? "this path" : path), PATH_SHOWN_BYTES);
    return fail_request(slot, last_error_set(slot->client, WEFT_INVALID_ARGUMENT,
                                             "the handler of %.*s streams its response; call it "
                                             "with stream() instead of request()",
                                             (int)shown.bytes, (const char *)shown.data));
}

static enum weft_error store_headers(struct slot *slot, struct span headers)
{
    struct stream_writer *writer = slot->writer;
    if (writer->offset > 0)
        return fail_request(slot, last_error_set(slot->client, WEFT_INVALID_ARGUMENT,
                                                 "the handler set headers after its first piece; "
                                                 "pass them to weft_stream_end instead"));
    uint8_t *copy = realloc(writer->headers, headers.bytes + 1);
    if (copy == nullptr)
        return fail_without_memory(slot);
    if (headers.bytes > 0)
        memcpy(copy, headers.data, headers.bytes);
    writer->headers = copy;
    writer->headers_bytes = headers.bytes;
    return WEFT_OK;
}

enum weft_error weft_stream_set_headers(struct weft_client *client, uint64_t responder,
                                        const struct weft_header *headers, size_t headers_count)
{
    struct slot *slot = find_waiting(client, responder);
    struct header_block block;
    if (slot == nullptr)
        return WEFT_CANCELLED;
    enum weft_error error = headers_encode(client, &block, headers, headers_count);
    if (error != WEFT_OK)
        return error == WEFT_INVALID_ARGUMENT ? fail_request(slot, error)
                                              : fail_without_memory(slot);
    if ((error = open_writer(slot)) == WEFT_OK)
        error = store_headers(slot, block.groups);
    headers_clear(&block);
    return error;
}

static bool has_space(const struct slot *slot)
{
    return slot->writer->offset - slot->writer->consumed < slot->window_bytes;
}

/* Limits the wait for space if the node's CANCEL may have been lost. Otherwise there is no limit,
 * because the caller may pause for any time. */
static void watch_suspect(struct slot *slot)
{
    if (slot->writer->is_suspect && !has_space(slot))
        handlers_set_deadline(slot, nested_gap_ms(slot) + CLIENT_GRACE_MS);
}

/* Queues a piece as a message of its own. */
static enum weft_error put_message(struct slot *slot, struct send_buffer *buffer, uint8_t type,
                                   struct span piece)
{
    struct weft_client *client = slot->client;
    struct stream_writer *writer = slot->writer;
    bool is_first = writer->offset == 0;
    const struct stream_data fields = {
        .type = type,
        .offset = writer->offset,
        .headers = span_of(writer->headers, is_first ? writer->headers_bytes : 0),
    };
    size_t body_bytes = STREAM_LENGTH_BYTES + piece.bytes;
    if (piece.bytes > client->message_bytes_max ||
        message_measure(&stream_data_schema, &fields) + body_bytes > client->message_bytes_max)
        return fail_request(slot, last_error_set(client, WEFT_LIMIT_REACHED,
                                                 "the handler's piece of %zu bytes is too large: "
                                                 "messages.max_bytes is %u, including the header; "
                                                 "write smaller pieces",
                                                 piece.bytes, client->message_bytes_max));
    if (!send_buffer_put_piece(buffer, &fields, slot->of.correlation, piece))
        return fail_without_memory(slot);
    writer->offset += response_stream_cost(body_bytes);
    writer->type = type;
    if (is_first) { /* the node times the gaps from now on */
        timer_heap_cancel(&slot->timer);
        slot->deadline_ns = SLOT_DEADLINE_STREAMING;
        concurrency_drop_deadline(slot);
    }
    return WEFT_OK;
}

static enum weft_error fail_invalid_piece(const struct slot *slot)
{
    char reason[LAST_ERROR_BYTES];
    memcpy(reason, slot->client->context->last_error, sizeof reason);
    return fail_request(slot, last_error_set(slot->client, WEFT_INVALID_ARGUMENT,
                                             "the handler's piece: %s", reason));
}

enum weft_error weft_stream_write(struct weft_client *client, uint64_t responder,
                                  const struct weft_value *value, weft_space_fn *space, void *user)
{
    struct weft_context *context = client->context;
    struct slot *slot = find_waiting(client, responder);
    uint8_t scratch[8], type;
    struct span piece;
    enum weft_error error = slot == nullptr ? WEFT_CANCELLED : open_writer(slot);
    if (error != WEFT_OK)
        return error;
    struct stream_writer *writer = slot->writer;
    if (!has_space(slot)) {
        writer->space = space;
        writer->user = user;
        watch_suspect(slot);
        return WEFT_OVERLOADED;
    }
    if (calls_value_check(client, value, scratch, &type, &piece) != WEFT_OK)
        return fail_invalid_piece(slot);
    struct send_buffer *buffer = &client_connection(client, slot->route)->buffer;
    if (type == writer->type && send_buffer_join_piece(buffer, slot->of.correlation, piece))
        writer->offset += STREAM_LENGTH_BYTES + piece.bytes;
    else if ((error = put_message(slot, buffer, type, piece)) != WEFT_OK)
        return error;
    reactor_make_ready(context, client);
    if (context->hold_until_ns != 0) /* a slow producer may stay in its callback for long */
        reactor_after_callback(context);
    return WEFT_OK;
}

void weft_stream_flush(struct weft_client *client, uint64_t responder)
{
    const struct slot *slot = find_waiting(client, responder);
    if (slot == nullptr || (slot->route == SLOT_CURRENT && client->state != CLIENT_OPEN))
        return;
    struct connection *connection = client_connection(client, slot->route);
    (void)send_buffer_flush(&connection->buffer, &connection->transport);
    reactor_make_ready(client->context, client); /* its poll ends with transport_check */
}

enum weft_error weft_stream_end(struct weft_client *client, uint64_t responder,
                                const struct weft_response_options *options)
{
    struct slot *slot = find_waiting(client, responder);
    if (slot == nullptr) /* it may still count against a concurrency */
        return weft_fail(client, responder, "the stream was cancelled");
    if (slot_table_writer(slot) != nullptr && slot->writer->has_failed)
        return weft_fail(client, responder, "the handler could not send one of its pieces");
    if (options == nullptr || options->outcome == WEFT_OK) {
        enum weft_error error = open_writer(slot);
        if (error != WEFT_OK)
            return error;
        slot->writer->is_ending = true;
    }
    return weft_respond_with(client, responder, nullptr, options);
}

void stream_writer_on_ack(struct weft_client *client, const struct message *message)
{
    struct slot *slot =
        slot_table_find_writing(&client->slots, message->correlation, client->reading_from);
    struct stream_ack ack;
    if (slot == nullptr || slot->is_cancelled ||
        schema_decode(&stream_ack_schema, message->fields, &ack) != ERROR_OK)
        return;
    struct stream_writer *writer = slot->writer;
    if (ack.consumed <= writer->consumed || ack.consumed > writer->offset)
        return;
    writer->consumed = ack.consumed;
    writer->is_suspect = false;
    timer_heap_cancel(&slot->timer);
    weft_space_fn *space = writer->space;
    if (space == nullptr || !has_space(slot))
        return;
    writer->space = nullptr;
    /* Requests that the callback makes are children of this one. */
    struct weft_context *context = client->context;
    context->received = (struct received){.client = client, .responder = slot_table_number(slot)};
    space(client, slot_table_number(slot), WEFT_OK, writer->user);
    context->received = (struct received){};
}

void stream_writer_on_gap(struct weft_client *client)
{
    uint32_t at = 0;
    for (struct slot *slot; (slot = slot_table_next(&client->slots, &at)) != nullptr;) {
        if (slot->kind != SLOT_INCOMING || slot_table_writer(slot) == nullptr || slot->is_cancelled)
            continue;
        slot->writer->is_suspect = true;
        watch_suspect(slot);
    }
}
