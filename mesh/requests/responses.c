/* responses.c - the path of a response: handler -> its node -> the caller's node -> caller. Fields
 * and body pass unchanged; only the number in the header is replaced.
 *
 * (R1) requests_received = the sum of the outcome counters + the in-flight requests that began
 *      here */
#include "mesh/requests/responses.h"

#include "mesh/requests/adaptive_limit.h"
#include "mesh/requests/dispatch.h"
#include "mesh/requests/handler_slots.h"
#include "mesh/requests/local_handlers.h"
#include "mesh/requests/request_trace.h"
#include "mesh/requests/scatter_local.h"
#include "mesh/requests/stream_state.h"
#include "mesh/requests/wait_chain.h"
#include "mesh/service_base/session_lookup.h"
#include "proto/path.h"

enum counter responses_counter(enum error outcome)
{
    static const enum counter counters[] = {
        [ERROR_OK] = COUNTER_requests_ok,
        [ERROR_REJECTED] = COUNTER_requests_rejected,
        [ERROR_HANDLER_ERROR] = COUNTER_requests_handler_error,
        [ERROR_NO_HANDLER] = COUNTER_requests_no_handler,
        [ERROR_UNHANDLED] = COUNTER_requests_unhandled,
        [ERROR_NO_SUCH_SESSION] = COUNTER_requests_no_such_session,
        [ERROR_DENIED] = COUNTER_requests_denied,
        [ERROR_OVERLOADED] = COUNTER_requests_overloaded,
        [ERROR_HANDLER_LOST] = COUNTER_requests_handler_lost,
        [ERROR_TIMEOUT] = COUNTER_requests_timeout,
        [ERROR_CANCELLED] = COUNTER_requests_cancelled,
    };
    size_t count = sizeof counters / sizeof counters[0];
    return (size_t)outcome < count ? counters[outcome] : COUNTER_requests_other;
}

/* Records the outcome at the registration that served the request, once. response: the handler's,
 * or NULL. */
static void record_outcome(struct requests *requests, struct inflight *inflight, enum error outcome,
                           struct span errmsg, const struct response *response)
{
    struct local_handler *handler =
        local_handlers_of_number(requests->local_handlers, inflight->local_handler);
    inflight->local_handler = LOCAL_HANDLERS_NONE;
    if (handler == NULL)
        return;
    uint64_t now_ns = requests->env.context->now_ns;
    bool is_left = outcome == ERROR_CANCELLED && stream_state_has_begun(inflight);
    local_handlers_ended(requests->local_handlers, handler, inflight->left,
                         is_left ? ERROR_OK : outcome, errmsg, now_ns - inflight->handed_ns);
    request_metrics_record(&requests->metrics->workers, handler->series, responses_counter(outcome),
                           stream_state_answered_ns(inflight, now_ns) - inflight->handed_ns,
                           inflight->left);
    wait_chain_release(handler, inflight);
    if (stream_state_has_begun(inflight)) /* its length says nothing about the handler's load */
        return;
    if (handler->concurrency > 0)
        handler_slots_ended(requests, handler, inflight, outcome, response);
    else if (handler->in_flight >= ADAPTIVE_LIMIT_BACKLOG_MIN)
        adaptive_limit_watch(requests, handler, inflight, outcome);
    else
        handler->has_backlog = false;
}

static void release_entry(struct requests *requests, struct inflight *inflight, enum error outcome)
{
    struct context *context = requests->env.context;
    const struct inflight_end caller = inflight->ends[INFLIGHT_CALLER];
    record_outcome(requests, inflight, outcome, (struct span){0}, NULL);
    if (caller.end_type == INFLIGHT_AT_SESSION) {
        if (inflight->ends[INFLIGHT_HANDLER].end_type == INFLIGHT_AT_QUEUE)
            request_queues_remove(requests, inflight);
        if (inflight->parent != 0)
            wait_chain_unlink(requests, inflight);
        context->counters[responses_counter(outcome)] += inflight->left;
        request_metrics_record(
            &requests->metrics->callers, inflight->selection.series, responses_counter(outcome),
            stream_state_answered_ns(inflight, context->now_ns) - inflight->begun_ns,
            inflight->left);
    }
    if (inflight->stream != nullptr)
        stream_state_close(context, inflight);
    inflight_release(requests->table, inflight);
    if (caller.end_type == INFLIGHT_AT_SHARE)
        scatter_local_request_ended(requests, caller.slot);
}

void responses_forget(struct requests *requests, struct inflight *inflight, enum error outcome)
{
    request_trace_end(requests, inflight, outcome, (struct span){}, nullptr);
    release_entry(requests, inflight, outcome);
}

void responses_lost(struct requests *requests, struct inflight *inflight)
{
    request_reports_discard(requests, inflight);
    inflight->is_withdrawn = false;
    record_outcome(requests, inflight, ERROR_HANDLER_LOST, (struct span){0}, NULL);
    /* The handler's ID remains for the trace. */
    (void)inflight_assign(requests->table, inflight, INFLIGHT_AT_NONE, 0, inflight->handler);
}

/* Counts the end of a stream. Returns true if the message waits behind the stream's pieces. */
static bool end_stream(struct requests *requests, struct inflight *inflight,
                       const struct response *response, const struct outgoing *message)
{
    if (inflight->ends[INFLIGHT_CALLER].end_type == INFLIGHT_AT_SESSION &&
        response->outcome != ERROR_OK && response->outcome != ERROR_CANCELLED)
        count(requests->env.context, COUNTER_streams_incomplete);
    return stream_backlog_hold_end(&requests->backlogs, inflight, message);
}

/* Queues the responses to all open requests of a sparse entry: as a pack with
 * numbers if the client takes that and the copy is small, and otherwise singly. */
[[gnu::noinline]] static void send_with_numbers(struct requests *requests,
                                                const struct inflight *inflight,
                                                struct outgoing message)
{
    enum { NUMBERS_BYTES = PACK_MESSAGES_MAX * (PACK_LENGTH_BYTES + PACK_NUMBER_BYTES) };
    MEMORY_UNINITIALIZED uint8_t bytes[PACK_BYTES_AIM + NUMBERS_BYTES];
    struct sessions *sessions = requests->env.sessions;
    struct session *caller = sessions_at(sessions, inflight->ends[INFLIGHT_CALLER].slot);
    bool is_pack = caller->supports_paths && message.body.bytes <= PACK_BYTES_AIM;
    struct reader values;
    struct writer body;
    reader_init(&values, message.body);
    writer_init(&body, bytes, sizeof bytes);
    for (uint64_t open = inflight->open; open != 0; open &= open - 1) {
        uint64_t number = inflight_caller_number(inflight, (uint64_t)__builtin_ctzll(open));
        struct span value = reader_span(&values, reader_u32(&values));
        if (is_pack) {
            writer_u32(&body, PACK_NUMBER_BYTES);
            writer_u64(&body, number);
            pack_write(&body, value);
            continue;
        }
        message.kind = KIND_RESPONSE;
        message.correlation = number;
        message.body = value;
        sessions_send(sessions, caller, &message);
    }
    if (!is_pack)
        return;
    message.flags = MESSAGE_HAS_NUMBERS;
    message.body = span_of(bytes, sizeof bytes - body.left);
    message.is_copied = true;
    sessions_send(sessions, caller, &message);
}

/* Queues a response under the caller's number for the request at `index`. kind: RESPONSE, or
 * RESPONSES for it and all later ones. encoded: the received fields; if empty, `response` is
 * encoded. */
static void send_to_caller(struct requests *requests, struct inflight *inflight, uint8_t kind,
                           uint64_t index, const struct response *response, struct span encoded,
                           struct span body)
{
    const struct inflight_end *caller = &inflight->ends[INFLIGHT_CALLER];
    struct outgoing message = {
        .kind = kind,
        .correlation = inflight_caller_number(inflight, index),
        .schema = encoded.bytes > 0 ? NULL : &response_schema,
        .fields = response,
        .encoded_fields = encoded,
        .body = body,
    };
    if (inflight_is_part(caller->end_type)) {
        scatter_local_respond(requests, inflight, response, body);
        return;
    }
    if (stream_state_has_begun(inflight) && end_stream(requests, inflight, response, &message))
        return;
    if (caller->end_type == INFLIGHT_AT_SESSION) {
        message.consumes_credit = true;
        if (kind == KIND_RESPONSES && inflight_is_sparse(inflight))
            send_with_numbers(requests, inflight, message);
        else
            sessions_send(requests->env.sessions, sessions_at(requests->env.sessions, caller->slot),
                          &message);
        return;
    }
    /* If it cannot be sent, the caller's node times the request out. */
    if (peers_send(requests->env.peers, &requests->env.peers->slots[caller->slot], &message))
        requests->env.context->counters[COUNTER_responses_forwarded] +=
            kind == KIND_RESPONSES ? inflight->left : 1;
}

static uint64_t first_open_index(const struct inflight *inflight)
{
    return (uint64_t)__builtin_ctzll(inflight->open);
}

/* replaced: the handler's response, in whose place the outcome is sent, or nullptr. */
static void end_with_error(struct requests *requests, struct inflight *inflight, enum error outcome,
                           struct span text, const struct response *replaced)
{
    struct response response = {.outcome = (uint16_t)outcome,
                                .message = text,
                                .is_overloaded =
                                    outcome == ERROR_OVERLOADED && replaced != nullptr};
    request_trace_end(requests, inflight, outcome, text, replaced);
    record_outcome(requests, inflight, outcome, text, NULL);
    for (uint64_t open = inflight->open; open != 0; open &= open - 1)
        send_to_caller(requests, inflight, KIND_RESPONSE, (uint64_t)__builtin_ctzll(open),
                       &response, (struct span){0}, (struct span){0});
    release_entry(requests, inflight, outcome);
}

void responses_end(struct requests *requests, struct inflight *inflight, enum error outcome,
                   struct span text)
{
    end_with_error(requests, inflight, outcome, text, nullptr);
}

void responses_end_moved(struct requests *requests, struct inflight *inflight,
                         const struct payload *payload, uint64_t owner, enum hand_back reason)
{
    struct response response = {
        .outcome = ERROR_MOVED,
        .type = payload->type,
        .message = payload->path,
        .owner = owner,
        .hand_back = (uint8_t)reason,
        .headers = payload->headers,
        .affinity = payload->affinity,
    };
    moving_handlers_flush(&requests->moving);
    send_to_caller(requests, inflight, KIND_RESPONSE, 0, &response, (struct span){0},
                   payload->body);
    release_entry(requests, inflight, ERROR_MOVED);
}

void responses_refuse(struct requests *requests, struct session *session, uint64_t correlation,
                      enum error outcome, struct span text)
{
    struct response response = {.outcome = (uint16_t)outcome, .message = text};
    struct outgoing message = {
        .kind = KIND_RESPONSE,
        .correlation = correlation,
        .schema = &response_schema,
        .fields = &response,
        .consumes_credit = true,
    };
    count(requests->env.context, responses_counter(outcome));
    sessions_note_failure(requests->env.sessions, session, outcome, text);
    sessions_send(requests->env.sessions, session, &message);
}

static_assert(sizeof(struct response) <= FIELD_CACHE_STRUCT_BYTES_MAX, "again_decode can keep it");

/* Decodes a response. Returns NULL and sets *error if it is invalid. */
static const struct response *decode_response(struct requests *requests, struct span fields,
                                              enum error *error)
{
    struct response refused;
    const struct response *response =
        field_cache_decode(&requests->response, &response_schema, fields);
    *error = response != NULL ? ERROR_OK : schema_decode(&response_schema, fields, &refused);
    return response;
}

struct inflight *responses_find_served(struct requests *requests, enum inflight_end_type end_type,
                                       uint32_t slot, uint64_t number)
{
    struct inflight *inflight = inflight_of_number(requests->table, number);
    const struct inflight_end *handler =
        inflight == NULL ? NULL : &inflight->ends[INFLIGHT_HANDLER];
    return handler == NULL || handler->end_type != end_type || handler->slot != slot ? NULL
                                                                                     : inflight;
}

/* Does the same, and splits the request from its pack. NULL: the response is late. */
static struct inflight *split_answered(struct requests *requests, enum inflight_end_type end_type,
                                       uint32_t slot, uint64_t number)
{
    struct inflight *inflight = responses_find_served(requests, end_type, slot, number);
    if (inflight != NULL)
        return inflight_split(requests->table, inflight, number % PACK_MESSAGES_MAX);
    count(requests->env.context, COUNTER_responses_late);
    return NULL;
}

/* Returns whether a handler may send that outcome; all others come from nodes. */
static bool is_handler_outcome(enum error outcome)
{
    return outcome == ERROR_OK || outcome == ERROR_REJECTED || outcome == ERROR_HANDLER_ERROR;
}

static bool has_valid_metadata(const struct response *response)
{
    return (response->headers.bytes == 0 || request_validate_headers(response->headers) == NULL) &&
           (response->app_code.bytes == 0 || request_is_app_code(response->app_code));
}

/* Returns whether the queue to the caller, or to its node, has space for a long response. */
static bool admit_response(struct requests *requests, const struct inflight *inflight, size_t bytes)
{
    const struct inflight_end *caller = &inflight->ends[INFLIGHT_CALLER];
    if (inflight_is_part(caller->end_type))
        return true; /* scatter.c paces these */
    if (caller->end_type == INFLIGHT_AT_SESSION) {
        const struct session *session = sessions_at(requests->env.sessions, caller->slot);
        return sessions_admit_reply(requests->env.sessions, session, bytes,
                                    dispatch_replies_owed(requests, session));
    }
    const struct send_queue *queue =
        peers_queue(requests->env.peers, &requests->env.peers->slots[caller->slot]);
    if (queue == NULL || send_queue_admits(queue, QUEUE_FOR_REPLIES, bytes, 0))
        return true;
    count(requests->env.context, COUNTER_replies_dropped);
    return false;
}

/* A library with a concurrency answers an expired request with HANDLER_ERROR, to free its slot.
 * Timers count in milliseconds, so that answer can precede the node's own timeout. */
static bool is_at_deadline(const struct requests *requests, const struct inflight *inflight)
{
    return requests->env.context->now_ns + 2 * MS_NS >= inflight->deadline.at_ns &&
           !stream_state_has_begun(inflight);
}

/* Ends the request, and returns true, if the response contradicts the pieces before it. */
static bool end_if_broken(struct requests *requests, struct inflight *inflight,
                          const struct response *response)
{
    struct span text;
    if (!response->is_stream && !stream_state_has_begun(inflight))
        return false;
    enum error outcome = stream_state_check_end(inflight, response, &text);
    if (outcome != ERROR_OK)
        responses_end(requests, inflight, outcome, text);
    return outcome != ERROR_OK;
}

static void relay_response(struct requests *requests, struct inflight *inflight,
                           const struct message *message, const struct response *response)
{
    enum error outcome = (enum error)response->outcome;
    size_t bytes = message->fields.bytes + message->body.bytes;
    if (outcome == ERROR_HANDLER_ERROR && is_at_deadline(requests, inflight)) {
        end_with_error(requests, inflight, ERROR_TIMEOUT, span_text(RESPONSES_TIMED_OUT), response);
        return;
    }
    bool is_too_long = bytes > (size_t)inflight->left * QUEUE_SHORT_REPLY_BYTES &&
                       is_handler_outcome(outcome) && !admit_response(requests, inflight, bytes);
    if (!is_too_long)
        request_trace_end(requests, inflight, outcome, response->message, response);
    record_outcome(requests, inflight, outcome, response->message, response);
    if (is_handler_outcome(outcome) && handler_health_applies(inflight) &&
        !stream_state_has_begun(inflight))
        handler_health_served(&requests->health, inflight->handler, inflight->handed_ns,
                              inflight->left);
    else if (requests->health.unresponsive > 0 && inflight->selection.affinity != 0 &&
             is_handler_outcome(outcome)) /* a key cannot harm a handler, but can restore it */
        handler_health_answered(&requests->health, inflight->handler, inflight->handed_ns);
    if (inflight->selection.path_key != 0 && is_handler_outcome(outcome))
        handler_failures_record(&requests->failures, inflight->handler,
                                inflight->selection.path_key, outcome == ERROR_HANDLER_ERROR,
                                inflight->handed_ns);
    if (is_too_long) {
        responses_end(
            requests, inflight, ERROR_OUTCOME_UNKNOWN,
            span_text(bytes > CLIENT_MESSAGE_BYTES_MAX
                          ? "the response was too large for the caller's library or queue"
                          : "the handler responded, but the queue to the caller was full; "
                            "send fewer requests at once"));
        return;
    }
    send_to_caller(requests, inflight, message->kind, first_open_index(inflight), response,
                   message->fields, message->body);
    release_entry(requests, inflight, outcome);
}

bool responses_pack(struct requests *requests, enum inflight_end_type end_type, uint32_t slot,
                    const struct message *pack)
{
    enum error error;
    const struct response *response = decode_response(requests, pack->fields, &error);
    struct inflight *inflight = responses_find_served(requests, end_type, slot, pack->correlation);
    if (response == NULL || inflight == NULL || !pack_is_uniform(pack) || response->is_stream ||
        response->is_overloaded || !has_valid_metadata(response) ||
        !is_handler_outcome((enum error)response->outcome))
        return false;
    uint32_t count = pack_count(pack);
    if (count < 2 ||
        inflight->open != inflight_mask(pack->correlation % PACK_MESSAGES_MAX, count) ||
        (response->outcome == ERROR_OK && !requests_pack_is_valid(response->type, pack)))
        return false;
    relay_response(requests, inflight, pack, response);
    return true;
}

/* Reroutes a prefetched request that its handler has not started. */
static enum error handle_unstarted(struct requests *requests, const struct session *session,
                                   const struct message *message, const struct response *response)
{
    struct payload payload;
    struct inflight *inflight =
        responses_find_served(requests, INFLIGHT_AT_SESSION, session->slot, message->correlation);
    if (inflight == NULL) {
        handler_slots_answered_late(requests, session->slot, message->correlation, response);
        return ERROR_OK;
    }
    if (!inflight->is_prefetched)
        return ERROR_INVALID_MESSAGE;
    struct local_handler *handler =
        local_handlers_of_number(requests->local_handlers, inflight->local_handler);
    if (handler != NULL)
        prefetch_ended(handler, inflight, 0, requests->env.context->now_ns);
    count(requests->env.context, COUNTER_requests_handed_back);
    dispatch_withdrawn(requests, inflight);
    inflight_renumber(inflight);
    if (!requests_take_copy(requests, inflight, &payload))
        return ERROR_OK;
    if (inflight->ends[INFLIGHT_CALLER].end_type == INFLIGHT_AT_SESSION)
        requests_route(requests, inflight, &payload);
    else
        responses_end_moved(requests, inflight, &payload, 0, HAND_BACK_BUSY);
    return ERROR_OK;
}

/* Ends a request that its handler was too busy for. After a retry, an earlier attempt may have
 * run, which OVERLOADED would deny. It counts as a failure for outlier detection, because a handler
 * that refuses at once looks idle, and would attract the requests that others could serve. */
static void end_overloaded(struct requests *requests, struct inflight *inflight,
                           const struct response *response)
{
    if (requests->health.unresponsive > 0)
        handler_health_answered(&requests->health, inflight->handler, inflight->handed_ns);
    if (inflight->selection.path_key != 0)
        handler_failures_record(&requests->failures, inflight->handler,
                                inflight->selection.path_key, true, inflight->handed_ns);
    end_with_error(requests, inflight,
                   inflight->retries > 0 ? ERROR_HANDLER_LOST : ERROR_OVERLOADED, response->message,
                   response);
}

enum error responses_from_session(struct requests *requests, struct session *session,
                                  const struct message *message)
{
    enum error error;
    const struct response *response = decode_response(requests, message->fields, &error);
    if (response == NULL)
        return error;
    if (response->outcome == ERROR_MOVED)
        return handle_unstarted(requests, session, message, response);
    /* The MQTT front end reports a request that it could not pass to its device. */
    bool is_allowed =
        is_handler_outcome((enum error)response->outcome) ||
        (response->outcome == ERROR_UNHANDLED && session->transport == MESH_TRANSPORT_MQTT);
    if (!is_allowed || !has_valid_metadata(response) ||
        (response->outcome == ERROR_OK && !response->is_stream &&
         !requests_value_is_valid(response->type, message->body)))
        return ERROR_INVALID_MESSAGE;
    struct inflight *inflight =
        split_answered(requests, INFLIGHT_AT_SESSION, session->slot, message->correlation);
    if (inflight == NULL)
        handler_slots_answered_late(requests, session->slot, message->correlation, response);
    else if (end_if_broken(requests, inflight, response))
        return ERROR_OK;
    else if (response->is_overloaded && response->outcome == ERROR_REJECTED)
        end_overloaded(requests, inflight, response);
    else
        relay_response(requests, inflight, message, response);
    return ERROR_OK;
}

/* Handles a request that a node has returned although its handler is registered there. That does
 * not exclude the node, and does not count as a move. */
static void handle_hand_back(struct requests *requests, struct inflight *inflight,
                             const struct node *node, struct session_id worker,
                             enum hand_back reason, const struct payload *payload)
{
    const struct selection *selection = &inflight->selection;
    struct span path = span_of(payload->path.data, selection->path_bytes);
    if (reason == HAND_BACK_AWAY) {
        inflight->skips_disconnected = true;
    } else if (!request_queues_await_offer(requests, node, path, worker, selection->is_limited)) {
        requests_shed(requests, inflight, path, REQUEST_QUEUES_TOO_MANY);
        return;
    }
    requests_route(requests, inflight, payload);
}

/* Handles "moved": the response brought the request back, and another handler may get it. */
static void handle_moved(struct requests *requests, struct inflight *inflight,
                         const struct node *node, const struct response *response,
                         const struct payload *payload)
{
    uint64_t owner = response->owner;
    struct session_id worker = inflight->handler;
    (void)inflight_assign(requests->table, inflight, INFLIGHT_AT_NONE, 0, (struct session_id){0});
    if (inflight_is_part(inflight->ends[INFLIGHT_CALLER].end_type)) { /* scatter.c tries again */
        enum error code = owner == 0 ? ERROR_NO_SUCH_SESSION : ERROR_CLUSTER_ROUTING;
        responses_end(requests, inflight, code, span_text(session_lookup_errmsg(code)));
        return;
    }
    inflight_renumber(inflight); /* it may go to the same node again */
    if (inflight->is_to_session) {
        if (!requests_end_denied(requests, inflight, payload->path))
            requests_direct_moved(requests, inflight, node, owner, payload);
        return;
    }
    /* A second HAND_BACK_AWAY means that the directory lags, and counts as a move. */
    if (inflight->selection.path_bytes <= payload->path.bytes &&
        (response->hand_back == HAND_BACK_BUSY ||
         (response->hand_back == HAND_BACK_AWAY && !inflight->skips_disconnected))) {
        handle_hand_back(requests, inflight, node, worker, (enum hand_back)response->hand_back,
                         payload);
        return;
    }
    if (inflight->moves == INFLIGHT_MOVES_MAX) {
        responses_end(requests, inflight,
                      inflight->retries > 0 ? ERROR_HANDLER_LOST : ERROR_CLUSTER_ROUTING,
                      span_text("the path's handlers are moving between nodes; try again"));
        return;
    }
    inflight->moved_from[inflight->moves++] = node->instance;
    inflight->moved_path_bytes = inflight->selection.path_bytes;
    count(requests->env.context, COUNTER_requests_rerouted);
    requests_route(requests, inflight, payload);
}

static bool means_not_executed(enum error outcome)
{
    return !is_handler_outcome(outcome) && outcome != ERROR_TIMEOUT &&
           outcome != ERROR_OUTCOME_UNKNOWN;
}

enum error responses_from_node(struct requests *requests, struct node *node,
                               const struct message *message)
{
    enum error error;
    const struct response *response = decode_response(requests, message->fields, &error);
    if (response == NULL)
        return error;
    /* Before the request leaves its pack: afterwards it could not be answered under its number. */
    struct payload payload = {.type = response->type,
                              .body = message->body,
                              .headers = response->headers,
                              .affinity = response->affinity};
    bool is_moved = response->outcome == ERROR_MOVED;
    if (!has_valid_metadata(response) ||
        (is_moved && path_parse(response->message, &payload.path) != ERROR_OK))
        return ERROR_INVALID_MESSAGE;
    struct inflight *inflight =
        split_answered(requests, INFLIGHT_AT_NODE, node->slot, message->correlation);
    if (inflight == NULL || end_if_broken(requests, inflight, response))
        return ERROR_OK;
    if (is_moved) {
        handle_moved(requests, inflight, node, response, &payload);
        return ERROR_OK;
    }
    if (response->outcome == ERROR_HANDLER_LOST && requests_may_retry(inflight)) {
        responses_lost(requests, inflight);
        requests_retry(requests, inflight);
        return ERROR_OK;
    }
    /* Nodes up to 0.8.0 pass the handler's REJECTED on. */
    if (response->is_overloaded &&
        (response->outcome == ERROR_OVERLOADED || response->outcome == ERROR_REJECTED)) {
        end_overloaded(requests, inflight, response);
        return ERROR_OK;
    }
    /* The request was sent before and lost: "not executed" would be true of this node only. */
    if (inflight->retries > 0 && means_not_executed((enum error)response->outcome)) {
        responses_end(requests, inflight, ERROR_HANDLER_LOST, response->message);
        return ERROR_OK;
    }
    relay_response(requests, inflight, message, response);
    return ERROR_OK;
}
