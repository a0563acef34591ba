/* response_streams.c - the path of a piece: handler -> its node -> the caller's node -> caller.
 * Fields and body pass unchanged. Flow control is end to end, so a node holds at most a window and
 * one piece of each stream, and a slow caller stops only its handler.
 *
 * (T1) each hop relays a STREAM_DATA only at the offset that it expects, and a RESPONSE as OK only
 *      at the final offset
 * (T2) a request whose stream has begun has no copy, and so is never sent again */
#include "mesh/requests/response_streams.h"

#include "mesh/requests/dispatch.h"
#include "mesh/requests/handler_slots.h"
#include "mesh/requests/responses.h"
#include "mesh/requests/stream_state.h"
#include "proto/response_stream.h"

/* A paused stream has no deadline. If its CANCEL was lost with a link, only a probe ends it. */
constexpr uint64_t PROBE_NS = 5000 * MS_NS;

/* After so long, an acknowledgement is offered again to a queue that had no space for it. */
constexpr uint64_t RETRY_NS = 50 * MS_NS;

static void fail_stream(struct requests *requests, struct inflight *inflight, enum error outcome,
                        const char *why)
{
    dispatch_cancel(requests, inflight, inflight->open);
    responses_end(requests, inflight, outcome, span_text(why));
}

/* Returns whether the caller holds the handler back. */
static bool is_paused(const struct stream_state *stream)
{
    return stream->offset >= stream->granted + stream->window;
}

static void send_ack(struct requests *requests, struct inflight *inflight)
{
    const struct inflight_end *handler = &inflight->ends[INFLIGHT_HANDLER];
    struct stream_state *stream = inflight->stream;
    struct outgoing ack = {.kind = KIND_STREAM_ACK,
                           .correlation = inflight_number(inflight),
                           .schema = &stream_ack_schema,
                           .fields = &(struct stream_ack){stream->granted},
                           .consumes_credit = handler->end_type == INFLIGHT_AT_SESSION};
    bool is_sent;
    if (handler->end_type == INFLIGHT_AT_NODE) {
        is_sent = peers_send(requests->env.peers, &requests->env.peers->slots[handler->slot], &ack);
    } else {
        struct session *session = sessions_at(requests->env.sessions, handler->slot);
        is_sent = session->phase == SESSION_PHASE_OPEN &&
                  dispatch_has_space(requests, session, 0) &&
                  send_queue_send(&session->outbound, &ack) == ERROR_OK;
    }
    if (is_sent)
        stream->passed = stream->granted;
}

static void send_probe(struct requests *requests, const struct inflight *inflight)
{
    const struct inflight_end *caller = &inflight->ends[INFLIGHT_CALLER];
    if (caller->end_type != INFLIGHT_AT_NODE ||
        stream_backlog_has_pieces(&requests->backlogs, inflight))
        return;
    const struct stream_data probe = {.type = VALUE_BINARY, .offset = inflight->stream->offset};
    (void)peers_send(requests->env.peers, &requests->env.peers->slots[caller->slot],
                     &(struct outgoing){.kind = KIND_STREAM_DATA,
                                        .correlation = inflight->caller_correlation,
                                        .schema = &stream_data_schema,
                                        .fields = &probe});
}

/* Passes on what the caller has consumed, and sets the timer to the stream's next event. */
static void advance_stream(struct requests *requests, struct inflight *inflight)
{
    struct context *context = requests->env.context;
    const struct stream_state *stream = inflight->stream;
    if (stream->passed < stream->granted)
        send_ack(requests, inflight);
    uint64_t at_ns = is_paused(stream) ? context->now_ns + PROBE_NS : stream->gap_end_ns;
    if (stream->passed < stream->granted && context->now_ns + RETRY_NS < at_ns)
        at_ns = context->now_ns + RETRY_NS;
    timer_wheel_set(context->deadlines, &inflight->deadline,
                    at_ns < stream->total_end_ns ? at_ns : stream->total_end_ns);
}

/* Ends the stream, and returns true, if its caller has been disconnected for a whole timeout. The
 * session of a crashed program lasts for a minute, and the stream would keep its worker's slot. */
static bool end_if_abandoned(struct requests *requests, struct inflight *inflight)
{
    const struct inflight_end *caller = &inflight->ends[INFLIGHT_CALLER];
    struct stream_state *stream = inflight->stream;
    uint64_t now_ns = requests->env.context->now_ns;
    if (caller->end_type != INFLIGHT_AT_SESSION ||
        sessions_is_attached(sessions_at(requests->env.sessions, caller->slot))) {
        stream->absent_ns = 0;
        return false;
    }
    if (stream->absent_ns == 0)
        stream->absent_ns = now_ns;
    if (now_ns - stream->absent_ns < stream->gap_ms * MS_NS)
        return false;
    fail_stream(requests, inflight, ERROR_TIMEOUT,
                "the caller was disconnected for longer than the timeout");
    return true;
}

/* Replaces the request's timeout once the stream has begun. */
static void stream_due(struct deadline *due)
{
    struct requests *requests = due->owner;
    struct inflight *inflight = CONTAINER_OF(due, struct inflight, deadline);
    const struct stream_state *stream = inflight->stream;
    uint64_t now_ns = requests->env.context->now_ns;
    if (now_ns >= stream->total_end_ns) {
        fail_stream(requests, inflight, ERROR_TIMEOUT, "the stream has reached its total timeout");
    } else if (!is_paused(stream) && now_ns >= stream->gap_end_ns) {
        fail_stream(requests, inflight, ERROR_TIMEOUT, "no further piece before the timeout");
    } else if (!end_if_abandoned(requests, inflight)) {
        if (is_paused(stream))
            send_probe(requests, inflight);
        advance_stream(requests, inflight);
    }
}

/* The first piece is the answer for which the request's timeout has waited. It therefore shows the
 * handler's health and service time, however long the stream then takes. */
static void begin_stream(struct requests *requests, struct inflight *inflight)
{
    struct local_handler *handler =
        local_handlers_of_number(requests->local_handlers, inflight->local_handler);
    if (handler_health_applies(inflight))
        handler_health_served(&requests->health, inflight->handler, inflight->handed_ns, 1);
    if (handler != nullptr)
        handler_slots_stream_began(requests, handler, inflight);
    inflight_drop_copy(requests->table, inflight);
    inflight->is_idempotent = inflight->is_prefetched = false;
    inflight->deadline.expire = stream_due;
    inflight->stream->first_ns = requests->env.context->now_ns;
    if (inflight->ends[INFLIGHT_CALLER].end_type == INFLIGHT_AT_SESSION)
        count(requests->env.context, COUNTER_streams_started);
}

/* Returns why the pieces do not continue the stream, or NULL. */
static const char *check_pieces(const struct stream_state *stream, const struct stream_data *data,
                                uint32_t pieces)
{
    if (stream == nullptr)
        return STREAM_NOT_ASKED_FOR;
    if (data->offset != stream->offset)
        return "the handler has sent pieces at the wrong offset";
    if (data->offset >= stream->passed + stream->window)
        return "the handler has sent pieces beyond the window";
    if (pieces == 0)
        return "the handler has sent malformed pieces";
    if (data->headers.bytes == 0)
        return nullptr;
    return data->offset > 0 ? "only the first piece may have headers"
                            : request_validate_headers(data->headers);
}

/* The request may be part of a pack, if its caller has not asked for a stream. */
static void refuse_pieces(struct requests *requests, struct inflight *inflight, uint64_t number,
                          const char *why)
{
    uint32_t index = number % PACK_MESSAGES_MAX;
    dispatch_cancel(requests, inflight, inflight_mask(index, 1));
    responses_end(requests, inflight_split(requests->table, inflight, index), ERROR_HANDLER_ERROR,
                  span_text(why));
}

void response_streams_refuse(struct requests *requests, const struct session *session,
                             uint64_t number, const char *why)
{
    struct inflight *inflight =
        responses_find_served(requests, INFLIGHT_AT_SESSION, session->slot, number);
    if (inflight != nullptr)
        refuse_pieces(requests, inflight, number, why);
}

static void relay_pieces(struct requests *requests, struct inflight *inflight,
                         const struct message *message, const struct stream_data *data)
{
    struct context *context = requests->env.context;
    struct stream_state *stream = inflight->stream;
    uint32_t pieces = response_stream_count(data->type, message->body);
    const char *why = check_pieces(stream, data, pieces);
    if (why != nullptr) {
        refuse_pieces(requests, inflight, message->correlation, why);
        return;
    }
    if (stream->offset == 0)
        begin_stream(requests, inflight);
    stream->offset += response_stream_cost(message->body.bytes);
    const struct outgoing relayed = {.kind = KIND_STREAM_DATA,
                                     .correlation = inflight->caller_correlation,
                                     .encoded_fields = message->fields,
                                     .body = message->body};
    if ((why = stream_backlog_send(&requests->backlogs, inflight, &relayed)) != nullptr) {
        fail_stream(requests, inflight, ERROR_OUTCOME_UNKNOWN, why);
        return;
    }
    if (inflight->ends[INFLIGHT_CALLER].end_type == INFLIGHT_AT_SESSION) {
        context->counters[COUNTER_stream_pieces] += pieces;
        context->counters[COUNTER_stream_pauses] += is_paused(stream);
    }
    stream->gap_end_ns = context->now_ns + stream->gap_ms * MS_NS;
    if (!end_if_abandoned(requests, inflight))
        advance_stream(requests, inflight);
}

/* Smaller steps than a quarter of the window are not passed on, so that a caller cannot flood its
 * handler's queue. A paused stream still continues, because it has a whole window to consume. */
static enum error handle_ack(struct requests *requests, enum inflight_end_type end_type,
                             uint64_t caller_key, const struct message *message)
{
    struct stream_ack ack;
    enum error error = schema_decode(&stream_ack_schema, message->fields, &ack);
    struct inflight *inflight =
        inflight_of_caller(requests->table, end_type, caller_key, message->correlation);
    if (error != ERROR_OK || inflight == nullptr || !stream_state_has_begun(inflight))
        return error;
    struct stream_state *stream = inflight->stream;
    if (ack.consumed > stream->offset)
        return ERROR_INVALID_MESSAGE;
    if (ack.consumed <= stream->granted || ack.consumed - stream->granted < stream->window / 4)
        return ERROR_OK;
    if (is_paused(stream))
        stream->gap_end_ns = requests->env.context->now_ns + stream->gap_ms * MS_NS;
    stream->granted = ack.consumed;
    advance_stream(requests, inflight);
    return ERROR_OK;
}

enum error response_streams_from_session(struct requests *requests, struct session *session,
                                         const struct message *message)
{
    if (message->kind == KIND_STREAM_ACK)
        return handle_ack(requests, INFLIGHT_AT_SESSION, session->id.serial, message);
    struct stream_data data;
    enum error error = schema_decode(&stream_data_schema, message->fields, &data);
    if (error != ERROR_OK)
        return error;
    struct inflight *inflight =
        responses_find_served(requests, INFLIGHT_AT_SESSION, session->slot, message->correlation);
    if (inflight != nullptr)
        relay_pieces(requests, inflight, message, &data);
    else if (data.offset == 0) /* a full queue may have dropped the first CANCEL */
        sessions_send(requests->env.sessions, session,
                      &(struct outgoing){.kind = KIND_CANCEL, .correlation = message->correlation});
    return ERROR_OK;
}

enum error response_streams_from_node(struct requests *requests, const struct node *node,
                                      const struct message *message)
{
    if (message->kind == KIND_STREAM_ACK)
        return handle_ack(requests, INFLIGHT_AT_NODE, node->instance, message);
    struct stream_data data;
    enum error error = schema_decode(&stream_data_schema, message->fields, &data);
    if (error != ERROR_OK)
        return error;
    bool is_probe = message->body.bytes == 0;
    struct inflight *inflight =
        responses_find_served(requests, INFLIGHT_AT_NODE, node->slot, message->correlation);
    if (inflight == nullptr && is_probe)
        (void)peers_send(
            requests->env.peers, node,
            &(struct outgoing){.kind = KIND_CANCEL, .correlation = message->correlation});
    if (inflight == nullptr)
        return ERROR_OK;
    if (inflight->stream == nullptr)
        return ERROR_INVALID_MESSAGE;
    if (data.offset < inflight->stream->offset) /* a duplicate frame */
        return ERROR_OK;
    if (data.offset > inflight->stream->offset)
        fail_stream(requests, inflight, ERROR_HANDLER_LOST, STREAM_PIECES_LOST);
    else if (!is_probe)
        relay_pieces(requests, inflight, message, &data);
    else if (inflight->stream->granted > 0)
        send_ack(requests, inflight);
    return ERROR_OK;
}

/* Returns why the session at that side of the request may not continue it, or NULL. */
static const char *check_permission(struct requests *requests, const struct session *session,
                                    const struct inflight *inflight, enum inflight_side side)
{
    const struct stream_state *stream = inflight->stream;
    enum inflight_end_type place = inflight->ends[INFLIGHT_HANDLER].end_type;
    if (stream == nullptr || (place != INFLIGHT_AT_SESSION && place != INFLIGHT_AT_NODE))
        return nullptr; /* a waiting request is checked when it is sent */
    if (side == INFLIGHT_HANDLER) {
        bool may_serve =
            inflight->is_to_session ||
            sessions_is_permitted(requests->env.sessions, session, PERMISSION_REGISTER_HANDLER,
                                  span_of(stream->path, stream->registered_bytes));
        return may_serve ? nullptr : "the handler has lost its permission for this path";
    }
    enum permission permission =
        inflight->is_to_session ? PERMISSION_SEND_TO_SESSION : PERMISSION_SEND_TO_HANDLER;
    return sessions_is_permitted(requests->env.sessions, session, permission,
                                 span_of(stream->path, stream->path_bytes))
               ? nullptr
               : "the caller has lost its permission for this path";
}

void response_streams_recheck(struct requests *requests, const struct session *session)
{
    for (enum inflight_side side = 0; side < INFLIGHT_SIDES; side++) {
        struct inflight *at =
            inflight_first(requests->table, side, INFLIGHT_AT_SESSION, session->slot);
        while (at != nullptr) {
            uint32_t next = at->ends[side].next;
            const char *why = check_permission(requests, session, at, side);
            if (why != nullptr)
                fail_stream(requests, at, ERROR_OUTCOME_UNKNOWN, why);
            at = next == INFLIGHT_NONE ? nullptr : inflight_at(requests->table, next);
        }
    }
}

void response_streams_clear(struct requests *requests)
{
    for (uint32_t slot = 0; requests->table != nullptr && slot < inflight_used(requests->table);
         slot++)
        stream_state_close(requests->env.context, inflight_at(requests->table, slot));
    stream_backlog_clear(&requests->backlogs);
}
