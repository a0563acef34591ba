/* scatter_follow.c - delivers a request to a filter to the sessions that change nodes. A session
 * must receive a request at most once, so it is followed only if no member has it among its
 * matches. That holds for the collected sessions, which all members remove. A session that a member
 * returns was not moving when that member counted. Any other member that has counted it has thus
 * reported its arrival, provided that all reports were complete. */
#include "mesh/requests/scatter_follow.h"

#include "mesh/base/strbuf.h"
#include "mesh/requests/direct_target.h"
#include "mesh/requests/dispatch.h"
#include "mesh/requests/request_trace.h"
#include "mesh/requests/scatter_window.h"
#include "mesh/service_base/session_lookup.h"
#include "proto/reader.h"

enum {
    MOVERS_MAX = 2 * RECENT_MOVES_MAX, /* their IDs take half of a message */
    MOVERS_FIRST = 16,
    POLL_BYTES = 512 * 1024,
    ENTRY_BYTES = 512, /* what an entry costs a poll beside its payload */
};

/* The bits of a value in `mover_flags`. */
enum { MOVER_MATCHES = 1, MOVER_NO_LONGER_MATCHES = 2 };

/* Returns false if there is no space. */
static bool add_mover(struct memory *memory, struct scatter *scatter, struct session_id id,
                      uint32_t flag)
{
    struct matching *movers = &scatter->movers;
    uint32_t flags = hashmap_get(&scatter->mover_flags, hashmap_key_of_id(id));
    flags = flags == HASHMAP_NONE ? 0 : flags;
    bool is_new = (flag & ~flags) == MOVER_MATCHES;
    if ((flags == 0 && scatter->mover_flags.count == MOVERS_MAX) ||
        (is_new && !MEMORY_GROW(memory, MEMORY_QUEUES, movers->ids, movers->count,
                                &movers->capacity, MOVERS_FIRST)) ||
        !hashmap_put(&scatter->mover_flags, hashmap_key_of_id(id), flags | flag))
        return false;
    if (is_new)
        movers->ids[movers->count++] = id;
    return true;
}

void scatter_follow_collect(struct requests *requests, struct scatter *scatter, uint64_t instance,
                            const struct spread *spread, struct span report)
{
    struct context *context = requests->env.context;
    /* An older move had ended when the request began. Doubling allows for the two clocks. */
    uint64_t relevant_ms = (context->now_ns - scatter->started_ns) / MS_NS * 2 + 1;
    struct reader reader;
    scatter->gaps |= spread->gaps;
    if (spread->listed_ms <= relevant_ms) {
        scatter->follows = FOLLOW_LISTED;
        /* A session that has left meanwhile may have reached a node after its count. */
        if (spread->departed_ms != 0 && spread->departed_ms <= relevant_ms &&
            instance != context->instance)
            scatter->gaps |= RESULT_GAP_MOVING;
    }
    part_names_decode(&requests->recent.names, spread->movers);
    reader_init(&reader, report);
    while (reader.left >= SPREAD_MOVE_BYTES) {
        struct session_id id = {.instance = reader_u64(&reader)};
        id.serial = reader_u64(&reader);
        uint32_t age_ms = reader_u32(&reader);
        bool is_match = age_ms != SPREAD_MOVE_NO_MATCH;
        if (session_id_is_none(id) || (is_match && age_ms > relevant_ms) ||
            add_mover(&context->memory, scatter, id,
                      is_match ? MOVER_MATCHES : MOVER_NO_LONGER_MATCHES))
            continue;
        scatter->follows = FOLLOW_LISTED;
        scatter->gaps |= RESULT_GAP_MOVING;
    }
}

struct span scatter_follow_encode(struct requests *requests, const struct scatter *scatter)
{
    struct writer writer;
    size_t bytes = (size_t)scatter->movers.count * SPREAD_ID_BYTES;
    void *memory = arena_new_writer(&requests->env.context->scratch, bytes, &writer);
    if (memory == NULL)
        return (struct span){0};
    for (uint32_t i = 0; i < scatter->movers.count; i++) {
        writer_u64(&writer, scatter->movers.ids[i].instance);
        writer_u64(&writer, scatter->movers.ids[i].serial);
    }
    return span_of(memory, bytes);
}

void scatter_follow_drop_unmatched(struct scatter *scatter)
{
    struct matching *movers = &scatter->movers;
    uint32_t kept = 0;
    for (uint32_t i = 0; i < movers->count; i++) {
        if (hashmap_get(&scatter->mover_flags, hashmap_key_of_id(movers->ids[i])) == MOVER_MATCHES)
            movers->ids[kept++] = movers->ids[i];
    }
    movers->count = kept;
    hashmap_clear(&scatter->mover_flags);
}

/* A waiting entry has no timeout of its own, because each poll compares its request's deadline. */
static void extend_wait(struct deadline *due)
{
    const struct requests *requests = due->owner;
    context_set_timer(requests->env.context, due, REQUEST_TIMEOUT_MS_MAX * MS_NS);
}

bool scatter_follow_begin(struct requests *requests, struct scatter *scatter,
                          struct session_id session, uint8_t retries)
{
    struct context *context = requests->env.context;
    struct inflight *inflight =
        scatter->has_copy
            ? inflight_alloc(requests->table, INFLIGHT_AT_SCATTER, scatter->record.slot, 0, 0, 1)
            : NULL;
    if (inflight == NULL)
        return false;
    inflight->sender = sessions_at(requests->env.sessions, scatter->requester)->id;
    inflight->is_idempotent = scatter->is_idempotent;
    inflight->is_to_session = true;
    inflight->to = session;
    inflight->moves = retries;
    request_trace_begin_forwarded(
        requests, inflight, scatter->payload.path, trace_find_parent(scatter->payload.headers),
        request_trace_key(context->instance, scatter_table_number(scatter)));
    inflight->deadline = deadline_make(extend_wait, requests);
    extend_wait(&inflight->deadline);
    (void)inflight_assign(requests->table, inflight, INFLIGHT_AT_MOVE, INFLIGHT_MOVE_PARTS,
                          (struct session_id){0});
    if (!timer_wheel_is_set(&requests->follow_poll))
        context_set_timer(context, &requests->follow_poll, SCATTER_FOLLOW_POLL_MS * MS_NS);
    return true;
}

/* Copies the request for this pull, because it may end first. Returns false without memory. */
static bool load_payload(struct requests *requests, struct follow_poll *poll,
                         const struct scatter *scatter)
{
    poll->bytes += ENTRY_BYTES + scatter->content_bytes;
    if (poll->scatter == scatter)
        return true;
    poll->payload = scatter->payload;
    poll->scatter =
        payload_detach(&poll->payload, &requests->env.context->scratch) ? scatter : NULL;
    return poll->scatter != NULL;
}

static enum error send_entry(struct requests *requests, struct inflight *inflight,
                             const struct payload *payload, struct strbuf *text)
{
    const struct service_env *env = &requests->env;
    struct session *session = session_lookup_local(env, inflight->to);
    enum error code;
    const struct node *node = session_lookup_node(env, inflight->to, &code);
    if (node != NULL)
        return dispatch_to_node(requests, inflight, payload, node, inflight->to,
                                (struct slot_claim){});
    if (session == NULL)
        return code;
    struct local_handler *handler;
    code = direct_target_find(requests, session, payload->path, &handler, text);
    return code != ERROR_OK ? code
                            : dispatch_to_session(requests, inflight, payload, session, handler);
}

enum error scatter_follow_route(struct requests *requests, struct follow_poll *poll,
                                struct inflight *inflight, struct strbuf *text)
{
    const struct scatter *scatter =
        records_at(requests->scatters, inflight->ends[INFLIGHT_CALLER].slot);
    uint64_t now_ns = requests->env.context->now_ns;
    uint64_t pause_ns =
        inflight->moves == 0 ? 0 : (SCATTER_FOLLOW_POLL_MS * MS_NS) << inflight->moves;
    struct span path = scatter->payload.path;
    bool is_awaited = moving_handlers_awaits_direct(&requests->moving, inflight->to, path);
    if (inflight->handed_ns != 0 && !is_awaited &&
        !moving_handlers_has_returned(&requests->moving, inflight->to, path))
        moving_handlers_report_timeout(&requests->moving, HANDLER_DIRECT, path);
    inflight->handed_ns = is_awaited ? now_ns : 0; /* until it is sent: when it last had to wait */
    if (now_ns >= scatter->expires_ns) {
        if (is_awaited)
            moving_handlers_report_timeout(&requests->moving, HANDLER_DIRECT, path);
        strbuf_start(text, "the session was moving, and could not be reached in time");
        return ERROR_CLUSTER_ROUTING;
    }
    if (poll->bytes >= POLL_BYTES || now_ns < inflight->begun_ns + pause_ns ||
        !scatter_window_is_open(requests, scatter) || is_awaited ||
        !load_payload(requests, poll, scatter))
        return ERROR_OK;
    dispatch_deadline(requests, inflight,
                      (uint32_t)((scatter->expires_ns - now_ns + MS_NS - 1) / MS_NS));
    enum error error = send_entry(requests, inflight, &poll->payload, text);
    if (error == ERROR_NO_SUCH_SESSION || error == ERROR_CLUSTER_ROUTING) {
        strbuf_start(text, session_lookup_errmsg(error));
    } else if (error != ERROR_OK && error != ERROR_UNHANDLED && error != ERROR_OFFLINE) {
        strbuf_start(text, "the queue to the session is full; try again later");
        return ERROR_OVERLOADED;
    }
    return error;
}
