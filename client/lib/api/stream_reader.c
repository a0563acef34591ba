/* stream_reader.c - delivers the pieces of streams, and acknowledges them.
 *
 * Pieces are delivered from the frame that brought them. Only those of a paused stream are copied,
 * into one buffer that the window bounds.
 *
 * (S1) A callback may pause, resume or cancel its stream, but only `advance` and the failure of a
 *      closing client free one.
 * (S2) A callback may destroy the client, which frees the slots: check is_destroyed after each.
 * (S3) A callback may throw. Its piece then counts as taken, and the next poll continues. */
#include "client/lib/api/stream_reader.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/lib/client.h"
#include "client/lib/core/arguments.h"
#include "client/lib/core/calls.h"
#include "client/lib/core/headers.h"
#include "client/lib/core/last_error.h"
#include "client/lib/core/nested.h"
#include "common/array.h"
#include "proto/response_stream.h"

static_assert((int)WEFT_WINDOW_BYTES_DEFAULT == (int)STREAM_WINDOW_BYTES_DEFAULT &&
              (int)WEFT_WINDOW_BYTES_MAX == (int)STREAM_WINDOW_BYTES_MAX);

enum stream_state : uint8_t { STREAM_BACKOFF, STREAM_SENT, STREAM_RECEIVING, STREAM_ENDED };

/* The pieces of one message that are not delivered yet. */
struct batch {
    struct span body;
    uint64_t end_offset;
    uint8_t type;
};

/* Precedes the body of a batch in the buffer of a paused stream. */
struct held_header {
    uint64_t end_offset;
    uint32_t body_bytes, type;
};

/* What further attempts of wait_ms need. */
struct attempts {
    struct request fields; /* points into `memory`, as the body does */
    struct span body;
    uint64_t until_ns;
    uint64_t parent_ns; /* the deadline of a parent in another context; UINT64_MAX: none */
    uint32_t pause_ms;
    uint8_t memory[];
};

struct stream_reader {
    struct weft_client *client;
    struct slot *slot;
    struct list_node link, ready_link;
    weft_piece_fn *piece;
    weft_stream_result_fn *end;
    void *user;
    enum stream_state state;
    bool is_paused;
    bool is_plain;
    bool is_cancelled; /* by the program, so the remaining pieces are dropped */
    bool is_suspect;   /* messages may have been lost since its last one */
    uint32_t window_bytes, timeout_ms;
    uint64_t total_ns;  /* when the total timeout expires; UINT64_MAX: never */
    uint64_t active_ns; /* since when the program has been waiting for the next piece */
    uint64_t received, consumed, acknowledged; /* offsets */
    struct attempts *attempts;                 /* NULL: no further one */
    struct {
        uint8_t *data;
        size_t begin, end, capacity;
        struct batch first; /* its header has been read; points into `data` */
    } held;
    uint8_t *headers;
    size_t headers_bytes;
    char *reason;
    struct app_code app_code;
    struct weft_stream_result result; /* `pieces` counts all along; no message yet */
};

static void free_reader(struct stream_reader *reader)
{
    free(reader->attempts);
    free(reader->held.data);
    free(reader->headers);
    free(reader->reason);
    free(reader);
}

void stream_reader_clear(struct stream_readers *readers)
{
    for (struct list_node *node = readers->all.first, *next; node != nullptr; node = next) {
        next = node->next;
        free_reader(CONTAINER_OF(node, struct stream_reader, link));
    }
    *readers = (struct stream_readers){};
}

static void schedule(struct stream_reader *reader)
{
    struct weft_client *client = reader->client;
    if (!list_has(&client->streams.ready, &reader->ready_link))
        list_append(&client->streams.ready, &reader->ready_link);
    reactor_make_ready(client->context, client);
}

/* Queues a message without a body, unless the request's connection is gone or closing. */
static bool send_control(const struct stream_reader *reader, const struct schema *schema,
                         const void *fields, enum kind kind)
{
    struct weft_client *client = reader->client;
    const struct slot *slot = reader->slot;
    if (slot->route == SLOT_LOST || !client_accepts_calls(client))
        return true;
    reactor_make_ready(client->context, client);
    return send_buffer_put(&client_connection(client, slot->route)->buffer, schema, fields,
                           (uint8_t)kind, slot_table_number(slot), (struct span){});
}

/* ---- the end ---- */

/* Records the outcome. */
static void set_ended(struct stream_reader *reader, enum weft_error outcome, struct span reason)
{
    struct weft_stream_result *result = &reader->result;
    result->is_incomplete =
        outcome != WEFT_OK && (result->is_incomplete || reader->received > 0 || reader->is_plain);
    if (result->is_incomplete && !weft_may_have_run(outcome))
        outcome = outcome == WEFT_REJECTED ? WEFT_HANDLER_ERROR : WEFT_OUTCOME_UNKNOWN;
    result->outcome = outcome;
    result->took_us = (reactor_now_ns() - reader->slot->started_ns) / 1000;
    last_error_store_reason(&reader->reason, reason);
    reader->state = STREAM_ENDED;
    timer_heap_cancel(&reader->slot->timer);
}

/* Ends a stream that the node has not ended. */
static void give_up(struct stream_reader *reader, enum weft_error outcome, const char *reason)
{
    if (reader->state == STREAM_SENT || reader->state == STREAM_RECEIVING)
        (void)send_control(reader, nullptr, nullptr, KIND_CANCEL);
    set_ended(reader, outcome, span_text(reason));
}

/* Ends a stream of which a part is missing or unusable, even if that is its first. */
static void break_off(struct stream_reader *reader, const char *reason)
{
    reader->result.is_incomplete = true;
    give_up(reader, WEFT_OUTCOME_UNKNOWN, reason);
}

static void cancel_reader(struct stream_reader *reader)
{
    give_up(reader, WEFT_CANCELLED, weft_error_sentence(WEFT_CANCELLED));
    reader->is_cancelled = true;
}

static void cancel_slot(struct slot *slot)
{
    cancel_reader(slot->user);
    schedule(slot->user);
}

static void cancel_child(struct child_link *child)
{
    cancel_slot(CONTAINER_OF(child, struct slot, child));
}

static void free_finished(struct stream_reader **reader)
{
    (*reader)->client->context->received.headers = (struct span){};
    app_code_clear(&(*reader)->client->context->app_code);
    free_reader(*reader);
}

/* Calls the end callback, and frees the stream. */
static void finish(struct stream_reader *finished)
{
    __attribute__((cleanup(free_finished))) struct stream_reader *reader = finished;
    struct weft_client *client = reader->client;
    struct weft_stream_result result = reader->result;
    char message[TEXT_BYTES_MAX + 64];
    result.message = client_text(span_text(reader->reason));
    if (result.is_incomplete) {
        (void)snprintf(message, sizeof message,
                       "the stream is incomplete after %" PRIu64 " pieces: %s", result.pieces,
                       reader->reason != nullptr ? reader->reason
                                                 : weft_error_sentence(result.outcome));
        result.message = client_text(span_text(message));
    }
    list_remove(&client->streams.all, &reader->link);
    list_remove(&client->streams.ready, &reader->ready_link);
    slot_table_release(&client->slots, reader->slot);
    client->context->received.headers = span_of(reader->headers, reader->headers_bytes);
    if (result.outcome == WEFT_REJECTED || result.outcome == WEFT_HANDLER_ERROR)
        client->context->app_code = reader->app_code; /* a cancellation may have replaced it */
    if (reader->end != nullptr)
        reader->end(client, &result, reader->user);
}

/* ---- delivery ---- */

static bool may_deliver(const struct stream_reader *reader)
{
    return !reader->is_paused && !reader->is_cancelled && !reader->client->is_destroyed &&
           !reader->client->is_closing;
}

static bool has_held(const struct stream_reader *reader)
{
    return reader->held.first.body.bytes > 0 || reader->held.begin < reader->held.end;
}

/* Makes room for more bytes behind the held ones. Those that were delivered are reclaimed once they
 * are the majority, so that no byte is moved often. */
static bool reserve_held(struct stream_reader *reader, size_t bytes)
{
    auto held = &reader->held;
    size_t first_bytes = held->first.body.bytes;
    size_t delivered = held->begin - first_bytes;
    if (delivered > 0 && 2 * delivered >= held->end) {
        memmove(held->data, held->data + delivered, held->end - delivered);
        held->begin -= delivered;
        held->end -= delivered;
    }
    bool has_room = ARRAY_RESERVE(held->data, &held->capacity, held->end + bytes);
    if (first_bytes > 0)
        held->first.body.data = held->data + held->begin - first_bytes;
    return has_room;
}

/* Appends a batch to the buffer. If is_bare, its body is a single value without a length. */
static void hold(struct stream_reader *reader, const struct batch *batch, bool is_bare)
{
    const struct held_header header = {
        .end_offset = batch->end_offset,
        .body_bytes = (uint32_t)batch->body.bytes + (is_bare ? STREAM_LENGTH_BYTES : 0),
        .type = batch->type,
    };
    size_t bytes = sizeof header + header.body_bytes;
    struct writer writer;
    if (!reserve_held(reader, bytes)) {
        break_off(reader, "the caller has run out of memory");
        return;
    }
    writer_init(&writer, reader->held.data + reader->held.end, bytes);
    writer_span(&writer, span_of(&header, sizeof header));
    if (is_bare)
        writer_u32(&writer, (uint32_t)batch->body.bytes);
    writer_span(&writer, batch->body);
    reader->held.end += bytes;
}

/* Makes the next held batch the first. Returns false if there is none. */
static bool take_held(struct stream_reader *reader)
{
    auto held = &reader->held;
    struct held_header header;
    if (held->begin == held->end)
        return false;
    memcpy(&header, held->data + held->begin, sizeof header);
    held->first = (struct batch){
        .body = span_of(held->data + held->begin + sizeof header, header.body_bytes),
        .end_offset = header.end_offset,
        .type = (uint8_t)header.type,
    };
    held->begin += sizeof header + header.body_bytes;
    return true;
}

/* Calls the program for the pieces of a batch, and removes them from it. */
static void deliver(struct stream_reader *reader, struct batch *batch)
{
    struct weft_client *client = reader->client;
    struct weft_context *context = client->context;
    struct weft_piece piece = {.stream = slot_table_number(reader->slot),
                               .is_plain = reader->is_plain};
    struct span bytes;
    context->received.headers = span_of(reader->headers, reader->headers_bytes);
    while (may_deliver(reader) && response_stream_next(&batch->body, &bytes)) {
        piece.index = reader->result.pieces++;
        calls_value_decode(&piece.value, batch->type, bytes);
        if (batch->body.bytes == 0)
            reader->consumed = batch->end_offset;
        if (reader->piece != nullptr)
            reader->piece(client, &piece, reader->user);
        reactor_after_callback(context);
    }
    context->received.headers = (struct span){};
}

static void acknowledge(struct stream_reader *reader)
{
    const struct stream_ack ack = {.consumed = reader->consumed};
    if (2 * (reader->consumed - reader->acknowledged) < reader->window_bytes)
        return;
    reader->acknowledged = reader->consumed;
    if (!send_control(reader, &stream_ack_schema, &ack, KIND_STREAM_ACK)) {
        break_off(reader, "the caller has run out of memory");
        schedule(reader);
    }
}

/* A delivery in progress. `reader` is NULL after a normal return. */
struct delivery {
    struct stream_reader *reader;
    struct batch batch; /* if it is in a frame */
};

/* Cleanup handler, for (S3). */
static void save_delivery(struct delivery *delivery)
{
    struct stream_reader *reader = delivery->reader;
    if (reader == nullptr || reader->client->is_destroyed)
        return;
    if (delivery->batch.body.bytes > 0)
        hold(reader, &delivery->batch, false);
    schedule(reader);
}

/* Delivers what the program takes: the held pieces, those of `batch`, and the end. */
static void advance(struct stream_reader *reader, struct batch batch)
{
    __attribute__((cleanup(save_delivery))) struct delivery delivery = {reader, batch};
    struct weft_client *client = reader->client;
    while (may_deliver(reader) && (reader->held.first.body.bytes > 0 || take_held(reader)))
        deliver(reader, &reader->held.first);
    if (may_deliver(reader))
        deliver(reader, &delivery.batch);
    delivery.reader = nullptr;
    if (client->is_destroyed)
        return;
    if (delivery.batch.body.bytes > 0 && !reader->is_cancelled)
        hold(reader, &delivery.batch, false);
    if (reader->state == STREAM_RECEIVING) {
        reader->active_ns = reactor_callback_ns(client->context);
        acknowledge(reader);
    } else if (reader->state == STREAM_ENDED &&
               (reader->is_cancelled || (may_deliver(reader) && !has_held(reader)))) {
        finish(reader);
    }
}

void stream_reader_poll(struct weft_client *client)
{
    struct list *ready = &client->streams.ready;
    reactor_before_callbacks(client->context, reactor_now_ns());
    for (unsigned left = ready->count; left > 0 && ready->first != nullptr && !client->is_destroyed;
         left--) {
        struct stream_reader *reader = CONTAINER_OF(ready->first, struct stream_reader, ready_link);
        list_remove(ready, &reader->ready_link);
        advance(reader, (struct batch){});
    }
}

/* ---- timeouts and attempts ---- */

static void set_timer(const struct stream_reader *reader, uint64_t due_ns)
{
    due_ns = due_ns < reader->total_ns ? due_ns : reader->total_ns;
    reactor_set_timer(reader->client->context, &reader->slot->timer,
                      due_ns + client_ms_to_ns(CLIENT_GRACE_MS));
}

/* Returns the milliseconds until a later time, rounded up. */
static uint32_t ms_until(uint64_t then_ns, uint64_t now_ns)
{
    return (uint32_t)((then_ns - now_ns - 1) / 1000000U + 1);
}

/* Returns when the parent's deadline ends the attempts; UINT64_MAX: never. */
static uint64_t parent_deadline_ns(const struct stream_reader *reader)
{
    const struct slot *parent = reader->slot->is_linked ? reader->slot->child.parent : nullptr;
    return parent != nullptr ? nested_deadline_ns(parent) : reader->attempts->parent_ns;
}

static enum weft_error send_again(struct stream_reader *reader, uint64_t now_ns)
{
    struct weft_client *client = reader->client;
    struct slot *slot = reader->slot;
    struct request fields = reader->attempts->fields;
    struct span body = reader->attempts->body;
    uint64_t parent_ns = parent_deadline_ns(reader);
    if (now_ns >= parent_ns || now_ns >= reader->total_ns)
        return WEFT_TIMEOUT;
    if (parent_ns - now_ns < client_ms_to_ns(fields.timeout_ms))
        fields.timeout_ms = ms_until(parent_ns, now_ns);
    if (fields.total_ms > 0)
        fields.total_ms = ms_until(reader->total_ns, now_ns);
    fields.parent = 0;
    enum weft_error error = WEFT_OK;
    if (slot->is_linked && slot->child.parent != nullptr)
        error = nested_inherit(client, slot->child.parent, &fields.timeout_ms, &fields);
    if (error == WEFT_OK)
        error = calls_check(client, message_measure(&request_schema, &fields) + body.bytes);
    if (error != WEFT_OK)
        return error;
    if (!send_buffer_put(&client->connection.buffer, &request_schema, &fields, KIND_REQUEST,
                         slot_table_number(slot), body))
        return WEFT_OVERLOADED;
    slot->route = SLOT_CURRENT;
    reader->state = STREAM_SENT;
    reader->timeout_ms = fields.timeout_ms;
    set_timer(reader, now_ns + client_ms_to_ns(fields.timeout_ms));
    reactor_make_ready(client->context, client);
    return WEFT_OK;
}

/* Schedules another attempt if the outcome and wait_ms allow one. Returns whether it has. */
static bool back_off(struct stream_reader *reader, unsigned outcome)
{
    struct attempts *attempts = reader->attempts;
    if (attempts == nullptr || (outcome != ERROR_NO_HANDLER && outcome != ERROR_CLUSTER_ROUTING))
        return false;
    uint64_t now_ns = reactor_now_ns(), next_ns = now_ns + client_ms_to_ns(attempts->pause_ms);
    if (now_ns >= attempts->until_ns || next_ns >= parent_deadline_ns(reader) ||
        next_ns >= reader->total_ns || !client_accepts_calls(reader->client))
        return false;
    if (attempts->pause_ms < CALLS_RETRY_PAUSE_MAX_MS)
        attempts->pause_ms *= 2;
    reader->state = STREAM_BACKOFF;
    reactor_set_timer(reader->client->context, &reader->slot->timer,
                      next_ns < attempts->until_ns ? next_ns : attempts->until_ns);
    return true;
}

/* Returns when a gap times out here. The node times the gaps, but its verdict cannot arrive without
 * a connection, and may be among lost messages. */
static uint64_t gap_end_ns(const struct stream_reader *reader, uint64_t now_ns)
{
    bool is_cut_off = reader->is_suspect ||
                      (reader->slot->route == SLOT_CURRENT && reader->client->state != CLIENT_OPEN);
    bool is_waiting = !reader->is_paused && !has_held(reader);
    return (is_cut_off && is_waiting ? reader->active_ns : now_ns) +
           client_ms_to_ns(reader->timeout_ms);
}

static void on_timer(struct timer *timer, uint64_t now_ns)
{
    struct stream_reader *reader = ((struct slot *)timer)->user;
    enum weft_error error = WEFT_TIMEOUT;
    if (reader->state == STREAM_BACKOFF) {
        error = send_again(reader, now_ns);
    } else if (reader->state == STREAM_RECEIVING && now_ns < reader->total_ns &&
               now_ns < gap_end_ns(reader, now_ns)) {
        set_timer(reader, gap_end_ns(reader, now_ns));
        error = WEFT_OK;
    }
    if (error == WEFT_OK)
        return;
    give_up(reader, error, weft_error_sentence(error));
    advance(reader, (struct batch){});
}

void stream_reader_on_gap(struct weft_client *client)
{
    for (struct list_node *node = client->streams.all.first; node != nullptr; node = node->next)
        CONTAINER_OF(node, struct stream_reader, link)->is_suspect = true;
}

/* ---- messages of the node ---- */

static struct stream_reader *find_reader(const struct weft_client *client, uint64_t number)
{
    const struct slot *slot = slot_table_find(&client->slots, number, SLOT_STREAM);
    return slot == nullptr ? nullptr : slot->user;
}

static bool is_in_flight(const struct stream_reader *reader)
{
    return reader->state == STREAM_SENT || reader->state == STREAM_RECEIVING;
}

/* Replaces the headers, unless there are none. Returns false without memory. */
static bool store_headers(struct stream_reader *reader, struct span headers)
{
    if (headers.bytes == 0)
        return true;
    uint8_t *copy = realloc(reader->headers, headers.bytes);
    if (copy == nullptr)
        return false;
    reader->headers = memcpy(copy, headers.data, headers.bytes);
    reader->headers_bytes = headers.bytes;
    return true;
}

static const char LOST[] = "pieces were lost while the connection was interrupted";

/* Checks and counts a STREAM_DATA. Returns why the stream cannot go on, or NULL. */
static const char *admit_data(struct stream_reader *reader, const struct message *message,
                              struct batch *batch)
{
    struct stream_data data;
    if (schema_decode(&stream_data_schema, message->fields, &data) != ERROR_OK ||
        response_stream_count(data.type, message->body) == 0)
        return "the node has sent malformed pieces";
    if (data.offset != reader->received)
        return LOST;
    if (data.offset - reader->acknowledged >= reader->window_bytes)
        return "the node has sent pieces beyond the window";
    if (data.offset == 0 && !store_headers(reader, data.headers))
        return "the caller has run out of memory";
    if (reader->state == STREAM_SENT) {
        free(reader->attempts);
        reader->attempts = nullptr;
        reader->state = STREAM_RECEIVING;
    }
    reader->is_suspect = false;
    reader->received += response_stream_cost(message->body.bytes);
    *batch = (struct batch){message->body, reader->received, data.type};
    return nullptr;
}

void stream_reader_on_data(struct weft_client *client, const struct message *message)
{
    struct stream_reader *reader = find_reader(client, message->correlation);
    struct batch batch = {};
    if (reader == nullptr || !is_in_flight(reader) || client->is_closing)
        return;
    const char *fault = admit_data(reader, message, &batch);
    if (fault != nullptr)
        break_off(reader, fault);
    advance(reader, batch);
}

static void take_response(struct stream_reader *reader, const struct response *response,
                          struct span body)
{
    bool is_ok = response->outcome == ERROR_OK;
    uint64_t offset = response->is_stream ? response->offset : 0;
    reader->result.is_incomplete = offset > 0;
    if (reader->state == STREAM_SENT && offset == 0 && back_off(reader, response->outcome))
        return;
    set_ended(reader, (enum weft_error)response->outcome, response->message);
    app_code_store(&reader->app_code, response->app_code);
    if (!store_headers(reader, response->headers)) {
        break_off(reader, "the caller has run out of memory");
    } else if (is_ok && offset != reader->received) {
        break_off(reader, LOST);
    } else if (is_ok && !response->is_stream) {
        reader->is_plain = true;
        hold(reader, &(struct batch){.body = body, .type = response->type}, true);
    }
}

bool stream_reader_on_response(struct weft_client *client, const struct message *message)
{
    struct stream_reader *reader = find_reader(client, message->correlation);
    struct response response;
    if (reader == nullptr || !is_in_flight(reader))
        return reader != nullptr;
    if (schema_decode(&response_schema, message->fields, &response) == ERROR_OK)
        take_response(reader, &response, message->body);
    else
        set_ended(reader, WEFT_INVALID_MESSAGE, span_text("the response is malformed"));
    advance(reader, (struct batch){});
    return true;
}

/* Handles ERROR, and the end of the connection or the session. */
static void on_reply(struct slot *slot, const struct client_error *reply)
{
    struct stream_reader *reader = slot->user;
    struct weft_client *client = slot->client;
    if (client->is_destroyed || reply->code == ERROR_OK)
        return;
    if (client->is_closing)
        cancel_reader(reader);
    else if (is_in_flight(reader)
                 ? !back_off(reader, reply->code)
                 : reader->state == STREAM_BACKOFF && client->state == CLIENT_CLOSED)
        set_ended(reader, (enum weft_error)reply->code, reply->text);
    advance(reader, (struct batch){});
}

/* ---- the program's calls ---- */

/* Copies bytes to the writer, and returns the copy. */
static struct span copy_span(struct writer *writer, struct span bytes)
{
    struct span copy = span_of(writer->next, bytes.bytes);
    writer_span(writer, bytes);
    return copy;
}

static struct attempts *attempts_new(const struct request *fields, struct span body,
                                     uint32_t wait_ms)
{
    size_t bytes = fields->path.bytes + fields->affinity.bytes + fields->headers.bytes + body.bytes;
    struct attempts *attempts = malloc(sizeof *attempts + bytes);
    struct writer writer;
    if (attempts == nullptr)
        return nullptr;
    *attempts = (struct attempts){
        .fields = *fields,
        .until_ns = reactor_now_ns() + client_ms_to_ns(wait_ms),
        .parent_ns = UINT64_MAX,
        .pause_ms = CALLS_RETRY_PAUSE_MS,
    };
    writer_init(&writer, attempts->memory, bytes);
    attempts->fields.path = copy_span(&writer, fields->path);
    attempts->fields.affinity = copy_span(&writer, fields->affinity);
    attempts->fields.headers = copy_span(&writer, fields->headers);
    attempts->body = copy_span(&writer, body);
    return attempts;
}

/* Sends the first attempt, and adds the stream to the client. */
static enum weft_error start_reader(struct stream_reader *reader, const struct call *call)
{
    struct weft_client *client = reader->client;
    const struct request *fields = call->fields;
    enum weft_error error = calls_send(client, call, &reader->slot);
    if (error != WEFT_OK)
        return error;
    struct slot *slot = reader->slot;
    slot->of.cancel = cancel_slot;
    slot->timer.fire = on_timer;
    reader->state = STREAM_SENT;
    reader->window_bytes = fields->window;
    reader->timeout_ms = fields->timeout_ms;
    reader->total_ns =
        fields->total_ms == 0 ? UINT64_MAX : slot->started_ns + client_ms_to_ns(fields->total_ms);
    set_timer(reader, slot->started_ns + client_ms_to_ns(fields->timeout_ms));
    list_append(&client->streams.all, &reader->link);
    if (call->parent == nullptr)
        return WEFT_OK;
    nested_adopt(call->parent, client, &slot->child, cancel_child);
    slot->is_linked = slot->child.is_stream = true;
    if (reader->attempts != nullptr && slot->child.parent == nullptr)
        reader->attempts->parent_ns = nested_deadline_ns(call->parent);
    return WEFT_OK;
}

static const struct weft_stream_options defaults;

/* Validates the arguments, and sets the request's fields other than its headers. */
static enum weft_error describe_request(const struct weft_client *client, const char *path,
                                        const struct weft_value *value,
                                        const struct weft_stream_options *options,
                                        struct call *call, struct request *fields)
{
    const struct weft_call_options *basic = &options->call;
    if (memcmp(options->reserved, defaults.reserved, sizeof defaults.reserved) != 0)
        return last_error_set(client, WEFT_INVALID_ARGUMENT,
                              "the reserved stream options are not 0; zero the struct first");
    if (options->window_bytes > STREAM_WINDOW_BYTES_MAX)
        return last_error_set(client, WEFT_INVALID_ARGUMENT,
                              "window_bytes is %" PRIu32 "; the maximum is %d",
                              options->window_bytes, STREAM_WINDOW_BYTES_MAX);
    if (!arguments_normalize_path(path, &fields->path))
        return last_error_path(client, path);
    fields->to = (struct session_id){.instance = basic->to.instance, .serial = basic->to.serial};
    fields->affinity = span_text(basic->affinity);
    fields->is_idempotent = basic->is_idempotent;
    fields->timeout_ms =
        basic->timeout_ms > 0 ? basic->timeout_ms : client->options.request_timeout_ms;
    fields->window =
        options->window_bytes > 0 ? options->window_bytes : STREAM_WINDOW_BYTES_DEFAULT;
    fields->total_ms = options->total_timeout_ms;
    enum weft_error error =
        calls_value_check(client, value, call->number, &fields->type, &call->body);
    if (error == WEFT_OK && call->parent != nullptr)
        error = nested_inherit(client, call->parent, &fields->timeout_ms, fields);
    call->timeout_ms = fields->timeout_ms;
    return error;
}

enum weft_error weft_stream(struct weft_client *client, const char *path,
                            const struct weft_value *value,
                            const struct weft_stream_options *options, weft_piece_fn *piece,
                            weft_stream_result_fn *end, void *user, uint64_t *stream)
{
    struct request fields = {};
    struct header_block headers;
    struct stream_reader *reader = malloc(sizeof *reader);
    struct call call = {
        .slot_kind = SLOT_STREAM,
        .kind = KIND_REQUEST,
        .schema = &request_schema,
        .fields = &fields,
        .on_reply = on_reply,
        .user = reader,
    };
    if (reader == nullptr)
        return WEFT_OVERLOADED;
    *reader = (struct stream_reader){.client = client, .piece = piece, .end = end, .user = user};
    options = options == nullptr ? &defaults : options;
    enum weft_error error = calls_prepare(client, &options->call, false, &call.parent, &headers);
    fields.headers = headers.groups;
    if (error == WEFT_OK)
        error = describe_request(client, path, value, options, &call, &fields);
    if (error == WEFT_OK && options->call.wait_ms > 0 && session_id_is_none(fields.to) &&
        (reader->attempts = attempts_new(&fields, call.body, options->call.wait_ms)) == nullptr)
        error = WEFT_OVERLOADED;
    if (error == WEFT_OK)
        error = start_reader(reader, &call);
    headers_clear(&headers);
    if (error != WEFT_OK)
        free_reader(reader);
    else if (stream != nullptr)
        *stream = slot_table_number(reader->slot);
    return error;
}

static enum weft_error set_paused(struct weft_client *client, uint64_t stream, bool is_paused)
{
    struct stream_reader *reader = find_reader(client, stream);
    if (reader == nullptr)
        return last_error_set(client, WEFT_INVALID_ARGUMENT, "the stream has already ended");
    if (reader->is_paused && !is_paused) {
        reader->active_ns = reactor_now_ns();
        schedule(reader);
    }
    reader->is_paused = is_paused;
    return WEFT_OK;
}

enum weft_error weft_stream_pause(struct weft_client *client, uint64_t stream)
{
    return set_paused(client, stream, true);
}

enum weft_error weft_stream_resume(struct weft_client *client, uint64_t stream)
{
    return set_paused(client, stream, false);
}

void stream_reader_abandon(struct weft_client *client, weft_stream_result_fn *end)
{
    for (struct list_node *node = client->streams.all.first; node != nullptr; node = node->next) {
        struct stream_reader *reader = CONTAINER_OF(node, struct stream_reader, link);
        if (reader->end != end)
            continue;
        reader->end = nullptr;
        cancel_slot(reader->slot);
    }
}
