/* request_recovery.c - each loss has two steps. Unsent requests are detached from the lost end and
 * rerouted, unnoticed by their callers. All that remain there were sent, and end with
 * HANDLER_LOST. */
#include "mesh/requests/request_recovery.h"

#include "mesh/base/strbuf.h"
#include "mesh/node/links.h"
#include "mesh/queue/send_queue.h"
#include "mesh/requests/direct_target.h"
#include "mesh/requests/dispatch.h"
#include "mesh/requests/forwarded.h"
#include "mesh/requests/handler_select.h"
#include "mesh/requests/handler_slots.h"
#include "mesh/requests/local_handlers.h"
#include "mesh/requests/missing_topics.h"
#include "mesh/requests/responses.h"
#include "mesh/requests/scatter.h"
#include "mesh/requests/scatter_local.h"
#include "mesh/service_base/session_lookup.h"
#include "mesh/session_timeouts.h"
#include "proto/path.h"

/* Ends a request if it has timed out. After a process stall, a loss can be seen before the
 * timer. */
static bool expire_if_due(struct requests *requests, struct inflight *inflight)
{
    if (inflight->deadline.at_ns > requests->env.context->now_ns)
        return false;
    request_recovery_due(&inflight->deadline);
    return true;
}

/* Returns whether the caller's node can still deliver a direct request whose session has ended
 * here. A request to a filter is not rerouted. */
static bool continues_elsewhere(const struct requests *requests, const struct inflight *inflight,
                                struct span path)
{
    uint64_t owner = session_lookup_owner(&requests->env, inflight->to);
    return inflight->ends[INFLIGHT_CALLER].end_type == INFLIGHT_AT_NODE &&
           ((owner != 0 && owner != requests->env.context->instance) ||
            requests_must_wait(requests, inflight, path));
}

/* Reroutes a reclaimed request. Another node's direct request to a closed local session fails. */
static void reroute_request(struct requests *requests, struct inflight *inflight,
                            const struct message *message)
{
    struct request request;
    struct payload payload = {.body = message->body};
    bool is_own = inflight->ends[INFLIGHT_CALLER].end_type == INFLIGHT_AT_SESSION;
    require(request_read(message, &request) == ERROR_OK); /* this node wrote it */
    require(path_parse(request.path, &payload.path) == ERROR_OK);
    payload.type = request.type;
    payload.headers = request.headers;
    payload.affinity = request.affinity_used;
    inflight_renumber(inflight); /* a CANCEL of its old number may be in the same queue */
    count(requests->env.context, COUNTER_requests_rerouted);
    if (is_own)
        requests_route(requests, inflight, &payload);
    else if (inflight->is_to_session && continues_elsewhere(requests, inflight, payload.path))
        requests_direct_accept(requests, inflight, &payload); /* which returns it as "moved" */
    else if (inflight->is_to_session)
        responses_end(requests, inflight, ERROR_NO_SUCH_SESSION,
                      span_text("the session closed before it received the request"));
    else
        forwarded_reroute(requests, inflight, &payload);
}

/* Detaches all reclaimed requests before the first is rerouted, because the new route may use the
 * same queue. Packs are split. */
static void detach_reclaimed(struct requests *requests, struct reclaimed *reclaimed)
{
    for (; reclaimed != NULL; reclaimed = reclaimed->next) {
        uint64_t number = reclaimed->message.correlation;
        struct inflight *inflight = inflight_of_number(requests->table, number);
        if (inflight == NULL || reclaimed->message.kind != KIND_REQUEST)
            continue;
        inflight = inflight_split(requests->table, inflight, number % PACK_MESSAGES_MAX);
        reclaimed->message.correlation = inflight_number(inflight);
        dispatch_withdrawn(requests, inflight);
    }
}

/* Fails what was sent to the lost end. Returns the retryable entries for retry_all, since here too
 * the new route may use the same queue. They are linked through their unused handler end. */
static struct inflight *fail_sent_requests(struct requests *requests,
                                           enum inflight_end_type end_type, uint32_t slot,
                                           struct span text)
{
    struct inflight *inflight, *first = NULL;
    while ((inflight = inflight_first(requests->table, INFLIGHT_HANDLER, end_type, slot)) != NULL) {
        if (requests_may_retry(inflight)) {
            responses_lost(requests, inflight);
            inflight->ends[INFLIGHT_HANDLER].next = first == NULL ? INFLIGHT_NONE : first->slot;
            first = inflight;
        } else {
            dispatch_cancel(requests, inflight, inflight->open); /* perhaps only the link is lost */
            responses_end(requests, inflight, ERROR_HANDLER_LOST, text);
        }
    }
    return first;
}

static void retry_all(struct requests *requests, struct inflight *inflight)
{
    while (inflight != NULL) {
        uint32_t next = inflight->ends[INFLIGHT_HANDLER].next;
        if (!expire_if_due(requests, inflight))
            requests_retry(requests, inflight);
        inflight = next == INFLIGHT_NONE ? NULL : inflight_at(requests->table, next);
    }
}

static void reroute_all(struct requests *requests, struct reclaimed *reclaimed)
{
    for (; reclaimed != NULL; reclaimed = reclaimed->next) {
        struct inflight *inflight =
            inflight_of_number(requests->table, reclaimed->message.correlation);
        if (inflight != NULL && reclaimed->message.kind == KIND_REQUEST &&
            !expire_if_due(requests, inflight))
            reroute_request(requests, inflight, &reclaimed->message);
    }
}

/* Ends the requests of callers that are gone. */
static void cancel_own_requests(struct requests *requests, uint32_t slot)
{
    struct inflight *inflight;
    while ((inflight = inflight_first(requests->table, INFLIGHT_CALLER, INFLIGHT_AT_SESSION,
                                      slot)) != NULL) {
        dispatch_cancel(requests, inflight, inflight->open);
        responses_forget(requests, inflight, ERROR_CANCELLED);
    }
}

static bool is_to_path(void *requests, const struct message *message)
{
    const struct inflight *inflight =
        inflight_of_number(((struct requests *)requests)->table, message->correlation);
    return inflight != NULL && !inflight->is_to_session;
}

/* Fails the requests that a client has never received, or those that the predicate selects. */
static void fail_unsent(struct requests *requests, struct session *session,
                        reclaim_predicate *predicate, enum error outcome, const char *why)
{
    struct reclaimed *reclaimed =
        dispatch_reclaim_session(requests->env.context, &session->outbound, predicate, requests);
    detach_reclaimed(requests, reclaimed);
    for (; reclaimed != NULL; reclaimed = reclaimed->next) {
        struct inflight *inflight =
            inflight_of_number(requests->table, reclaimed->message.correlation);
        if (inflight != NULL)
            requests_end_unserved(requests, inflight, outcome, span_text(why));
    }
}

void request_recovery_session(struct requests *requests, struct session *session)
{
    if (session->transport == MESH_TRANSPORT_MQTT)
        fail_unsent(requests, session, NULL, ERROR_OFFLINE, error_description(ERROR_OFFLINE));
    struct reclaimed *reclaimed =
        dispatch_reclaim_session(requests->env.context, &session->outbound, NULL, NULL);
    missing_topics_handler_lost(requests, session);
    cancel_own_requests(requests, session->slot);
    stream_backlog_drop(&requests->backlogs, INFLIGHT_AT_SESSION, session->slot);
    detach_reclaimed(requests, reclaimed);
    struct inflight *retries =
        fail_sent_requests(requests, INFLIGHT_AT_SESSION, session->slot,
                           span_text("the handler's session closed before it answered"));
    retry_all(requests, retries);
    reroute_all(requests, reclaimed);
}

static bool is_denied(void *user, const struct message *message)
{
    struct requests *requests = user;
    const struct inflight *inflight = inflight_of_number(requests->table, message->correlation);
    struct request request;
    if (inflight == NULL || !inflight->is_to_session ||
        inflight->ends[INFLIGHT_HANDLER].end_type != INFLIGHT_AT_SESSION ||
        schema_decode(&request_schema, message->fields, &request) != ERROR_OK)
        return false;
    const struct session *session =
        sessions_at(requests->env.sessions, inflight->ends[INFLIGHT_HANDLER].slot);
    return !direct_target_authorize(requests, session, request.path);
}

void request_recovery_permissions(struct requests *requests, struct session *session)
{
    if (inflight_first(requests->table, INFLIGHT_HANDLER, INFLIGHT_AT_SESSION, session->slot) !=
        NULL)
        fail_unsent(requests, session, is_denied, ERROR_UNHANDLED,
                    "the session lost the permission read_topic before it received the request");
}

/* A disconnected session, with the result for the last registration: most requests share one. */
struct absence {
    struct requests *requests;
    const struct session *session;
    uint64_t local_handler;
    bool has_other;
};

/* Returns whether a connected handler could serve the entry's requests. */
static bool has_other_handler(struct absence *absence, const struct inflight *inflight)
{
    struct requests *requests = absence->requests;
    const struct local_handler *local_handler =
        local_handlers_of_number(requests->local_handlers, inflight->local_handler);
    if (local_handler == NULL || inflight->is_to_session)
        return false;
    if (inflight->local_handler != absence->local_handler) {
        absence->local_handler = inflight->local_handler;
        struct span path = local_handlers_path(local_handler);
        absence->has_other = handler_select_has_connected(requests, HANDLER_REQUEST, path) ||
                             handler_select_fallback(requests, local_handler, path) != 0;
    }
    return absence->has_other;
}

static bool is_served_by(const struct inflight *inflight, const struct session *session)
{
    const struct inflight_end *handler = &inflight->ends[INFLIGHT_HANDLER];
    return handler->end_type == INFLIGHT_AT_SESSION && handler->slot == session->slot;
}

static bool may_reclaim(void *user, const struct message *message)
{
    struct absence *absence = user;
    const struct inflight *inflight =
        inflight_of_number(absence->requests->table, message->correlation);
    return inflight != NULL && is_served_by(inflight, absence->session) &&
           has_other_handler(absence, inflight);
}

/* Returns whether the request may be sent to another handler, by this node or by the caller's node,
 * which has the copy. */
static bool may_retry_elsewhere(struct absence *absence, const struct inflight *inflight)
{
    bool is_own = inflight->ends[INFLIGHT_CALLER].end_type == INFLIGHT_AT_SESSION;
    return (is_own ? requests_may_retry(inflight) : inflight->is_idempotent) &&
           has_other_handler(absence, inflight);
}

static void push_inflight(struct inflight **first, struct inflight *inflight)
{
    inflight->ends[INFLIGHT_HANDLER].next = *first == NULL ? INFLIGHT_NONE : (*first)->slot;
    *first = inflight;
}

/* Withdraws requests that may have been sent to the session. *retries are resent from here; *failed
 * end, or are resent by the caller's node. */
static void withdraw_sent(struct absence *absence, bool withdraws_all, struct inflight **retries,
                          struct inflight **failed)
{
    struct requests *requests = absence->requests;
    uint32_t next;
    for (struct inflight *inflight = inflight_first(requests->table, INFLIGHT_HANDLER,
                                                    INFLIGHT_AT_SESSION, absence->session->slot);
         inflight != NULL;
         inflight = next == INFLIGHT_NONE ? NULL : inflight_at(requests->table, next)) {
        bool is_leaving = may_retry_elsewhere(absence, inflight);
        next = inflight->ends[INFLIGHT_HANDLER].next;
        if (!is_leaving && !withdraws_all)
            continue;
        dispatch_cancel(requests, inflight, inflight->open);
        responses_lost(requests, inflight);
        bool is_own = inflight->ends[INFLIGHT_CALLER].end_type == INFLIGHT_AT_SESSION;
        push_inflight(is_leaving && is_own ? retries : failed, inflight);
    }
}

void request_recovery_connection(struct requests *requests, struct session *session,
                                 bool is_overdue)
{
    struct absence absence = {
        .requests = requests, .session = session, .local_handler = LOCAL_HANDLERS_NONE};
    struct inflight *retries = NULL, *failed = NULL;
    bool withdraws_all = is_overdue && session->returns_at_once;
    missing_topics_handler_lost(requests, session);
    local_handlers_set_away(requests->local_handlers, session->slot, withdraws_all);
    if (session->has_served)
        handler_slots_connection_lost(requests, session);
    if (inflight_first(requests->table, INFLIGHT_HANDLER, INFLIGHT_AT_SESSION, session->slot) ==
        NULL)
        return;
    struct reclaimed *reclaimed =
        dispatch_reclaim_session(requests->env.context, &session->outbound, may_reclaim, &absence);
    detach_reclaimed(requests, reclaimed);
    if (withdraws_all)
        fail_unsent(requests, session,
                    session->leaving.cause != GOODBYE_CAUSE_NONE ? NULL : is_to_path,
                    ERROR_CLUSTER_ROUTING, REQUESTS_HANDLER_AWAY);
    withdraw_sent(&absence, withdraws_all, &retries, &failed);
    while (failed != NULL) {
        uint32_t next = failed->ends[INFLIGHT_HANDLER].next;
        responses_end(requests, failed, ERROR_HANDLER_LOST,
                      span_text("the handler's client lost its connection before it answered"));
        failed = next == INFLIGHT_NONE ? NULL : inflight_at(requests->table, next);
    }
    retry_all(requests, retries);
    reroute_all(requests, reclaimed);
}

/* Returns whether the request is for a handler with a concurrency, and could wait on its node. */
static bool may_requeue(void *user, const struct message *message)
{
    struct requests *requests = user;
    const struct inflight *inflight = inflight_of_number(requests->table, message->correlation);
    const struct local_handler *handler =
        inflight == NULL
            ? NULL
            : local_handlers_of_number(requests->local_handlers, inflight->local_handler);
    return handler != NULL && handler->kind == HANDLER_REQUEST && handler->concurrency > 0;
}

void request_recovery_returned(struct requests *requests, struct session *session)
{
    struct send_queue *queue = &session->outbound;
    struct waiting walk = {.position = 0};
    struct message message;
    local_handlers_set_away(requests->local_handlers, session->slot, false);
    if (session->has_served) /* it may have returned before this node noticed the loss */
        handler_slots_connection_lost(requests, session);
    while (send_queue_waiting_next(queue, &walk, &message) &&
           send_queue_waiting_is_resend(queue, &walk)) {
        const struct inflight *inflight = inflight_of_number(requests->table, message.correlation);
        if ((message.kind == KIND_REQUEST || message.kind == KIND_REQUESTS) &&
            (inflight == NULL || !is_served_by(inflight, session)))
            send_queue_waiting_replace_this(queue, &walk, message.correlation, KIND_CANCEL);
    }
    if (!session->has_served)
        return;
    /* What has waited for the client may exceed its concurrency. */
    struct reclaimed *reclaimed =
        dispatch_reclaim_session(requests->env.context, queue, may_requeue, requests);
    detach_reclaimed(requests, reclaimed);
    reroute_all(requests, reclaimed);
}

static void format_node_error(struct strbuf *text, const struct node *node, const char *suffix)
{
    strbuf_start(text, "the node ");
    strbuf_add_span(text, peers_name(node));
    strbuf_add(text, suffix);
}

/* Fails the requests of callers on a node declared dead. The last frame to it carries the outcomes,
 * in case it is alive after all and waits for them. */
static void fail_node_requests(struct requests *requests, const struct node *node)
{
    struct inflight *inflight;
    while ((inflight = inflight_first(requests->table, INFLIGHT_CALLER, INFLIGHT_AT_NODE,
                                      node->slot)) != NULL) {
        dispatch_cancel(requests, inflight, inflight->open);
        responses_end(requests, inflight, ERROR_HANDLER_LOST,
                      span_text("the handler's node declared the caller's node dead"));
    }
}

void request_recovery_link(struct requests *requests, struct node *node, bool is_node_lost)
{
    struct send_queue *queue = peers_queue(requests->env.peers, node);
    struct reclaimed *reclaimed =
        queue == NULL ? NULL : dispatch_reclaim_link(requests->env.context, queue);
    struct strbuf text;
    format_node_error(&text, node,
                      is_node_lost ? " was lost before the handler answered"
                                   : " lost its connection before the handler answered");
    detach_reclaimed(requests, reclaimed);
    struct inflight *retries =
        fail_sent_requests(requests, INFLIGHT_AT_NODE, node->slot, strbuf_span(&text));
    scatter_node_lost(requests, node);
    if (is_node_lost) {
        scatter_local_node_lost(requests, node->instance);
        fail_node_requests(requests, node);
        stream_backlog_drop(&requests->backlogs, INFLIGHT_AT_NODE, node->slot);
        peers_gone(requests->env.peers, node->instance);
    }
    retry_all(requests, retries);
    reroute_all(requests, reclaimed);
}

/* Requests that wait for a moving handler are linked newest first. No handler has received them,
 * so they fail as unexecuted, also at their deadline. */

/* A draining node closes a handler's connection only when its own calls have ended. Two moving
 * handlers that call each other could thus wait for each other until drain.limit. A client whose
 * calls cannot be paused would renew that wait with each call, so its time runs only once. */
static bool delays_own_move(const struct requests *requests, const struct inflight *inflight)
{
    const struct session *caller =
        sessions_at(requests->env.sessions, inflight->ends[INFLIGHT_CALLER].slot);
    uint64_t since_ns = sessions_extras(caller)->leaving_since_ns;
    if (caller->resends_calls && inflight->begun_ns > since_ns)
        since_ns = inflight->begun_ns;
    return caller->has_served && caller->leaving.state == SESSION_UNLISTED &&
           requests->env.context->now_ns - since_ns >= HANDLER_CALLS_MS * MS_NS;
}

static bool has_handler_returned(const struct requests *requests, const struct inflight *inflight,
                                 struct span path)
{
    struct handler_entry any;
    return inflight->is_to_session
               ? moving_handlers_has_returned(&requests->moving, inflight->to, path)
               : directory_find_handlers(requests->env.directory, HANDLER_REQUEST, path, &any, 1) >
                     0;
}

static void report_timeout(const struct requests *requests, const struct inflight *inflight,
                           struct span path)
{
    moving_handlers_report_timeout(
        &requests->moving, inflight->is_to_session ? HANDLER_DIRECT : HANDLER_REQUEST, path);
}

static void expire_held(struct requests *requests, struct inflight *inflight)
{
    report_timeout(requests, inflight, inflight_copied(inflight)->path);
    requests_end_unserved(
        requests, inflight, ERROR_CLUSTER_ROUTING,
        span_text("the path's handler is moving, and has not returned in time; try again"));
}

static void release_request(struct requests *requests, struct inflight *inflight)
{
    struct payload payload;
    (void)inflight_assign(requests->table, inflight, INFLIGHT_AT_NONE, 0, (struct session_id){0});
    if (!requests_take_copy(requests, inflight, &payload))
        return;
    if (!has_handler_returned(requests, inflight, payload.path))
        report_timeout(requests, inflight, payload.path);
    requests_route(requests, inflight, &payload);
}

/* Returns whether a held request's only handlers, or the worker of its key, are still moving. */
static bool is_still_moving(struct requests *requests, const struct inflight *inflight)
{
    struct span path = inflight_copied(inflight)->path;
    struct choice choice;
    return requests_must_wait(requests, inflight, path) ||
           (inflight->selection.affinity != 0 &&
            handler_select_request(requests, path, inflight, &choice) == ERROR_OK &&
            choice.is_moving);
}

void request_recovery_moves(struct requests *requests)
{
    struct inflight_table *table = requests->table;
    struct inflight *inflight = inflight_first(table, INFLIGHT_HANDLER, INFLIGHT_AT_MOVE, 0);
    while (inflight != NULL && inflight->ends[INFLIGHT_HANDLER].next != INFLIGHT_NONE)
        inflight = inflight_at(table, inflight->ends[INFLIGHT_HANDLER].next);
    while (inflight != NULL) {
        uint32_t newer = inflight->ends[INFLIGHT_HANDLER].previous;
        bool is_moving = is_still_moving(requests, inflight);
        if (inflight->deadline.at_ns <= requests->env.context->now_ns ||
            (is_moving && delays_own_move(requests, inflight)))
            expire_held(requests, inflight);
        else if (!is_moving)
            release_request(requests, inflight);
        inflight = newer == INFLIGHT_NONE ? NULL : inflight_at(table, newer);
    }
}

/* Ends a request with TIMEOUT. The text names the handler's node if the link to it is down. */
static void end_timeout(struct requests *requests, struct inflight *inflight)
{
    struct strbuf text;
    const struct inflight_end *handler = &inflight->ends[INFLIGHT_HANDLER];
    const char *no_answer = RESPONSES_TIMED_OUT;
    strbuf_start(&text, no_answer);
    if (handler->end_type == INFLIGHT_AT_NODE) {
        const struct node *node = &requests->env.peers->slots[handler->slot];
        const struct link *link = links_of_instance(requests->env.context->links, node->instance);
        if (link != NULL && !link->forward_up)
            links_format_unreachable(&text, no_answer, peers_name(node), "which hosts the handler");
    }
    responses_end(requests, inflight, ERROR_TIMEOUT, strbuf_span(&text));
}

void request_recovery_due(struct deadline *due)
{
    struct requests *requests = due->owner;
    struct inflight *inflight = CONTAINER_OF(due, struct inflight, deadline);
    if (inflight->ends[INFLIGHT_HANDLER].end_type == INFLIGHT_AT_MOVE) {
        expire_held(requests, inflight);
        return;
    }
    if (inflight->ends[INFLIGHT_HANDLER].end_type == INFLIGHT_AT_QUEUE) {
        struct span path =
            span_of(inflight_copied(inflight)->path.data, inflight->selection.path_bytes);
        requests_shed(requests, inflight, path, REQUEST_QUEUES_TOO_LATE);
        return;
    }
    dispatch_abandon(requests, inflight, inflight->open);
    /* The caller's node has the same deadline, and notifies the caller. */
    if (inflight->ends[INFLIGHT_CALLER].end_type == INFLIGHT_AT_NODE)
        responses_forget(requests, inflight, ERROR_TIMEOUT);
    else
        end_timeout(requests, inflight);
}
