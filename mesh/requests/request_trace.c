/* request_trace.c - describes entries as trace rows. The time of a request has three parts:
 *
 *     waited     on a node, for a worker or behind other messages; in the worker's library; and
 *                for earlier attempts that were lost or handed back
 *     ran        as the worker's library reports it, or else from the hand-over to the response
 *     travelled  the rest */
#include "mesh/requests/request_trace.h"

#include "mesh/requests/local_handlers.h"
#include "mesh/requests/scatter_table.h"
#include "mesh/sessions/client_events.h"
#include "proto/hash.h"

/* A handler's own message may quote the request, so little more than its error's name is shown. */
enum { HANDLER_TEXT_BYTES_MAX = 128 };

static struct span valid_traceparent(struct span text)
{
    return trace_is_valid_parent(text) ? text : (struct span){};
}

static struct trace_row row_of(const struct requests *requests, const struct inflight *inflight,
                               const char *event)
{
    return (struct trace_row){
        .event = span_text(event),
        .path = inflight_path(requests->table, inflight),
        .traceparent = valid_traceparent(inflight_traceparent(requests->table, inflight)),
    };
}

/* Lets the row describe the first of the requests in `which`. */
static void identify_first(const struct requests *requests, const struct inflight *inflight,
                           uint64_t which, struct trace_row *row)
{
    uint32_t index = (uint32_t)__builtin_ctzll(which);
    row->request = trace_request_id(inflight->trace_key + index);
    row->path = inflight_path_at(requests->table, inflight, index);
}

/* Passes the row to the traces, once for each open request. */
static void offer_each(struct requests *requests, const struct inflight *inflight,
                       const struct session *session, struct trace_row *row)
{
    for (uint64_t open = inflight->open; open != 0; open &= open - 1) {
        identify_first(requests, inflight, open, row);
        tracer_offer(&requests->env.sessions->tracer, row, session->properties.subject);
    }
}

static uint64_t identify_delivery(void *owner, const struct session *session, uint64_t number)
{
    struct requests *requests = owner;
    const struct inflight *inflight = inflight_of_number(requests->table, number);
    if (inflight == nullptr || !session_id_equal(inflight->handler, session->id))
        return 0;
    return trace_request_id(inflight->trace_key + number % PACK_MESSAGES_MAX);
}

void request_trace_init(struct requests *requests)
{
    requests->env.sessions->tracer.identify_delivery = identify_delivery;
    requests->env.sessions->tracer.requests = requests;
}

void request_trace_offer_arrival(struct requests *requests, const struct inflight *inflight,
                                 struct span body)
{
    struct sessions *sessions = requests->env.sessions;
    const struct session *caller = sessions_at(sessions, inflight->ends[INFLIGHT_CALLER].slot);
    struct trace_row row = row_of(requests, inflight, TRACE_REQUEST);
    struct message rest = {.flags = inflight_pack_flags(inflight), .body = body}, first = rest;
    if (!tracer_wants_events(&sessions->tracer))
        return;
    client_events_identify(sessions, caller, &row);
    row.count = 1;
    for (uint32_t i = 0; i < inflight->count; i++) {
        if (inflight->count > 1)
            require(pack_next(&rest, KIND_REQUEST, &first));
        identify_first(requests, inflight, UINT64_C(1) << i, &row);
        row.bytes = first.body.bytes;
        tracer_offer(&sessions->tracer, &row, caller->properties.subject);
    }
}

/* ---- ends ---- */

/* Returns whether the request has been handed to a worker or its node. A lost worker is detached
 * before its requests end. */
static bool has_worker(const struct inflight *inflight, enum error outcome)
{
    enum inflight_end_type end = inflight->ends[INFLIGHT_HANDLER].end_type;
    return end == INFLIGHT_AT_SESSION || end == INFLIGHT_AT_NODE ||
           (end == INFLIGHT_AT_NONE && outcome == ERROR_HANDLER_LOST &&
            !session_id_is_none(inflight->handler));
}

static const struct session *find_local_worker(const struct requests *requests,
                                               const struct inflight *inflight, enum error outcome)
{
    const struct inflight_end *end = &inflight->ends[INFLIGHT_HANDLER];
    if (end->end_type == INFLIGHT_AT_SESSION)
        return sessions_at(requests->env.sessions, end->slot);
    return end->end_type == INFLIGHT_AT_NONE && has_worker(inflight, outcome)
               ? sessions_find(requests->env.sessions, inflight->handler)
               : nullptr;
}

static uint64_t took_us(const struct requests *requests, const struct inflight *inflight)
{
    return (requests->env.context->now_ns - inflight->begun_ns) / 1000;
}

/* Returns how long the request has waited on this node. */
static uint64_t waited_us(const struct requests *requests, const struct inflight *inflight,
                          enum error outcome)
{
    return has_worker(inflight, outcome) && !inflight->is_withdrawn
               ? (inflight->handed_ns - inflight->begun_ns) / 1000
               : took_us(requests, inflight);
}

/* Returns whether a request that was sent ahead has ended before a slot was free for it. Its own
 * slot has been reserved by then (handler_slots_keep), like those of earlier running ones. */
static bool has_never_started(const struct requests *requests, const struct inflight *inflight)
{
    const struct local_handler *handler =
        inflight->is_prefetched
            ? local_handlers_of_number(requests->local_handlers, inflight->local_handler)
            : nullptr;
    if (handler == nullptr)
        return false;
    int64_t earlier = (int32_t)(inflight->sequence - (uint32_t)handler->ended);
    return earlier + (handler->reserved > 0 ? handler->reserved - 1 : 0) >= handler->concurrency;
}

/* Describes what has happened since the request was handed to a local worker, which may be nullptr.
 * `held_us` is the time since then. */
static struct served measure_worker(const struct requests *requests,
                                    const struct inflight *inflight, const struct session *worker,
                                    uint64_t held_us, const struct response *response)
{
    struct served served = {.ran_us = held_us};
    if (response != nullptr && response->run_us + (uint64_t)response->wait_us > 0) {
        served.ran_us = response->run_us;
        served.waited_us = response->wait_us;
    } else if (response == nullptr && has_never_started(requests, inflight)) {
        served = (struct served){.waited_us = held_us};
    }
    if (worker == nullptr)
        return served;
    served.worker = worker->id;
    served.ahead = inflight->ahead;
    served.principal =
        span_truncated(properties_fixed(&worker->properties, KEY_PRINCIPAL), SERVED_TEXT_BYTES_MAX);
    served.name =
        span_truncated(properties_fixed(&worker->properties, KEY_NAME), SERVED_TEXT_BYTES_MAX);
    return served;
}

/* Describes a remote worker by its node's report. Without one, only the response can tell how long
 * the request ran. */
static void describe_remote(const struct requests *requests, const struct inflight *inflight,
                            const struct response *response, struct trace_row *row)
{
    const struct inflight_end *end = &inflight->ends[INFLIGHT_HANDLER];
    const struct served *served = nullptr;
    row->worker = inflight->handler;
    if (end->end_type == INFLIGHT_AT_NODE) {
        row->worker_node = peers_name(&requests->env.peers->slots[end->slot]);
        served = request_reports_find(requests, inflight);
    }
    if (served != nullptr) {
        request_reports_apply(served, row);
        return;
    }
    const struct served own = measure_worker(requests, inflight, nullptr, 0, response);
    if (inflight->is_withdrawn || own.ran_us > 0)
        request_reports_apply(&own, row);
    if ((served = request_reports_find_worker(requests, row->worker)) != nullptr) {
        row->worker_principal = served->principal;
        row->worker_name = served->name;
    }
}

static void set_outcome(struct trace_row *row, enum error outcome, struct span text)
{
    bool is_of_handler = outcome == ERROR_REJECTED || outcome == ERROR_HANDLER_ERROR;
    row->reason = span_text(error_name(outcome));
    if (outcome == ERROR_CANCELLED && text.bytes == 0 &&
        span_equal(row->event, span_text(TRACE_CALL_FAILED)))
        row->detail = span_text("the caller's session has ended");
    else if (outcome != ERROR_OK)
        row->detail = is_of_handler ? span_truncated(text, HANDLER_TEXT_BYTES_MAX) : text;
}

/* Takes eight bytes at a time, because every request of a slow service comes here. */
static uint64_t hash_path(struct span path)
{
    constexpr uint64_t odd = 0x9e3779b97f4a7c15;
    uint64_t hash = path.bytes, word;
    if (path.bytes < sizeof word)
        return hash_fnv1a(HASH_FNV1A_SEED, path);
    for (size_t at = 0; at + sizeof word < path.bytes; at += sizeof word) {
        memcpy(&word, path.data + at, sizeof word);
        hash = (hash ^ word) * odd;
        hash ^= hash >> 32;
    }
    memcpy(&word, path.data + path.bytes - sizeof word, sizeof word);
    return hash ^ word;
}

/* Groups a request by its handler's path. Any number of paths can lack a handler, so those requests
 * are grouped by their caller. */
static struct request_category classify(const struct requests *requests,
                                        const struct inflight *inflight,
                                        const struct session *caller, enum error outcome)
{
    struct span path = inflight_path(requests->table, inflight);
    bool is_routed = inflight->is_to_session
                         ? has_worker(inflight, outcome) && outcome != ERROR_UNHANDLED &&
                               outcome != ERROR_NO_SUCH_SESSION
                         : inflight->selection.path_bytes > 0;
    if (!is_routed)
        return client_events_classify_caller(caller, outcome);
    if (!inflight->is_to_session && inflight->selection.path_bytes < path.bytes)
        path.bytes = inflight->selection.path_bytes;
    return (struct request_category){outcome, hash_path(path)};
}

/* The ends of requests whose callers are here. `category` is admitted if `is_kept`. */
[[gnu::noinline]] static void record_own(struct requests *requests, const struct inflight *inflight,
                                         struct request_category category, bool is_kept,
                                         struct span text, const struct response *response)
{
    struct sessions *sessions = requests->env.sessions;
    const struct session *caller = sessions_at(sessions, inflight->ends[INFLIGHT_CALLER].slot);
    enum error outcome = category.outcome;
    const struct session *worker = find_local_worker(requests, inflight, outcome);
    struct trace_row row =
        row_of(requests, inflight, outcome == ERROR_OK ? TRACE_RESPONSE : TRACE_CALL_FAILED);
    client_events_identify(sessions, caller, &row);
    set_outcome(&row, outcome, text);
    row.took_us = took_us(requests, inflight);
    row.waited_us = waited_us(requests, inflight, outcome);
    row.retries = inflight->retries;
    if (worker != nullptr || !has_worker(inflight, outcome)) {
        const struct served served =
            measure_worker(requests, inflight, worker, row.took_us - row.waited_us, response);
        request_reports_apply(&served, &row);
        if (worker != nullptr)
            row.worker_node = peers_name(&requests->env.peers->slots[0]);
    } else {
        describe_remote(requests, inflight, response, &row);
    }
    if (tracer_is_active(&sessions->tracer))
        offer_each(requests, inflight, caller, &row);
    for (uint64_t open = inflight->open, left = inflight->left; is_kept;) {
        identify_first(requests, inflight, open, &row);
        request_history_add(sessions->tracer.history, category, &row);
        open &= open - 1;
        is_kept = --left > 0 && request_history_admit(sessions->tracer.history, category,
                                                      row.took_us, (uint32_t)left);
    }
}

/* The ends of requests of other nodes, and of the parts of requests to filters. */
[[gnu::noinline]] static void record_served(struct requests *requests,
                                            const struct inflight *inflight, enum error outcome,
                                            struct span text, const struct response *response)
{
    struct sessions *sessions = requests->env.sessions;
    const struct session *worker = find_local_worker(requests, inflight, outcome);
    uint64_t took = took_us(requests, inflight), waited = waited_us(requests, inflight, outcome);
    struct served served = measure_worker(requests, inflight, worker, took - waited, response);
    served.waited_us += waited;
    if (inflight->ends[INFLIGHT_CALLER].end_type == INFLIGHT_AT_NODE)
        request_reports_send(requests, inflight, served);
    if (worker == nullptr || !tracer_is_active(&sessions->tracer))
        return;
    struct trace_row row = row_of(requests, inflight, TRACE_SERVED);
    client_events_identify(sessions, worker, &row);
    set_outcome(&row, outcome, text);
    row.took_us = took;
    row.ahead = served.ahead;
    served.worker = (struct session_id){}; /* it is the row's client */
    request_reports_apply(&served, &row);
    offer_each(requests, inflight, worker, &row);
}

void request_trace_offer_end(struct requests *requests, const struct inflight *inflight,
                             enum error outcome, struct span text, const struct response *response)
{
    struct sessions *sessions = requests->env.sessions;
    const struct inflight_end *caller = &inflight->ends[INFLIGHT_CALLER];
    bool is_traced = tracer_wants_events(&sessions->tracer);
    uint64_t took = took_us(requests, inflight);
    if (caller->end_type == INFLIGHT_AT_SESSION) {
        bool is_notable = outcome != ERROR_OK || took >= REQUEST_HISTORY_SLOW_MS * 1000;
        if (!is_notable && !is_traced)
            return;
        const struct request_category category =
            classify(requests, inflight, sessions_at(sessions, caller->slot), outcome);
        bool is_kept = is_notable && request_history_admit(sessions->tracer.history, category, took,
                                                           inflight->left);
        if (is_kept || is_traced)
            record_own(requests, inflight, category, is_kept, text, response);
        return;
    }
    /* The CANCEL that follows a timeout on the caller's node can precede this node's timer. */
    if (outcome == ERROR_CANCELLED &&
        requests->env.context->now_ns + 2 * MS_NS >= inflight->deadline.at_ns)
        outcome = ERROR_TIMEOUT;
    if (is_traced || (caller->end_type == INFLIGHT_AT_NODE &&
                      request_reports_is_due(requests, inflight, outcome, took)))
        record_served(requests, inflight, outcome, text, response);
}

/* ---- requests to filters ---- */

static struct trace_row row_of_scatter(const struct requests *requests,
                                       const struct scatter *scatter, const char *event)
{
    uint64_t key =
        request_trace_key(requests->env.context->instance, scatter_table_number(scatter));
    return (struct trace_row){
        .event = span_text(event),
        .path = scatter->payload.path,
        .request = trace_request_id(key),
        .traceparent = valid_traceparent(span_of(scatter->traceparent, TRACE_PARENT_BYTES)),
    };
}

void request_trace_begin_scatter(struct requests *requests, struct scatter *scatter,
                                 const struct payload *payload)
{
    struct sessions *sessions = requests->env.sessions;
    struct span traceparent = trace_find_parent(payload->headers);
    if (traceparent.bytes > 0)
        memcpy(scatter->traceparent, traceparent.data, TRACE_PARENT_BYTES);
    if (!tracer_is_active(&sessions->tracer))
        return;
    struct trace_row row = row_of_scatter(requests, scatter, TRACE_REQUEST);
    row.bytes = payload->body.bytes;
    row.count = 1;
    client_events_trace(sessions, sessions_at(sessions, scatter->requester), row);
}

void request_trace_end_scatter(struct requests *requests, const struct scatter *scatter,
                               enum error outcome, struct span text)
{
    struct sessions *sessions = requests->env.sessions;
    const struct session *caller = sessions_at(sessions, scatter->requester);
    const struct request_category category = {outcome, hash_path(scatter->payload.path)};
    struct trace_row row =
        row_of_scatter(requests, scatter, outcome == ERROR_OK ? TRACE_RESPONSE : TRACE_CALL_FAILED);
    struct strbuf detail;
    strbuf_start(&detail, "sessions that matched its filter: ");
    strbuf_add_number(&detail, scatter->sent);
    row.detail = strbuf_span(&detail);
    set_outcome(&row, outcome, text);
    row.took_us = (requests->env.context->now_ns - scatter->started_ns) / 1000;
    client_events_identify(sessions, caller, &row);
    tracer_offer(&sessions->tracer, &row, caller->properties.subject);
    if ((outcome != ERROR_OK || row.took_us >= REQUEST_HISTORY_SLOW_MS * 1000) &&
        request_history_admit(sessions->tracer.history, category, row.took_us, 1))
        request_history_add(sessions->tracer.history, category, &row);
}
