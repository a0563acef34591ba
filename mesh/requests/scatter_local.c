/* scatter_local.c - sends a request to the matching sessions in slices.
 *
 *     REQUEST -> [scatter_local_begin] ids of matching sessions -> SPREAD: how many
 *     SPREAD allowed -> [send_slice] one in-flight entry per session -> dispatch.h
 *     the outcome of an entry -> [scatter_local_respond] -> PART
 *
 * (H1) matching sessions are found at one instant, and each gets the request at most once, in order
 * (H2) a share lasts while it has unsent sessions or open entries
 * (H3) other work runs between two slices */
#include "mesh/requests/scatter_local.h"

#include "mesh/base/records.h"
#include "mesh/filter/filter.h"
#include "mesh/requests/direct_target.h"
#include "mesh/requests/dispatch.h"
#include "mesh/requests/request_trace.h"
#include "mesh/requests/responses.h"
#include "mesh/requests/scatter.h"
#include "mesh/service_base/request_access.h"
#include "mesh/service_base/session_match.h"
#include "proto/reader.h"

/* One slice: half a millisecond of work, or as many bytes as two frames to a node. */
enum { SLICE_SESSIONS = 128, SLICE_BYTES = 512 * 1024 };

static const char is_moving[] = "the session is moving; a request to its ID waits for it";

struct scatter_share {
    struct record record;
    bool is_working;
    struct scatter_origin origin;
    struct session_id sender;
    bool is_idempotent;
    uint32_t next, allowed; /* positions in `matching`: sent so far, and allowed */
    uint32_t in_flight;
    uint64_t ends_ns;
    struct deadline deadline;
    struct matching matching;
    struct payload payload; /* in `content` */
    uint8_t *content;       /* one copy for all sessions */
};

bool scatter_local_init(struct requests *requests)
{
    struct context *context = requests->env.context;
    hashmap_init_trusted(&requests->shares_by_origin, &context->memory, MEMORY_TABLES,
                         context->instance);
    requests->scatter_shares = records_new(&context->memory, sizeof(struct scatter_share),
                                           scatter_table_capacity(context->config));
    return requests->scatter_shares != NULL;
}

static struct hashmap_key key_of(struct scatter_origin origin)
{
    return (struct hashmap_key){origin.instance, origin.number};
}

/* Frees what only sending needs, because the share may wait much longer for silent sessions. */
static void free_content(struct requests *requests, struct scatter_share *share)
{
    session_match_clear(&requests->env, &share->matching);
    memory_free(&requests->env.context->memory, MEMORY_QUEUES, share->content,
                payload_bytes(&share->payload));
    share->content = NULL;
    share->next = share->allowed = 0;
}

static void release_share(struct requests *requests, struct scatter_share *share)
{
    require(share->in_flight == 0);
    timer_wheel_cancel(requests->env.context->deadlines, &share->deadline);
    free_content(requests, share);
    hashmap_remove(&requests->shares_by_origin, key_of(share->origin));
    records_release(requests->scatter_shares, share);
    part_names_release(&requests->recent.names);
}

void scatter_local_clear(struct requests *requests)
{
    struct scatter_share *share = NULL;
    if (requests->scatter_shares == NULL)
        return;
    while ((share = records_next(requests->scatter_shares, share)) != NULL) {
        share->in_flight = 0; /* the in-flight table is already destroyed */
        release_share(requests, share);
    }
    hashmap_clear(&requests->shares_by_origin);
    records_destroy(&requests->scatter_shares);
}

static struct scatter_share *find_share(struct requests *requests, struct scatter_origin origin)
{
    uint32_t slot = hashmap_get(&requests->shares_by_origin, key_of(origin));
    return slot == HASHMAP_NONE ? NULL : records_at(requests->scatter_shares, slot);
}

struct viewer {
    struct requests *requests;
    struct span scope; /* request_access.h; not empty */
};

static bool is_in_scope(void *self, const struct session *session)
{
    const struct viewer *viewer = self;
    return direct_target_authorize(viewer->requests, session, viewer->scope);
}

/* Finds the sessions that match now, and that the caller may learn of. On failure, sets the error
 * in `spread`. */
static bool match_sessions(struct requests *requests, struct span text,
                           const struct payload *payload, struct matching *matching,
                           struct spread *spread, struct span *report)
{
    struct filter *filter = NULL;
    struct command_result reply;
    struct span scope = request_access_scope(&requests->env, payload->path, payload->properties);
    bool is_found = session_match_parse(&requests->env, text, &filter, &reply);
    if (is_found) {
        struct viewer viewer = {requests, scope};
        matching->is_visible = scope.bytes > 0 ? is_in_scope : NULL;
        matching->viewer = &viewer;
        requests->report_gaps(requests->gaps_owner, filter, scope, spread);
        is_found =
            recent_moves_match(&requests->recent, filter, scope, matching, spread, report, &reply);
        matching->is_visible = NULL;
        matching->viewer = NULL;
    }
    if (!is_found)
        *spread = (struct spread){.code = reply.result.code, .text = reply.result.text};
    else if (request_access_is_undecided(&requests->env, scope))
        spread->gaps |= RESULT_GAP_SETTLING;
    filter_destroy(&filter);
    return is_found;
}

static bool copy_content(struct requests *requests, struct scatter_share *share,
                         const struct payload *payload)
{
    share->content =
        memory_new(&requests->env.context->memory, MEMORY_QUEUES, payload_bytes(payload));
    if (share->content != NULL)
        share->payload = payload_copy(payload, share->content);
    return share->content != NULL;
}

static void wake_at(struct requests *requests, struct scatter_share *share, uint64_t at_ns)
{
    timer_wheel_set(requests->env.context->deadlines, &share->deadline, at_ns);
}

static deadline_fn wake_share;

/* Returns a refusal, and logs it for one of the sessions that the request does not reach. */
static struct spread refuse_share(struct requests *requests, struct session_id match,
                                  const char *why)
{
    scatter_table_report_limit(requests, sessions_find(requests->env.sessions, match),
                               span_text(why));
    return (struct spread){.code = ERROR_LIMIT_REACHED, .text = span_text(why)};
}

struct spread scatter_local_begin(struct requests *requests, struct scatter_origin origin,
                                  const struct request *request, const struct payload *payload,
                                  struct span *report)
{
    struct matching matching = {0};
    struct spread spread = {0};
    bool is_found = match_sessions(requests, request->filter, payload, &matching, &spread, report);
    if (is_found && direct_target_is_for_devices(requests, payload->path))
        recent_moves_report_unlisted(&requests->recent, &spread);
    if (!is_found || matching.count == 0) {
        session_match_clear(&requests->env, &matching);
        return spread;
    }
    struct session_id first = matching.ids[0];
    struct scatter_share *share = records_take(requests->scatter_shares);
    if (share == NULL) {
        session_match_clear(&requests->env, &matching);
        return refuse_share(requests, first,
                            "this node has reached its limit of filter requests "
                            "(requests.in_flight); no session received the request");
    }
    part_names_retain(&requests->recent.names);
    *share = (struct scatter_share){
        .record = share->record,
        .origin = origin,
        .sender = request->sender,
        .is_idempotent = request->is_idempotent,
        .matching = matching,
        .ends_ns = requests->env.context->now_ns + request->timeout_ms * MS_NS,
        .deadline = deadline_make(wake_share, requests),
    };
    if (!copy_content(requests, share, payload) ||
        !hashmap_put(&requests->shares_by_origin, key_of(origin), share->record.slot)) {
        release_share(requests, share);
        return refuse_share(requests, first,
                            "no memory for the request (memory.queues); no session received it");
    }
    wake_at(requests, share, share->ends_ns);
    spread.sent = matching.count;
    return spread;
}

static void send_spread(struct requests *requests, const struct node *node, uint64_t number,
                        const struct spread *spread, struct span report)
{
    struct outgoing message = {
        .kind = KIND_SPREAD,
        .correlation = number,
        .schema = &spread_schema,
        .fields = spread,
        .body = report,
    };
    /* If it cannot be sent, the caller's node times the request out. */
    if (peers_send(requests->env.peers, node, &message))
        count(requests->env.context, COUNTER_responses_forwarded);
}

/* Sends the names of the reported sessions if they may not all fit into the count. A node with
 * matches need not, because it is asked for a recount. */
static void send_names(struct requests *requests, const struct node *node, uint64_t number,
                       const struct spread *count, struct span report)
{
    enum { ROWS_BYTES = 4096 * SPREAD_MOVE_BYTES };
    if (count->sent > 0 || count->movers.bytes < SPREAD_MOVERS_BYTES_MAX - PART_NAMES_GROUP_MAX)
        return;
    part_names_retain(&requests->recent.names);
    recent_moves_recall_names(&requests->recent);
    for (size_t at = 0; at < report.bytes; at += ROWS_BYTES) {
        size_t bytes = report.bytes - at < ROWS_BYTES ? report.bytes - at : ROWS_BYTES;
        send_spread(requests, node, number, &(struct spread){.recount = SPREAD_RECOUNT_REPLY},
                    part_names_encode(&requests->recent.names, span_of(report.data + at, bytes),
                                      SPREAD_MOVE_BYTES));
    }
    part_names_release(&requests->recent.names);
}

void scatter_local_from_node(struct requests *requests, const struct node *node,
                             const struct request *request, const struct payload *payload,
                             uint64_t number)
{
    struct scatter_origin origin = {.instance = node->instance, .number = number};
    struct span report = {0};
    struct spread spread = {
        .code = ERROR_OVERLOADED,
        .text = span_text("the request may have waited longer than its timeout before this node "
                          "read it; no session received it")};
    if (find_share(requests, origin) != NULL)
        return; /* a duplicate frame */
    if (request->timeout_ms > 0)
        spread = scatter_local_begin(requests, origin, request, payload, &report);
    send_names(requests, node, number, &spread, report);
    send_spread(requests, node, number, &spread, report);
}

/* Removes those IDs. Without memory it removes all, and returns false. */
static bool remove_matches(struct context *context, struct matching *matching, struct span ids)
{
    struct hashmap removed;
    struct reader reader;
    uint32_t kept = 0;
    bool has_memory = true;
    hashmap_init_trusted(&removed, &context->memory, MEMORY_QUEUES, context->instance);
    for (reader_init(&reader, ids); has_memory && reader.left >= SPREAD_ID_BYTES;) {
        struct session_id id = {.instance = reader_u64(&reader)};
        id.serial = reader_u64(&reader);
        has_memory = hashmap_put(&removed, hashmap_key_of_id(id), 0);
    }
    for (uint32_t i = 0; has_memory && i < matching->count; i++) {
        if (hashmap_get(&removed, hashmap_key_of_id(matching->ids[i])) == HASHMAP_NONE)
            matching->ids[kept++] = matching->ids[i];
    }
    matching->count = kept;
    hashmap_clear(&removed);
    return has_memory;
}

struct spread scatter_local_recount(struct requests *requests, struct scatter_origin origin,
                                    struct span ids)
{
    struct scatter_share *share = find_share(requests, origin);
    struct spread spread = {.recount = SPREAD_RECOUNT_REPLY, .code = ERROR_CLUSTER_ROUTING};
    if (share == NULL || share->allowed > 0 || share->in_flight > 0)
        return spread; /* it has expired, or this is a duplicate frame */
    bool is_removed = remove_matches(requests->env.context, &share->matching, ids);
    spread.code = is_removed ? ERROR_OK : ERROR_LIMIT_REACHED;
    spread.sent = share->matching.count;
    if (spread.sent == 0)
        release_share(requests, share);
    return spread;
}

void scatter_local_recount_from_node(struct requests *requests, const struct node *node,
                                     uint64_t number, struct span ids)
{
    recent_moves_recall_names(&requests->recent);
    struct span names = part_names_encode(&requests->recent.names, ids, SPREAD_ID_BYTES);
    const struct spread spread =
        scatter_local_recount(requests, (struct scatter_origin){node->instance, number}, ids);
    send_spread(requests, node, number, &spread, names);
}

/* Returns whether a session that has not received the request here may yet do so elsewhere. This
 * node sees that first, so the caller's node would take the session as closed or offline. */
static bool continues_elsewhere(const struct requests *requests, const struct part *part)
{
    const struct service_env *env = &requests->env;
    bool is_undelivered = part->outcome == ERROR_NO_SUCH_SESSION ||
                          part->outcome == ERROR_UNHANDLED || part->outcome == ERROR_OFFLINE;
    if (!is_undelivered)
        return false;
    struct session_location host = directory_locate(env->directory, part->session);
    return host.instance != 0 && !host.is_host_down &&
           (host.instance != env->context->instance || part->outcome == ERROR_NO_SUCH_SESSION);
}

/* Sends the outcome of one session to the caller's node. */
static void send_part(struct requests *requests, const struct scatter_share *share,
                      struct part *part, struct span body)
{
    part_names_fill(&requests->recent.names, part);
    if (continues_elsewhere(requests, part)) {
        part->outcome = ERROR_CLUSTER_ROUTING;
        part->message = span_text(is_moving);
    }
    struct scatter_origin origin = share->origin;
    const struct node *node = peers_find(requests->env.peers, origin.instance);
    if (origin.instance == requests->env.context->instance) {
        scatter_part(requests, node, origin.number, part, body);
        return;
    }
    struct outgoing message = {
        .kind = KIND_PART,
        .correlation = origin.number,
        .schema = &part_schema,
        .fields = part,
        .body = body,
    };
    if (peers_send(requests->env.peers, node, &message))
        count(requests->env.context, COUNTER_responses_forwarded);
}

void scatter_local_respond(struct requests *requests, const struct inflight *inflight,
                           const struct response *response, struct span body)
{
    if (inflight->ends[INFLIGHT_CALLER].end_type == INFLIGHT_AT_SCATTER) {
        scatter_followed_part(requests, inflight, response, body);
        return;
    }
    const struct scatter_share *share =
        records_at(requests->scatter_shares, inflight->ends[INFLIGHT_CALLER].slot);
    struct part part = {
        .session = inflight->to,
        .number = (uint32_t)inflight->caller_key,
        .outcome = response->outcome,
        .type = response->type,
        .message = response->message,
        .headers = response->headers,
        .app_code = response->app_code,
    };
    send_part(requests, share, &part, body);
}

static void release_if_done(struct requests *requests, struct scatter_share *share)
{
    if (!share->record.is_used || share->is_working || share->next < share->matching.count)
        return;
    if (share->in_flight == 0)
        release_share(requests, share);
    else if (share->content != NULL)
        free_content(requests, share);
}

void scatter_local_request_ended(struct requests *requests, uint32_t slot)
{
    struct scatter_share *share = records_at(requests->scatter_shares, slot);
    require(share->in_flight > 0);
    share->in_flight--;
    release_if_done(requests, share);
}

/* Sends an error as the outcome of the current session, which did not get the request. */
static void refuse_session(struct requests *requests, const struct scatter_share *share,
                           enum error outcome, struct span text)
{
    struct part part = {
        .session = share->matching.ids[share->next - 1],
        .number = share->next,
        .outcome = (uint16_t)outcome,
        .message = text,
    };
    send_part(requests, share, &part, (struct span){0});
}

/* Sends the request to the current session, or reports why that failed. */
static void send_to_session(struct requests *requests, struct scatter_share *share,
                            const struct payload *payload)
{
    struct strbuf text;
    struct session_id id = share->matching.ids[share->next - 1];
    struct session *session = sessions_find(requests->env.sessions, id);
    if (session == NULL) {
        refuse_session(requests, share, ERROR_NO_SUCH_SESSION,
                       span_text("the session closed before it received the request"));
        return;
    }
    struct local_handler *local_handler;
    enum error outcome =
        direct_target_find(requests, session, payload->path, &local_handler, &text);
    bool can_queue = outcome == ERROR_OK && !sessions_is_attached(session);
    /* If it has moved since it was counted, its new node may have counted it too. */
    if (sessions_drain_has_moved(session) ||
        (!can_queue && moving_handlers_awaits_direct(&requests->moving, id, payload->path))) {
        refuse_session(requests, share, ERROR_CLUSTER_ROUTING, span_text(is_moving));
        return;
    }
    if (outcome != ERROR_OK) {
        refuse_session(requests, share, outcome, strbuf_span(&text));
        return;
    }
    struct inflight *inflight =
        inflight_alloc(requests->table, INFLIGHT_AT_SHARE, share->record.slot, share->next, 0, 1);
    if (inflight == NULL) {
        struct span why =
            span_text("the session's node has too many requests in flight (requests.in_flight)");
        scatter_table_report_limit(requests, session, why);
        refuse_session(requests, share, ERROR_OVERLOADED, why);
        return;
    }
    share->in_flight++;
    inflight->sender = share->sender;
    inflight->is_idempotent = share->is_idempotent;
    inflight->is_to_session = true;
    inflight->to = id;
    request_trace_begin_forwarded(requests, inflight, payload->path,
                                  trace_find_parent(payload->headers),
                                  request_trace_key(share->origin.instance, share->origin.number));
    uint64_t left_ms = (share->ends_ns - requests->env.context->now_ns + MS_NS - 1) / MS_NS;
    dispatch_deadline(requests, inflight, (uint32_t)left_ms);
    if (dispatch_to_session(requests, inflight, payload, session, local_handler) != ERROR_OK)
        responses_end(requests, inflight, ERROR_OVERLOADED,
                      span_text("the session's queue is full; try again later"));
}

static void stop_sending(struct scatter_share *share)
{
    share->matching.count = share->next;
    share->allowed = share->next;
}

/* Sends one slice. The next follows with the next timer. */
static void send_slice(struct requests *requests, struct scatter_share *share)
{
    struct payload payload = share->payload;
    if (requests->env.context->now_ns >= share->ends_ns) {
        stop_sending(share); /* the open entries have the same deadline */
        release_if_done(requests, share);
        return;
    }
    size_t bytes = payload.body.bytes + payload.headers.bytes;
    uint32_t limit = bytes == 0 ? SLICE_SESSIONS : (uint32_t)(SLICE_BYTES / bytes) + 1;
    bool has_payload =
        share->next < share->allowed && payload_detach(&payload, &requests->env.context->scratch);
    share->is_working = true;
    for (uint32_t sent = 0; sent < SLICE_SESSIONS && sent < limit; sent++) {
        if (share->next >= share->allowed)
            break;
        share->next++;
        if (has_payload)
            send_to_session(requests, share, &payload);
        else
            refuse_session(requests, share, ERROR_OVERLOADED,
                           span_text("no memory for the request (memory.queues)"));
    }
    share->is_working = false;
    wake_at(requests, share,
            share->next < share->allowed ? requests->env.context->now_ns : share->ends_ns);
    release_if_done(requests, share);
}

void scatter_local_allow(struct requests *requests, struct scatter_origin origin, uint32_t allowed)
{
    struct scatter_share *share = find_share(requests, origin);
    if (share == NULL || allowed <= share->allowed)
        return;
    bool is_at_work = share->next < share->allowed; /* a slice is due already */
    share->allowed = allowed < share->matching.count ? allowed : share->matching.count;
    if (!is_at_work && !share->is_working)
        send_slice(requests, share);
}

static void abandon_share(struct requests *requests, struct scatter_share *share)
{
    struct inflight *inflight;
    stop_sending(share);
    share->is_working = true; /* keeps the share while its entries are walked */
    while ((inflight = inflight_first(requests->table, INFLIGHT_CALLER, INFLIGHT_AT_SHARE,
                                      share->record.slot)) != NULL) {
        dispatch_cancel(requests, inflight, inflight->open);
        responses_forget(requests, inflight, ERROR_CANCELLED);
    }
    share->is_working = false;
    release_if_done(requests, share);
}

void scatter_local_cancel(struct requests *requests, struct scatter_origin origin)
{
    struct scatter_share *share = find_share(requests, origin);
    if (share != NULL)
        abandon_share(requests, share);
}

void scatter_local_node_lost(struct requests *requests, uint64_t instance)
{
    struct scatter_share *share = NULL;
    while ((share = records_next(requests->scatter_shares, share)) != NULL) {
        if (share->origin.instance == instance)
            abandon_share(requests, share);
    }
}

static void wake_share(struct deadline *due)
{
    struct requests *requests = due->owner;
    struct scatter_share *share = CONTAINER_OF(due, struct scatter_share, deadline);
    send_slice(requests, share);
}

void scatter_local_check(const struct requests *requests)
{
    const struct scatter_share *share = NULL;
    records_check(requests->scatter_shares);
    while ((share = records_next(requests->scatter_shares, share)) != NULL) {
        require(!share->is_working && share->next <= share->allowed);
        require(share->allowed <= share->matching.count);
        require(share->in_flight > 0 || share->next < share->matching.count);
    }
}
