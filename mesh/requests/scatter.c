/* scatter.c - flow control of requests to filters.
 *
 *     REQUEST -> [scatter_from_session] every node: REQUEST, filter       counting
 *     SPREAD: how many -> all have counted -> SPREAD to the caller        sending
 *     [advance_window] SPREAD: so many are allowed -> PART -> caller
 *     all sessions have an outcome, or have failed -> RESPONSE
 *
 * All nodes count before any session receives the request, so the caller knows how many responses
 * to expect, and this node can throttle the others instead of buffering their responses.
 *
 * `window` limits the outstanding sessions to what the caller's queue can hold, and does not
 * advance while the queue is half full. It starts small, and doubles with responses and with time,
 * up to a quarter of the queue's messages, and of its bytes by the largest response so far.
 * Unresponsive sessions therefore delay the others only if they fill the window. The windows of one
 * caller's requests together stay within three quarters of its queue.
 *
 * (P1) for each node: sent = answered + failed + those without an outcome
 * (P2) the caller gets one SPREAD, then at most one PART per session, then one RESPONSE
 * (P3) a PART never closes the caller's queue: one that does not fit is sent without its value, or
 *      counted as failed */
#include "mesh/requests/scatter.h"

#include "mesh/base/strbuf.h"
#include "mesh/node/peer_clock.h"
#include "mesh/requests/dispatch.h"
#include "mesh/requests/responses.h"
#include "mesh/requests/scatter_local.h"
#include "mesh/service_base/session_match.h"
#include "mesh/sessions/quotas.h"

enum { PART_BYTES_MIN = 128 }; /* assumed size of a PART before the first one */

static const char out_of_reach[] =
    "other matching sessions may be on a lost node, or changing nodes, and were not reached";

bool scatter_init(struct requests *requests)
{
    requests->scatters =
        records_new(&requests->env.context->memory, sizeof(struct scatter), SCATTER_MAX);
    return requests->scatters != NULL;
}

static size_t received_bytes(const struct scatter_node *part)
{
    return (part->sent + 7) / 8;
}

static void release_scatter(struct requests *requests, struct scatter *scatter)
{
    struct memory *memory = &requests->env.context->memory;
    timer_wheel_cancel(requests->env.context->deadlines, &scatter->deadline);
    const struct scatter_node *part = NULL;
    while ((part = reply_tracker_next(&scatter->replies, part)) != NULL)
        memory_free(memory, MEMORY_QUEUES, part->received, received_bytes(part));
    memory_free(memory, MEMORY_QUEUES, scatter->path, scatter->path_bytes);
    reply_tracker_clear(&scatter->replies, memory);
    records_release(requests->scatters, scatter);
}

void scatter_clear(struct requests *requests)
{
    struct scatter *scatter = NULL;
    if (requests->scatters == NULL)
        return;
    while ((scatter = records_next(requests->scatters, scatter)) != NULL)
        release_scatter(requests, scatter);
    records_destroy(&requests->scatters);
}

/* Returns the number by which nodes know the request. */
static uint64_t number_of(const struct scatter *scatter)
{
    return INFLIGHT_NUMBER_FOREIGN | records_number(scatter);
}

static struct scatter *find_by_number(struct requests *requests, uint64_t number)
{
    return records_find(requests->scatters, number ^ INFLIGHT_NUMBER_FOREIGN);
}

struct scatter *scatter_find(const struct requests *requests, uint32_t requester,
                             uint64_t correlation, uint32_t count)
{
    struct scatter *scatter = NULL;
    while ((scatter = records_next(requests->scatters, scatter)) != NULL) {
        if (scatter->requester == requester && scatter->correlation - correlation < count)
            return scatter;
    }
    return NULL;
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
            .matched = node->sent,
            .applied = node->answered,
            .failed = node->failed,
        };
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

/* Records how many sessions match on a node. Returns false, and changes nothing, if there is no
 * memory to remember their outcomes. */
static bool record_count(struct requests *requests, struct scatter *scatter,
                         struct scatter_node *part, const struct spread *spread)
{
    uint64_t took_ms = (requests->env.context->now_ns - scatter->started_ns) / MS_NS;
    uint32_t sent = spread->sent;
    struct scatter_node counted = {.sent = sent};
    if (sent > 0)
        part->received =
            memory_new(&requests->env.context->memory, MEMORY_QUEUES, received_bytes(&counted));
    if (sent > 0 && part->received == NULL)
        return false;
    part->sent = sent;
    scatter->sent += sent;
    scatter->gaps |= spread->gaps;
    /* A session that has left since the request began may have reached a node after its count.
     * Doubling the time allows for the two clocks. */
    if (spread->departed_ms != 0 && spread->departed_ms / 2 <= took_ms &&
        part->tracked.instance != requests->env.context->instance)
        scatter->gaps |= RESULT_GAP_MOVING;
    return reply_tracker_end(&scatter->replies, part->tracked.instance, ERROR_OK);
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

/* Counts the node's outstanding sessions as failed. reason: a constant, or NULL. */
static void fail_node(struct requests *requests, struct scatter *scatter, struct scatter_node *part,
                      enum error code, const char *reason)
{
    uint32_t ended = part->answered + part->failed;
    if (!reply_tracker_end(&scatter->replies, part->tracked.instance, code))
        scatter->outstanding -= part->allowed > ended ? part->allowed - ended : 0;
    if (scatter->is_sending)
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

static deadline_fn wake_scatter;

static uint32_t count_scatters(const void *owner, const struct session *session)
{
    const struct requests *requests = owner;
    const struct scatter *scatter = NULL;
    uint32_t held = 0;
    while ((scatter = records_next(requests->scatters, scatter)) != NULL)
        held += scatter->requester == session->slot;
    return held;
}

/* Allocates a record and copies the path; sets no deadline. NULL: too many, or no memory. */
static struct scatter *alloc_scatter(struct requests *requests, const struct session *session,
                                     uint64_t number, struct span path)
{
    struct context *context = requests->env.context;
    struct scatter *scatter = NULL;
    const struct quota_share share = {QUOTA_TABLE_SCATTERS, records_count(requests->scatters),
                                      SCATTER_MAX, count_scatters, requests};
    if (count_scatters(requests, session) < SCATTER_PER_SESSION_MAX &&
        quotas_take_share(context, session, &share, 1))
        scatter = records_take(requests->scatters);
    if (scatter == NULL)
        return NULL;
    *scatter = (struct scatter){
        .record = scatter->record,
        .requester = session->slot,
        .correlation = number,
        .deadline = deadline_make(wake_scatter, requests),
        .path = memory_new(&context->memory, MEMORY_QUEUES, path.bytes),
        .path_bytes = path.bytes,
        .started_ns = context->now_ns,
        .gaps = session_match_silent_node(&requests->env) != NULL ? RESULT_GAP_STRANDED : 0,
        .largest_bytes = PART_BYTES_MIN,
    };
    if (scatter->path == NULL || !reply_tracker_init(&scatter->replies, requests->env.peers, NULL,
                                                     sizeof(struct scatter_node))) {
        release_scatter(requests, scatter);
        return NULL;
    }
    memcpy(scatter->path, path.data, path.bytes);
    struct scatter_node *part = NULL;
    while ((part = reply_tracker_next(&scatter->replies, part)) != NULL) {
        const struct node *node = peers_find(requests->env.peers, part->tracked.instance);
        part->tracked.name_bytes = node->name_bytes;
        memcpy(part->name, node->name, node->name_bytes);
    }
    return scatter;
}

void scatter_check(const struct requests *requests)
{
    const uint64_t *counters = requests->env.context->counters;
    uint64_t open = 0;
    const struct scatter *scatter = NULL;
    records_check(requests->scatters);
    while ((scatter = records_next(requests->scatters, scatter)) != NULL) {
        uint32_t sent = 0, ended = 0, outstanding = 0;
        const struct scatter_node *part = NULL;
        while ((part = reply_tracker_next(&scatter->replies, part)) != NULL) {
            uint32_t part_ended = part->answered + part->failed;
            require(part_ended <= part->sent && part->allowed <= part->sent);
            sent += part->sent;
            ended += part_ended;
            outstanding += part->allowed > part_ended ? part->allowed - part_ended : 0;
        }
        require(sent == scatter->sent && ended == scatter->ended &&
                outstanding == scatter->outstanding);
        require(timer_wheel_is_set(&scatter->deadline));
        open += scatter->is_sending ? sent - ended : 0;
    }
    require(counters[COUNTER_parts_sent] ==
            counters[COUNTER_parts_answered] + counters[COUNTER_parts_failed] + open);
}

static struct scatter_origin origin_of(const struct requests *requests,
                                       const struct scatter *scatter)
{
    return (struct scatter_origin){
        .instance = requests->env.context->instance,
        .number = number_of(scatter),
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
    struct outgoing cancel = {.kind = KIND_CANCEL, .correlation = number_of(scatter)};
    (void)peers_send(requests->env.peers, node, &cancel); /* if not, its own deadline stops it */
}

/* Ends the request with the caller's RESPONSE. */
static void send_response(struct requests *requests, struct scatter *scatter, enum error outcome,
                          struct span text)
{
    const struct scatter_node *part = NULL;
    uint32_t answered = 0;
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
    release_scatter(requests, scatter);
    sessions_send(requests->env.sessions, requester, &message);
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
           (part->tracked.state == REPLY_RECEIVED && part->answered + part->failed < part->sent);
}

/* Fails all nodes that have not finished. */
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
}

static void wake_at(struct requests *requests, struct scatter *scatter, uint64_t at_ns)
{
    timer_wheel_set(requests->env.context->deadlines, &scatter->deadline,
                    at_ns < scatter->ends_ns ? at_ns : scatter->ends_ns);
}

/* Returns how much of one of the queue's limits a request may claim: half of the share for parts,
 * and no more than is left of the share for requests. */
static uint64_t claimable(size_t limit, uint64_t claimed)
{
    uint64_t own = send_queue_share(limit, QUEUE_FOR_DEFERRABLE) / 2;
    uint64_t all = send_queue_share(limit, QUEUE_FOR_REQUESTS);
    return claimed + own <= all ? own : claimed < all ? all - claimed : 0;
}

/* Returns the largest window that the queue allows beside the caller's other requests, which are
 * owed their outstanding parts and a RESPONSE. */
static uint32_t window_max(const struct requests *requests, const struct scatter *scatter,
                           const struct send_queue *queue)
{
    const struct scatter *other = NULL;
    uint64_t messages = queue->messages, bytes = queue->bytes;
    while ((other = records_next(requests->scatters, other)) != NULL) {
        if (other == scatter || other->requester != scatter->requester)
            continue;
        messages += other->outstanding + 1;
        bytes += (uint64_t)other->outstanding * other->largest_bytes;
    }
    uint64_t by_bytes = claimable(queue->bytes_max, bytes) / scatter->largest_bytes;
    uint64_t by_messages = claimable(queue->messages_max, messages);
    uint64_t limit = by_bytes < by_messages ? by_bytes : by_messages;
    return limit == 0 ? 1 : (uint32_t)limit;
}

/* Sends a node its allowance of sessions. Returns false if the message could not be sent. */
static bool allow_node(struct requests *requests, const struct scatter *scatter, uint64_t instance,
                       uint32_t allowed)
{
    const struct node *node = peers_find(requests->env.peers, instance);
    struct spread spread = {.allowed = allowed};
    struct outgoing message = {
        .kind = KIND_SPREAD,
        .correlation = number_of(scatter),
        .schema = &spread_schema,
        .fields = &spread,
    };
    return peers_send(requests->env.peers, node, &message);
}

/* Divides `space` among the nodes with unsent sessions. The local share would send at once, which
 * may end the request, so its allowance is returned in *here for the caller to apply last. */
static void distribute_window(struct requests *requests, struct scatter *scatter, uint32_t space,
                              uint32_t *here)
{
    struct scatter_node *parts = (struct scatter_node *)scatter->replies.nodes;
    uint32_t waiting = 0, nodes = scatter->replies.count;
    for (uint32_t i = 0; i < nodes; i++)
        waiting += parts[i].tracked.state == REPLY_RECEIVED && parts[i].allowed < parts[i].sent;
    uint32_t each = waiting == 0 || space < waiting ? 1 : space / waiting;
    for (uint32_t i = 0; i < nodes && space > 0; i++) {
        struct scatter_node *part = &parts[(scatter->next_node + i) % nodes];
        uint32_t more = part->tracked.state == REPLY_RECEIVED ? part->sent - part->allowed : 0;
        more = more < each ? more : each;
        more = more < space ? more : space;
        bool is_here = part->tracked.instance == requests->env.context->instance;
        if (more == 0 || (!is_here && !allow_node(requests, scatter, part->tracked.instance,
                                                  part->allowed + more)))
            continue;
        part->allowed += more;
        scatter->allowed += more;
        scatter->outstanding += more;
        space -= more;
        if (is_here)
            *here = part->allowed;
    }
    require(nodes > 0); /* this node is one of them */
    scatter->next_node = (scatter->next_node + 1) % nodes;
}

/* Allows as many sessions as the caller's queue has space for. This may end the request. */
static void advance_window(struct requests *requests, struct scatter *scatter)
{
    const struct send_queue *queue =
        &sessions_at(requests->env.sessions, scatter->requester)->outbound;
    struct scatter_origin origin = origin_of(requests, scatter);
    uint32_t here = 0, limit = window_max(requests, scatter, queue);
    bool has_capacity = send_queue_share_left(queue, QUEUE_FOR_DEFERRABLE) > 0;
    if (scatter->allowed == scatter->sent) {
        wake_at(requests, scatter, scatter->ends_ns);
        return;
    }
    if (has_capacity)
        scatter->window = scatter->window > limit / 2 ? limit : 2 * scatter->window;
    if (has_capacity && scatter->outstanding < scatter->window)
        distribute_window(requests, scatter, scatter->window - scatter->outstanding, &here);
    wake_at(requests, scatter, requests->env.context->now_ns + SCATTER_POLL_MS * MS_NS);
    if (here > 0)
        scatter_local_allow(requests, origin, here);
}

/* Once all nodes have counted, sends the total to the caller and lets the nodes begin. */
static void start_if_counted(struct requests *requests, struct scatter *scatter)
{
    if (scatter->is_sending || scatter->replies.waiting > 0)
        return;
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
    scatter->is_sending = true;
    requests->env.context->counters[COUNTER_parts_sent] += scatter->sent;
    requests->env.context->counters[COUNTER_parts_failed] +=
        scatter->ended; /* of nodes lost meanwhile */
    sessions_send(requests->env.sessions, sessions_at(requests->env.sessions, scatter->requester),
                  &message);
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
    struct span reason;
    struct spread spread;
    if (node->instance == requests->env.context->instance) {
        enum error error = scatter_local_begin(requests, origin_of(requests, scatter), request,
                                               payload, &spread, &reason);
        if (error == ERROR_OK && !record_count(requests, scatter, part, &spread)) {
            scatter_local_cancel(requests, origin_of(requests, scatter));
            error = ERROR_LIMIT_REACHED;
        }
        if (error != ERROR_OK)
            fail_node(requests, scatter, part, error, error_description(error));
        return;
    }
    struct link *link = peers_link(requests->env.peers, node);
    uint64_t end_ns = requests->env.context->now_ns + request->timeout_ms * MS_NS;
    struct request timed = *request;
    timed.until_ms = peer_clock_until_ms(requests->env.context, link, end_ns);
    struct outgoing message = {
        .kind = KIND_REQUEST,
        .flags = MESSAGE_WANTS_ANSWER,
        .correlation = number_of(scatter),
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
    enum error error = session_match_validate(&requests->env, session, &request->filter, number);
    if (error == ERROR_INVALID_FILTER)
        count(requests->env.context, COUNTER_requests_other);
    else if (error != ERROR_OK)
        responses_refuse(requests, session, number, ERROR_OVERLOADED,
                         span_text("no memory or CPU budget for the filter now: try again"));
    if (error != ERROR_OK)
        return;
    struct scatter *scatter = alloc_scatter(requests, session, number, payload->path);
    if (scatter == NULL) {
        responses_refuse(requests, session, number, ERROR_OVERLOADED,
                         span_text("too many filter requests are in flight, for this session or on "
                                   "this node, or memory.queues is full"));
        return;
    }
    /* Only the node of a session knows which properties the session wants: so all are sent. */
    payload->properties = dispatch_properties(requests, session, span_text("*F,*U"));
    request->path = payload->path;
    request->timeout_ms = timeout_ms;
    request->sender = session->id;
    request->handler = (struct session_id){0};
    request->properties = payload->properties;
    scatter->ends_ns =
        requests->env.context->now_ns + (uint64_t)(timeout_ms + SCATTER_GRACE_MS) * MS_NS;
    scatter->window = SCATTER_WINDOW_FIRST / 2;
    wake_at(requests, scatter, scatter->ends_ns);
    struct scatter_node *part = NULL;
    while ((part = reply_tracker_next(&scatter->replies, part)) != NULL)
        send_to_node(requests, scatter, part, request, payload);
    start_if_counted(requests, scatter);
}

void scatter_cancel(struct requests *requests, const struct session *session, uint64_t number)
{
    struct scatter *scatter = scatter_find(requests, session->slot, number, 1);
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
    if (spread.allowed > 0) { /* from the caller's node, for the share here */
        struct scatter_origin origin = {.instance = node->instance, .number = message->correlation};
        scatter_local_allow(requests, origin, spread.allowed);
        return ERROR_OK;
    }
    struct scatter *scatter = find_by_number(requests, message->correlation);
    struct scatter_node *part =
        scatter == NULL ? NULL : reply_tracker_find(&scatter->replies, node->instance);
    if (part == NULL || part->tracked.state != REPLY_PENDING)
        return ERROR_OK; /* late: the node has already failed */
    enum error code = (enum error)spread.code;
    if (spread.sent > SCATTER_SENT_MAX || scatter->sent > UINT32_MAX - SCATTER_SENT_MAX)
        return ERROR_INVALID_MESSAGE;
    if (code == ERROR_OK && !record_count(requests, scatter, part, &spread)) {
        cancel_node(requests, scatter, part);
        code = ERROR_LIMIT_REACHED;
    }
    if (code != ERROR_OK)
        fail_node(requests, scatter, part, code, error_description(code));
    start_if_counted(requests, scatter);
    return ERROR_OK;
}

/* Sends the outcome of one session to the caller. Returns false if there is no space. */
static bool relay_part(struct requests *requests, struct scatter *scatter, const struct part *part,
                       struct span body)
{
    struct session *requester = sessions_at(requests->env.sessions, scatter->requester);
    struct send_queue *queue = &requester->outbound;
    struct part relayed = *part;
    relayed.number = 0; /* only for this node */
    struct part without_value = {
        .session = part->session,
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
    if (requester->phase != SESSION_PHASE_OPEN)
        return false;
    bool has_capacity = send_queue_admits(queue, QUEUE_FOR_REQUESTS, bytes, 0);
    if ((has_capacity || body.bytes == 0) && send_queue_send(queue, &message) == ERROR_OK)
        return true;
    message.fields = &without_value;
    message.body = (struct span){0};
    return send_queue_send(queue, &message) == ERROR_OK;
}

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
    scatter->ended++;
    scatter->outstanding--;
    bool is_moved = has_moved(requests, node, part);
    if (!is_moved && relay_part(requests, scatter, part, body)) {
        from->answered++;
        count(requests->env.context, COUNTER_parts_answered);
    } else {
        from->failed++;
        from->tracked.code = is_moved ? ERROR_CLUSTER_ROUTING : ERROR_LIMIT_REACHED;
        from->reason = is_moved ? "a session moved to another node after it was counted"
                                : "a response did not fit into the caller's queue";
        count(requests->env.context, COUNTER_parts_failed);
    }
    if (scatter->ended == scatter->sent)
        finish_scatter(requests, scatter);
    else if (scatter->allowed < scatter->sent && scatter->outstanding <= scatter->window / 2)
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
        } else if (!scatter->is_sending) {
            fail_node(requests, scatter, part, ERROR_CLUSTER_ROUTING,
                      "was lost before it delivered the request to any session");
        } else if (part->answered + part->failed < part->sent) {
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
    while ((scatter = records_next(requests->scatters, scatter)) != NULL) {
        if (scatter->requester != session->slot)
            continue;
        abort_nodes(requests, scatter, ERROR_CANCELLED, NULL);
        count(requests->env.context, COUNTER_requests_cancelled);
        release_scatter(requests, scatter);
    }
}

void scatter_permissions_changed(struct requests *requests, const struct session *session)
{
    struct scatter *scatter = NULL;
    while ((scatter = records_next(requests->scatters, scatter)) != NULL) {
        if (scatter->requester != session->slot ||
            sessions_is_permitted(requests->env.sessions, session, PERMISSION_SEND_TO_SESSION,
                                  span_of(scatter->path, scatter->path_bytes)))
            continue;
        abort_nodes(requests, scatter, ERROR_DENIED, "the caller has lost the permission");
        finish_scatter(requests, scatter);
    }
}

static void wake_scatter(struct deadline *due)
{
    struct requests *requests = due->owner;
    struct scatter *scatter = CONTAINER_OF(due, struct scatter, deadline);
    if (requests->env.context->now_ns < scatter->ends_ns) {
        advance_window(requests, scatter);
        return;
    }
    abort_nodes(requests, scatter, ERROR_TIMEOUT, "did not finish before the request's deadline");
    send_response(requests, scatter, ERROR_TIMEOUT, span_text(error_description(ERROR_TIMEOUT)));
}
