/* scatter.c - the phases and the outcome of a request to a filter.
 *
 *     REQUEST -> [scatter_from_session] every node: REQUEST, filter       counting
 *     SPREAD: how many -> all have counted -> SPREAD to the caller        sending
 *     [advance_window] SPREAD: so many are allowed -> PART -> caller
 *     all sessions have an outcome, or have failed -> RESPONSE
 *
 * All nodes count before any session receives the request, so the caller knows how many responses
 * to expect, and this node can throttle the others instead of buffering their responses.
 *
 * (P2) the caller gets one SPREAD, then at most one PART per session, then one RESPONSE
 * (P3) a PART never closes the caller's queue: one that does not fit is sent without its value, or
 *      counted as failed */
#include "mesh/requests/scatter.h"

#include "mesh/base/strbuf.h"
#include "mesh/node/peer_clock.h"
#include "mesh/requests/dispatch.h"
#include "mesh/requests/request_trace.h"
#include "mesh/requests/responses.h"
#include "mesh/requests/scatter_follow.h"
#include "mesh/requests/scatter_local.h"
#include "mesh/requests/scatter_window.h"
#include "mesh/service_base/caller_filter.h"
#include "mesh/service_base/lost_nodes.h"
#include "mesh/service_base/session_match.h"
#include "mesh/session_timeouts.h"

enum { POLL_PAUSE_NS = 2000 }; /* for each waiting entry, whose visit takes a quarter of that */

static const char queue_full[] = "a response did not fit into the caller's queue";
static const char out_of_reach[] =
    "other matching sessions may be on a lost node, or changing nodes, and were not reached";

static deadline_fn wake_scatter, poll_followed;

bool scatter_init(struct requests *requests)
{
    requests->follow_poll = deadline_make(poll_followed, requests);
    return scatter_table_init(requests);
}

void scatter_clear(struct requests *requests)
{
    timer_wheel_cancel(requests->env.context->deadlines, &requests->follow_poll);
    scatter_table_clear(requests);
}

static struct scatter *find_by_number(struct requests *requests, uint64_t number)
{
    return records_find(requests->scatters, number ^ INFLIGHT_NUMBER_FOREIGN);
}

/* Returns the result of each node for the caller, as groups; empty if there is no memory. */
static struct span encode_node_results(struct requests *requests, const struct scatter *scatter)
{
    size_t space = ((size_t)scatter->replies.count + 1) * (NAME_BYTES_MAX + TEXT_BYTES_MAX / 4);
    struct writer writer;
    void *memory = arena_new_writer(&requests->env.context->scratch, space, &writer);
    if (memory == NULL)
        return (struct span){0};
    const struct scatter_node *node = NULL;
    while ((node = reply_tracker_next(&scatter->replies, node)) != NULL) {
        struct node_answer answer = {
            .node = span_of(node->name, node->tracked.name_bytes),
            .instance = node->tracked.instance,
            .code = node->tracked.code,
            .text = span_text(node->reason),
            .matched = node->sent - node->returned,
            .applied = node->answered,
            .failed = node->failed,
        };
        if (answer.instance == requests->env.context->instance) {
            answer.matched +=
                scatter->followed.open + scatter->followed.answered + scatter->followed.failed;
            answer.applied += scatter->followed.answered;
            answer.failed += scatter->followed.failed;
        }
        if (4 + schema_measure(&node_answer_schema, &answer) <= writer.left)
            schema_group_encode(&node_answer_schema, &answer, &writer);
    }
    /* As for commands, the sessions out of reach appear as one more node that did not answer. */
    const struct node_answer gap = {
        .node = span_text("?"), .code = ERROR_CLUSTER_ROUTING, .text = span_text(out_of_reach)};
    if (scatter->gaps != 0 && 4 + schema_measure(&node_answer_schema, &gap) <= writer.left)
        schema_group_encode(&node_answer_schema, &gap, &writer);
    return span_of(memory, space - writer.left);
}

/* Returns how many nodes have done their part so far. */
static uint32_t count_done_nodes(const struct scatter *scatter)
{
    const struct tracked_node *node = NULL;
    uint32_t done = 0;
    while ((node = reply_tracker_next(&scatter->replies, node)) != NULL)
        done += node->code == ERROR_OK;
    return done;
}

/* Records the outcome of a session by its position, from 1. Returns false if it was not allowed
 * yet, or already has an outcome. */
static bool record_part(struct scatter_node *part, uint32_t number)
{
    if (part->tracked.state != REPLY_RECEIVED || number == 0 || number > part->allowed)
        return false;
    uint8_t *byte = &part->received[(number - 1) / 8], bit = (uint8_t)(1u << (number - 1) % 8);
    bool is_new = (*byte & bit) == 0;
    *byte |= bit;
    return is_new;
}

/* Counts the node's outstanding sessions as failed. reason: see struct scatter_node. */
static void fail_node(struct requests *requests, struct scatter *scatter, struct scatter_node *part,
                      enum error code, const char *reason)
{
    uint32_t ended = scatter_table_ended(part);
    scatter->overdue -= part->overdue;
    part->overdue = 0;
    if (!reply_tracker_end(&scatter->replies, part->tracked.instance, code))
        scatter->outstanding -= part->allowed > ended ? part->allowed - ended : 0;
    if (scatter->phase == SCATTER_SENDING)
        requests->env.context->counters[COUNTER_parts_failed] += part->sent - ended;
    part->failed += part->sent - ended;
    scatter->ended += part->sent - ended;
    part->tracked.state = REPLY_LOST;
    part->tracked.code = (uint16_t)code;
    part->reason = reason;
}

/* Returns the outcome once all nodes have finished or failed; `text` names the first that failed.
 * If any session may have the request, a failure is ERROR_HANDLER_LOST whatever the node reported,
 * because the other codes mean "not executed". */
static enum error final_outcome(const struct scatter *scatter, struct strbuf *text)
{
    const struct scatter_node *node = NULL;
    while ((node = reply_tracker_next(&scatter->replies, node)) != NULL) {
        enum error code = (enum error)node->tracked.code;
        if (code == ERROR_OK)
            continue;
        strbuf_start(text,
                     scatter->allowed > 0
                         ? "sessions may have executed it, but not every node completed its part; "
                         : "no session received the request; ");
        strbuf_add_span(text, span_of(node->name, node->tracked.name_bytes));
        strbuf_add(text, ": ");
        strbuf_add(text, node->reason == NULL ? error_description(code) : node->reason);
        if (scatter->allowed > 0)
            return ERROR_HANDLER_LOST;
        return code == ERROR_HANDLER_LOST ? ERROR_CLUSTER_ROUTING : code;
    }
    if (scatter->gaps == 0)
        return ERROR_OK;
    strbuf_start(text, out_of_reach);
    return scatter->allowed > 0 ? ERROR_HANDLER_LOST : ERROR_CLUSTER_ROUTING;
}

static struct scatter_origin origin_of(const struct requests *requests,
                                       const struct scatter *scatter)
{
    return (struct scatter_origin){
        .instance = requests->env.context->instance,
        .number = scatter_table_number(scatter),
    };
}

/* Cancels a node's unfinished part. */
static void cancel_node(struct requests *requests, const struct scatter *scatter,
                        const struct scatter_node *part)
{
    const struct node *node = peers_find(requests->env.peers, part->tracked.instance);
    if (part->tracked.instance == requests->env.context->instance) {
        scatter_local_cancel(requests, origin_of(requests, scatter));
        return;
    }
    struct outgoing cancel = {.kind = KIND_CANCEL, .correlation = scatter_table_number(scatter)};
    (void)peers_send(requests->env.peers, node, &cancel); /* if not, its own deadline stops it */
}

/* Ends the request with the caller's RESPONSE. */
static void send_response(struct requests *requests, struct scatter *scatter, enum error outcome,
                          struct span text)
{
    const struct scatter_node *part = NULL;
    uint32_t answered = scatter->followed.answered;
    while ((part = reply_tracker_next(&scatter->replies, part)) != NULL)
        answered += part->answered;
    struct response response = {
        .outcome = (uint16_t)outcome,
        .message = text,
        .sent = scatter->sent,
        .answered = answered,
        .nodes_asked = scatter->replies.count + (scatter->gaps != 0),
        .nodes_answered = count_done_nodes(scatter),
    };
    struct outgoing message = {
        .kind = KIND_RESPONSE,
        .correlation = scatter->correlation,
        .schema = &response_schema,
        .fields = &response,
        .body = encode_node_results(requests, scatter),
        .consumes_credit = true,
    };
    struct session *requester = sessions_at(requests->env.sessions, scatter->requester);
    count(requests->env.context, responses_counter(outcome));
    request_trace_end_scatter(requests, scatter, outcome, text);
    struct scatter_unreached *unreached = scatter->unreached;
    scatter->unreached = NULL; /* it must outlast the record */
    scatter_unreached_report(requests, unreached, requester, &response);
    scatter_table_release(requests, scatter);
    sessions_send(requests->env.sessions, requester, &message);
    scatter_unreached_destroy(requests, &unreached);
}

/* Ends a request whose nodes have all finished or failed. */
static void finish_scatter(struct requests *requests, struct scatter *scatter)
{
    struct strbuf text = {0};
    enum error outcome = final_outcome(scatter, &text);
    send_response(requests, scatter, outcome, strbuf_span(&text));
}

/* Returns whether the node may have unsent or outstanding sessions. */
static bool is_open(const struct scatter_node *part)
{
    return part->tracked.state == REPLY_PENDING ||
           (part->tracked.state == REPLY_RECEIVED && scatter_table_ended(part) < part->sent);
}

/* Counts a followed session as failed. It belongs to this node's row of the result. */
static void fail_followed(struct requests *requests, struct scatter *scatter, enum error code,
                          const char *reason)
{
    struct scatter_node *own =
        reply_tracker_find(&scatter->replies, requests->env.context->instance);
    own->tracked.code = (uint16_t)code;
    own->reason = reason;
    scatter->followed.open--;
    scatter->followed.failed++;
    scatter->ended++;
    count(requests->env.context, COUNTER_parts_failed);
}

/* Fails all nodes and followed sessions that have not finished. */
static void abort_nodes(struct requests *requests, struct scatter *scatter, enum error outcome,
                        const char *reason)
{
    struct scatter_node *part = NULL;
    while ((part = reply_tracker_next(&scatter->replies, part)) != NULL) {
        if (!is_open(part))
            continue;
        cancel_node(requests, scatter, part);
        fail_node(requests, scatter, part, outcome, reason);
    }
    struct inflight *inflight;
    while ((inflight = inflight_first(requests->table, INFLIGHT_CALLER, INFLIGHT_AT_SCATTER,
                                      scatter->record.slot)) != NULL) {
        dispatch_cancel(requests, inflight, inflight->open);
        responses_forget(requests, inflight, ERROR_CANCELLED);
        fail_followed(requests, scatter, outcome, reason);
    }
}

static uint64_t end_of(const struct scatter *scatter)
{
    return scatter->expires_ns + SCATTER_GRACE_MS * MS_NS;
}

static void wake_at(struct requests *requests, struct scatter *scatter, uint64_t at_ns)
{
    timer_wheel_set(requests->env.context->deadlines, &scatter->deadline,
                    at_ns < end_of(scatter) ? at_ns : end_of(scatter));
}

/* Lets the nodes send to further sessions. This may end the request. */
static void advance_window(struct requests *requests, struct scatter *scatter)
{
    scatter_window_age(requests, scatter);
    if (scatter->allowed == scatter->sent) {
        wake_at(requests, scatter,
                scatter->outstanding == scatter->overdue
                    ? end_of(scatter)
                    : scatter->aged_ns + SCATTER_OVERDUE_MS * MS_NS);
        return;
    }
    uint32_t here = scatter_window_advance(requests, scatter);
    wake_at(requests, scatter, requests->env.context->now_ns + SCATTER_POLL_MS * MS_NS);
    if (here > 0)
        scatter_local_allow(requests, origin_of(requests, scatter), here);
}

/* Sends the outcome of one session to the caller. Returns false if there is no space. */
static bool relay_part(struct requests *requests, struct scatter *scatter, const struct part *part,
                       struct span body)
{
    struct session *requester = sessions_at(requests->env.sessions, scatter->requester);
    struct send_queue *queue = &requester->outbound;
    struct part relayed = *part;
    relayed.number = 0; /* only for this node */
    if (!sessions_is_permitted(requests->env.sessions, requester, PERMISSION_VIEW_SESSION,
                               (struct span){0}))
        relayed.name = relayed.principal = (struct span){0};
    struct part without_value = {
        .session = part->session,
        .name = relayed.name,
        .principal = relayed.principal,
        .outcome = ERROR_OUTCOME_UNKNOWN,
        .message = span_text("it responded, but the response did not fit into the caller's queue"),
    };
    struct outgoing message = {
        .kind = KIND_PART,
        .correlation = scatter->correlation,
        .schema = &part_schema,
        .fields = &relayed,
        .body = body,
        .consumes_credit = true,
    };
    size_t bytes = message_measure(&part_schema, part) + body.bytes;
    if (bytes > scatter->largest_bytes)
        scatter->largest_bytes = bytes;
    /* Parts outside of the windows must not take the space of SPREADs and RESPONSEs. */
    bool is_extended = queue->messages_max > requests->env.context->config->session_queue_messages;
    if (requester->phase != SESSION_PHASE_OPEN ||
        (is_extended && send_queue_share_left(queue, QUEUE_FOR_REPLIES) == 0))
        return false;
    bool has_capacity = send_queue_admits(queue, QUEUE_FOR_REQUESTS, bytes, 0);
    if ((has_capacity || body.bytes + part->headers.bytes == 0) &&
        send_queue_send(queue, &message) == ERROR_OK)
        return true;
    message.fields = &without_value;
    message.body = (struct span){0};
    return send_queue_send(queue, &message) == ERROR_OK;
}

/* ---- moving sessions ---- */

static void end_followed(struct requests *requests, struct scatter *scatter, struct part part,
                         struct span body)
{
    part_names_fill(&requests->recent.names, &part);
    if (!relay_part(requests, scatter, &part, body)) {
        fail_followed(requests, scatter, ERROR_LIMIT_REACHED, queue_full);
        return;
    }
    scatter->followed.open--;
    scatter->followed.answered++;
    scatter->ended++;
    count(requests->env.context, COUNTER_parts_answered);
}

/* Addresses a session, which is counted in followed.open, by its ID. */
static void follow_session(struct requests *requests, struct scatter *scatter, struct session_id id)
{
    const struct part refusal = {.session = id,
                                 .outcome = ERROR_OVERLOADED,
                                 .message =
                                     span_text("too many filter requests wait for moving sessions "
                                               "(requests.in_flight, memory.queues)")};
    count(requests->env.context, COUNTER_parts_followed);
    if (scatter_follow_begin(requests, scatter, id, 0))
        return;
    scatter_table_report_limit(requests, sessions_at(requests->env.sessions, scatter->requester),
                               refusal.message);
    end_followed(requests, scatter, refusal, (struct span){0});
}

void scatter_followed_part(struct requests *requests, const struct inflight *inflight,
                           const struct response *response, struct span body)
{
    struct scatter *scatter = records_at(requests->scatters, inflight->ends[INFLIGHT_CALLER].slot);
    const struct part part = {.session = inflight->to,
                              .outcome = response->outcome,
                              .type = response->type,
                              .message = response->message,
                              .headers = response->headers,
                              .app_code = response->app_code};
    /* The directory may have the session's end on one node before its arrival on the next. */
    if ((part.outcome == ERROR_NO_SUCH_SESSION || part.outcome == ERROR_CLUSTER_ROUTING) &&
        inflight->moves < SCATTER_FOLLOW_RETRIES_MAX &&
        requests->env.context->now_ns < scatter->expires_ns &&
        scatter_follow_begin(requests, scatter, inflight->to, (uint8_t)(inflight->moves + 1)))
        return;
    end_followed(requests, scatter, part, body);
    if (scatter->ended == scatter->sent)
        finish_scatter(requests, scatter);
}

/* Visits the waiting entries, oldest first, so that a session receives its requests in order. */
static void poll_followed(struct deadline *due)
{
    struct requests *requests = due->owner;
    struct inflight_table *table = requests->table;
    struct follow_poll poll = {.scatter = NULL};
    struct strbuf text;
    struct inflight *inflight =
        inflight_first(table, INFLIGHT_HANDLER, INFLIGHT_AT_MOVE, INFLIGHT_MOVE_PARTS);
    if (inflight == NULL)
        return;
    uint64_t waiting = 1;
    for (; inflight->ends[INFLIGHT_HANDLER].next != INFLIGHT_NONE; waiting++)
        inflight = inflight_at(table, inflight->ends[INFLIGHT_HANDLER].next);
    context_set_timer(requests->env.context, due,
                      SCATTER_FOLLOW_POLL_MS * MS_NS + waiting * POLL_PAUSE_NS);
    while (inflight != NULL) {
        uint32_t newer = inflight->ends[INFLIGHT_HANDLER].previous;
        enum error outcome = scatter_follow_route(requests, &poll, inflight, &text);
        if (outcome != ERROR_OK)
            responses_end(requests, inflight, outcome, strbuf_span(&text));
        inflight = newer == INFLIGHT_NONE ? NULL : inflight_at(table, newer);
    }
}

/* ---- counting ---- */

/* Returns a copy of the reason that a node has given, or else the description of the code. */
static const char *keep_refusal(struct requests *requests, struct scatter_node *part,
                                enum error code, struct span reason)
{
    struct span text = span_truncated(reason, SCATTER_REFUSAL_BYTES - 1);
    if (text.bytes > 0 && part->refusal == NULL)
        part->refusal =
            memory_new(&requests->env.context->memory, MEMORY_QUEUES, SCATTER_REFUSAL_BYTES);
    if (text.bytes == 0 || part->refusal == NULL)
        return error_description(code);
    memcpy(part->refusal, text.data, text.bytes);
    part->refusal[text.bytes] = '\0';
    return part->refusal;
}

/* Returns whether the member that sent this digest may not know of a crash yet. Say that this node,
 * A, has declared C dead, and so has not asked it. B still takes C for a member, and does not
 * report its replicas of C's sessions as stranded. It is harmless if B only lacks a joiner. */
static bool may_miss_crash(const struct requests *requests, const struct scatter *scatter,
                           uint64_t members)
{
    uint64_t declared_ns = requests->env.lost_nodes->declared_ns, asked = 0;
    const struct tracked_node *node = NULL;
    if (members == 0 || declared_ns == 0 ||
        scatter->started_ns >= declared_ns + DETECTION_MAX_MS * MS_NS)
        return false;
    while ((node = reply_tracker_next(&scatter->replies, node)) != NULL)
        asked += node->instance;
    return asked != members && reply_tracker_find(&scatter->replies, asked - members) == NULL;
}

/* Records a node's count, or its failure. */
static void record_count(struct requests *requests, struct scatter *scatter,
                         struct scatter_node *part, const struct spread *spread, struct span report)
{
    enum error code = (enum error)spread->code;
    if (code == ERROR_OK && !scatter_table_set_count(requests, scatter, part, spread->sent)) {
        cancel_node(requests, scatter, part);
        code = ERROR_LIMIT_REACHED;
    }
    if (code != ERROR_OK) {
        fail_node(requests, scatter, part, code, keep_refusal(requests, part, code, spread->text));
        return;
    }
    if (may_miss_crash(requests, scatter, spread->members))
        scatter->gaps |= RESULT_GAP_SETTLING;
    if (scatter->phase == SCATTER_COUNTING)
        scatter_follow_collect(requests, scatter, part->tracked.instance, spread, report);
    (void)reply_tracker_end(&scatter->replies, part->tracked.instance, ERROR_OK);
}

/* Has the nodes with matches count again, without the sessions that this node will follow. */
static void begin_recount(struct requests *requests, struct scatter *scatter)
{
    const struct outgoing message = {
        .kind = KIND_SPREAD,
        .correlation = scatter_table_number(scatter),
        .schema = &spread_schema,
        .fields = &(struct spread){.recount = SPREAD_RECOUNT_REQUEST},
        .body = scatter_follow_encode(requests, scatter),
    };
    struct scatter_node *part = NULL;
    scatter->phase = SCATTER_RECOUNTING;
    recent_moves_recall_names(&requests->recent);
    while ((part = reply_tracker_next(&scatter->replies, part)) != NULL) {
        const struct node *node = peers_find(requests->env.peers, part->tracked.instance);
        if (part->tracked.state != REPLY_RECEIVED || part->sent == 0)
            continue;
        part->tracked.state = REPLY_PENDING;
        scatter->replies.waiting++;
        if (message.body.data != NULL &&
            part->tracked.instance == requests->env.context->instance) {
            const struct spread spread =
                scatter_local_recount(requests, origin_of(requests, scatter), message.body);
            record_count(requests, scatter, part, &spread, (struct span){0});
        } else if (message.body.data == NULL || !peers_send(requests->env.peers, node, &message)) {
            cancel_node(requests, scatter, part);
            fail_node(requests, scatter, part, ERROR_CLUSTER_ROUTING, "can't be reached now");
        }
    }
}

/* Once all nodes have counted, sends the total to the caller and lets the nodes begin. */
static void start_if_counted(struct requests *requests, struct scatter *scatter)
{
    if (scatter->phase == SCATTER_COUNTING && scatter->replies.waiting == 0 &&
        scatter->movers.count > 0)
        begin_recount(requests, scatter);
    if (scatter->phase == SCATTER_SENDING || scatter->replies.waiting > 0)
        return;
    scatter_follow_drop_unmatched(scatter);
    scatter->allowed = scatter->followed.open = scatter->movers.count;
    scatter->sent += scatter->movers.count;
    struct spread spread = {
        .sent = scatter->sent,
        .nodes_asked = scatter->replies.count + (scatter->gaps != 0),
        .nodes_answered = count_done_nodes(scatter),
    };
    struct outgoing message = {
        .kind = KIND_SPREAD,
        .correlation = scatter->correlation,
        .schema = &spread_schema,
        .fields = &spread,
        .body = encode_node_results(requests, scatter),
        .consumes_credit = true,
    };
    scatter->phase = SCATTER_SENDING;
    requests->env.context->counters[COUNTER_parts_sent] += scatter->sent;
    requests->env.context->counters[COUNTER_parts_failed] +=
        scatter->ended; /* of nodes lost meanwhile */
    sessions_send(requests->env.sessions, sessions_at(requests->env.sessions, scatter->requester),
                  &message);
    scatter_window_reserve(requests, scatter);
    for (uint32_t i = 0; i < scatter->movers.count; i++)
        follow_session(requests, scatter, scatter->movers.ids[i]);
    session_match_clear(&requests->env, &scatter->movers);
    if (scatter->ended == scatter->sent)
        finish_scatter(requests, scatter);
    else
        advance_window(requests, scatter);
}

/* Sends the request to a node, which counts its matching sessions; this node does so at once. */
static void send_to_node(struct requests *requests, struct scatter *scatter,
                         struct scatter_node *part, const struct request *request,
                         const struct payload *payload)
{
    const struct node *node = peers_find(requests->env.peers, part->tracked.instance);
    if (node->instance == requests->env.context->instance) {
        struct span report = {0};
        const struct spread spread =
            scatter_local_begin(requests, origin_of(requests, scatter), request, payload, &report);
        record_count(requests, scatter, part, &spread, report);
        return;
    }
    struct link *link = peers_link(requests->env.peers, node);
    uint64_t end_ns = requests->env.context->now_ns + request->timeout_ms * MS_NS;
    struct request timed = *request;
    timed.until_ms = peer_clock_until_ms(requests->env.context, link, end_ns);
    dispatch_fit_headers(&timed);
    struct outgoing message = {
        .kind = KIND_REQUEST,
        .flags = MESSAGE_WANTS_ANSWER,
        .correlation = scatter_table_number(scatter),
        .schema = &request_schema,
        .fields = &timed,
        .body = payload->body,
    };
    if (link == NULL || send_queue_send(&link->forward, &message) != ERROR_OK)
        fail_node(requests, scatter, part, ERROR_CLUSTER_ROUTING, "can't be reached now");
    else
        count(requests->env.context, COUNTER_requests_forwarded);
}

void scatter_from_session(struct requests *requests, struct session *session,
                          struct request *request, struct payload *payload, uint64_t number,
                          uint32_t timeout_ms)
{
    enum error error =
        caller_filter_validate(&requests->env, session, FILTER_USE_READ, &request->filter, number);
    if (error == ERROR_INVALID_FILTER)
        count(requests->env.context, COUNTER_requests_other);
    else if (error != ERROR_OK)
        responses_refuse(requests, session, number, ERROR_OVERLOADED,
                         span_text("no memory or CPU budget for the filter now: try again"));
    if (error != ERROR_OK)
        return;
    /* Only the node of a session knows which properties the session wants: so all are sent. */
    payload->properties = dispatch_properties(requests, session, span_text("*F,*U"));
    const char *errmsg;
    struct scatter *scatter = scatter_table_alloc(requests, session, number, payload, &errmsg);
    if (scatter == NULL) {
        count(requests->env.context, COUNTER_filter_requests_limited);
        responses_refuse(requests, session, number, ERROR_OVERLOADED, span_text(errmsg));
        return;
    }
    request_trace_begin_scatter(requests, scatter, payload);
    request->path = payload->path;
    request->timeout_ms = timeout_ms;
    request->sender = session->id;
    request->handler = (struct session_id){0};
    request->properties = payload->properties;
    request->affinity_used = (struct span){0};
    scatter->is_idempotent = request->is_idempotent;
    scatter->deadline = deadline_make(wake_scatter, requests);
    scatter->expires_ns = requests->env.context->now_ns + timeout_ms * MS_NS;
    scatter->window = SCATTER_WINDOW_FIRST / 2;
    wake_at(requests, scatter, end_of(scatter));
    struct scatter_node *part = NULL;
    while ((part = reply_tracker_next(&scatter->replies, part)) != NULL)
        send_to_node(requests, scatter, part, request, payload);
    start_if_counted(requests, scatter);
}

void scatter_cancel(struct requests *requests, const struct session *session, uint64_t number)
{
    struct scatter *scatter = scatter_table_find(requests, session->slot, number, 1);
    if (scatter == NULL)
        return; /* it has ended already */
    abort_nodes(requests, scatter, ERROR_CANCELLED, "cancelled by the caller");
    send_response(requests, scatter, ERROR_CANCELLED,
                  span_text(error_description(ERROR_CANCELLED)));
}

enum error scatter_spread_from_node(struct requests *requests, const struct node *node,
                                    const struct message *message)
{
    struct spread spread;
    enum error error = schema_decode(&spread_schema, message->fields, &spread);
    if (error != ERROR_OK)
        return error;
    struct scatter_origin origin = {.instance = node->instance, .number = message->correlation};
    if (spread.recount == SPREAD_RECOUNT_REQUEST) {
        scatter_local_recount_from_node(requests, node, message->correlation, message->body);
        return ERROR_OK;
    }
    if (spread.allowed > 0) { /* from the caller's node, for the share here */
        scatter_local_allow(requests, origin, spread.allowed);
        return ERROR_OK;
    }
    struct scatter *scatter = find_by_number(requests, message->correlation);
    struct scatter_node *part =
        scatter == NULL ? NULL : reply_tracker_find(&scatter->replies, node->instance);
    if (part == NULL || part->tracked.state != REPLY_PENDING)
        return ERROR_OK; /* late: the node has already failed */
    if (spread.recount == SPREAD_RECOUNT_REPLY)
        part_names_decode(&requests->recent.names, message->body);
    if ((spread.recount == SPREAD_RECOUNT_REPLY) != (scatter->phase == SCATTER_RECOUNTING))
        return ERROR_OK; /* names ahead of the first count, or a duplicate of that */
    if (spread.sent > SCATTER_SENT_MAX || scatter->sent > UINT32_MAX - 2 * SCATTER_SENT_MAX)
        return ERROR_INVALID_MESSAGE;
    record_count(requests, scatter, part, &spread, message->body);
    start_if_counted(requests, scatter);
    return ERROR_OK;
}

/* ---- outcomes ---- */

/* Returns whether a node has reported a session as closed or moving that is on another node now.
 * That node may have counted it too, and then reports its real outcome. */
static bool has_moved(const struct requests *requests, const struct node *node,
                      const struct part *part)
{
    if (part->outcome != ERROR_NO_SUCH_SESSION && part->outcome != ERROR_CLUSTER_ROUTING)
        return false;
    struct session_location host = directory_locate(requests->env.directory, part->session);
    return host.instance != 0 && host.instance != node->instance && !host.is_host_down;
}

void scatter_part(struct requests *requests, const struct node *node, uint64_t number,
                  const struct part *part, struct span body)
{
    struct scatter *scatter = find_by_number(requests, number);
    struct scatter_node *from =
        scatter == NULL ? NULL : reply_tracker_find(&scatter->replies, node->instance);
    if (from == NULL || !record_part(from, part->number)) {
        count(requests->env.context, COUNTER_responses_late);
        return;
    }
    scatter->outstanding--;
    if (part->number <= from->aged) {
        from->overdue--;
        scatter->overdue--;
    }
    bool is_moved = has_moved(requests, node, part);
    if (scatter->follows == FOLLOW_ALL && (is_moved || part->outcome == ERROR_CLUSTER_ROUTING)) {
        from->returned++;
        part_names_add(&requests->recent.names, part);
        scatter->followed.open++;
        scatter_window_reserve(requests, scatter);
        follow_session(requests, scatter, part->session);
    } else if (!is_moved && relay_part(requests, scatter, part, body)) {
        scatter->ended++;
        from->answered++;
        count(requests->env.context, COUNTER_parts_answered);
    } else {
        scatter->ended++;
        from->failed++;
        from->tracked.code = is_moved ? ERROR_CLUSTER_ROUTING : ERROR_LIMIT_REACHED;
        from->reason =
            is_moved ? "a session moved to another node after it was counted" : queue_full;
        count(requests->env.context, COUNTER_parts_failed);
    }
    if (scatter->ended == scatter->sent)
        finish_scatter(requests, scatter);
    else if (scatter->allowed < scatter->sent &&
             scatter->outstanding - scatter->overdue <= scatter->window / 2)
        wake_at(requests, scatter,
                requests->env.context->now_ns); /* not now: a share may be sending */
}

enum error scatter_part_from_node(struct requests *requests, const struct node *node,
                                  const struct message *message)
{
    struct part part;
    enum error error = schema_decode(&part_schema, message->fields, &part);
    if (error != ERROR_OK)
        return error;
    scatter_part(requests, node, message->correlation, &part, message->body);
    return ERROR_OK;
}

void scatter_node_lost(struct requests *requests, const struct node *node)
{
    struct scatter *scatter = NULL;
    while ((scatter = records_next(requests->scatters, scatter)) != NULL) {
        struct scatter_node *part = reply_tracker_find(&scatter->replies, node->instance);
        if (part == NULL || part->tracked.state == REPLY_LOST)
            continue;
        if (is_open(part))
            cancel_node(requests, scatter, part); /* if the node is alive, it receives this later */
        if (part->tracked.state == REPLY_PENDING) {
            fail_node(
                requests, scatter, part, ERROR_CLUSTER_ROUTING,
                "was lost before it reported its matches; no session there received the request");
            start_if_counted(requests, scatter);
        } else if (scatter->phase != SCATTER_SENDING) {
            fail_node(requests, scatter, part, ERROR_CLUSTER_ROUTING,
                      "was lost before it delivered the request to any session");
        } else if (scatter_table_ended(part) < part->sent) {
            fail_node(requests, scatter, part, ERROR_HANDLER_LOST,
                      "was lost before all its sessions had responded");
            if (scatter->ended == scatter->sent)
                finish_scatter(requests, scatter);
        }
    }
}

void scatter_session_ended(struct requests *requests, const struct session *session)
{
    struct scatter *scatter = NULL;
    part_names_add_session(&requests->recent.names, session);
    while ((scatter = scatter_table_next_of(requests, session->slot, NULL)) != NULL) {
        abort_nodes(requests, scatter, ERROR_CANCELLED, NULL);
        count(requests->env.context, COUNTER_requests_cancelled);
        request_trace_end_scatter(requests, scatter, ERROR_CANCELLED, (struct span){});
        scatter_table_release(requests, scatter);
    }
}

void scatter_permissions_changed(struct requests *requests, const struct session *session)
{
    struct scatter *next, *scatter = scatter_table_next_of(requests, session->slot, NULL);
    for (; scatter != NULL; scatter = next) {
        next = scatter_table_next_of(requests, session->slot, scatter);
        if (sessions_is_permitted(requests->env.sessions, session, PERMISSION_SEND_TO_SESSION,
                                  scatter->payload.path))
            continue;
        abort_nodes(requests, scatter, ERROR_DENIED, "the caller has lost the permission");
        finish_scatter(requests, scatter);
    }
}

static void wake_scatter(struct deadline *due)
{
    struct requests *requests = due->owner;
    struct scatter *scatter = CONTAINER_OF(due, struct scatter, deadline);
    if (requests->env.context->now_ns < end_of(scatter)) {
        advance_window(requests, scatter);
        return;
    }
    abort_nodes(requests, scatter, ERROR_TIMEOUT, "did not finish before the request's deadline");
    send_response(requests, scatter, ERROR_TIMEOUT, span_text(error_description(ERROR_TIMEOUT)));
}
