/* client_moves.c - no client moves twice in a round: one that reconnects here was chosen or has
 * logged in since the round began, and one that comes from another node is newer than the round. */
#include "mesh/loop/client_moves.h"

#include "mesh/emit/emitter.h"
#include "mesh/filter/filter.h"
#include "mesh/loop/core.h"
#include "mesh/requests/scatter_table.h"
#include "mesh/sessions/session_extras.h"
#include "mesh/sessions/session_overrides.h"
#include "mesh/sessions/session_terms.h"

enum {
    POLL_MS = 50,
    FINISH_MS = 5000, /* a named client whose calls keep overlapping for this long stays */
    AWAY_MS = 30000,  /* then its session counts as an ordinary offline one */
    VISITED_AT_ONCE = 16384,
    ADDRESSES_BYTES_MAX = 4096,
};

static void begin_round(void *self)
{
    struct mesh *mesh = self;
    mesh->moves.cursor = 0;
    mesh->moves.has_skipped = false;
    mesh->moves.began_ns = mesh->context.now_ns;
    mesh->moves.arrivals = sessions_moves(mesh->sessions)->arrivals;
}

/* Handlers of paths are placed on purpose, for redundancy and for local requests, and a round would
 * gather them on the new node. Direct handlers only make a client addressable. They can move if the
 * session keeps its ID, and if requests to filters follow it. */
static bool has_fixed_handler(const struct mesh *mesh, const struct session *session, bool keeps_id)
{
    const struct local_handlers *handlers = mesh->services->requests.local_handlers;
    const struct local_handler *at = NULL;
    bool is_followed = keeps_id && features_of_all(&mesh->context.features, FEATURE_FOLLOWED_PARTS);
    while ((at = local_handlers_next_of(handlers, session->slot, at)) != NULL) {
        if (at->kind != HANDLER_DIRECT || !is_followed)
            return true;
    }
    return false;
}

/* A named client's new calls would be paused until its own broadcasts have ended, and one silent
 * recipient makes those last until their deadline. */
static bool holds_request(const struct mesh *mesh, const struct session *session)
{
    if (session->terms != NULL &&
        scatter_table_next_of(&mesh->services->requests, session->slot, NULL) != NULL)
        return true;
    return inflight_first(mesh->services->requests.table, INFLIGHT_HANDLER, INFLIGHT_AT_SESSION,
                          session->slot) != NULL;
}

/* Returns whether a move would cost the session more than level 0 messages. An unnamed session
 * moves with all but its inbox. A named one without an expiry ends with its connection, so it keeps
 * only what its client repeats. */
static bool would_lose_something(const struct mesh *mesh, const struct session *session)
{
    bool is_durable = session->terms != NULL && session->is_durable && session->terms->expiry_s > 0;
    if (has_fixed_handler(mesh, session, is_durable || session->terms == NULL))
        return true;
    if (is_durable)
        return false;
    return emitter_needs_inbox(mesh->services->emitter, session) ||
           (session->terms != NULL &&
            (session_overrides_exist(session) || topics_has_owned(mesh->topics, session)));
}

static bool can_move(const struct mesh *mesh, const struct session *session)
{
    return session->phase == SESSION_PHASE_OPEN && !session->is_connection_lost &&
           session->leaving.state == SESSION_STAYS && session->transport != MESH_TRANSPORT_HTTP &&
           sessions_extras(session)->arrived <= mesh->moves.arrivals &&
           sessions_extras(session)->leaving_since_ns < mesh->moves.began_ns &&
           (session->terms != NULL || (session->can_move && session->reconnect_ms > 0)) &&
           rebalance_may_evict(mesh->services->durable, session) &&
           !would_lose_something(mesh, session);
}

/* Returns the addresses of the members below the mean, in scratch memory. */
static struct span list_receivers(struct mesh *mesh)
{
    const struct member *member = NULL;
    uint8_t groups[ADDRESSES_BYTES_MAX];
    struct writer writer;
    writer_init(&writer, groups, sizeof groups);
    while ((member = membership_next(mesh->membership, member)) != NULL) {
        const struct node_address address = {.node = span_text(member->name),
                                             .address = span_text(member->client_address)};
        if (rebalance_is_receiver(mesh->services->durable, member->instance) &&
            address.address.bytes > 0 &&
            4 + schema_measure(&node_address_schema, &address) <= writer.left)
            schema_group_encode(&node_address_schema, &address, &writer);
    }
    return arena_copy(&mesh->context.scratch, span_of(groups, sizeof groups - writer.left));
}

static void schedule_poll(struct mesh *mesh)
{
    if (mesh->moves.count > 0 && !timer_wheel_is_set(&mesh->moves.deadline))
        context_set_timer(&mesh->context, &mesh->moves.deadline, POLL_MS * MS_NS);
}

static void begin_move(struct mesh *mesh, struct session *session, struct span receivers)
{
    struct client_moves *moves = &mesh->moves;
    struct outgoing message = {.kind = KIND_MOVE};
    moves->all[moves->count++] = (struct begun_move){session->id, mesh->context.now_ns};
    moves->moving[LOAD_CLIENTS]++;
    session->leaving.state = session->terms != NULL ? SESSION_UNLISTED : SESSION_MOVE_SENT;
    session_extras_edit(mesh->sessions, session)->leaving_since_ns = mesh->context.now_ns;
    if (transport_traits_of(session->transport)->receives_addresses)
        message.body = receivers;
    /* A named client does not act on MOVE, but tries its addresses first after GOODBYE. */
    if (session->can_move)
        sessions_send(mesh->sessions, session, &message);
}

static uint32_t evict_clients(void *self, uint32_t wanted)
{
    struct mesh *mesh = self;
    struct client_moves *moves = &mesh->moves;
    struct filter_engine *engine = mesh->services->env.filters;
    struct span exclude = span_text(mesh->context.config->rebalance_exclude);
    struct span receivers = list_receivers(mesh);
    struct filter *filter = NULL;
    struct filter_budget budget;
    struct diagnostics diagnostics;
    uint32_t evicted = 0;
    if (exclude.bytes > 0 && filter_parse(engine, exclude, &filter, &diagnostics) != ERROR_OK)
        return 0; /* it is valid, so memory is short */
    filter_budget_start(&budget, engine);
    if (moves->has_skipped && moves->cursor >= sessions_used(mesh->sessions)) {
        moves->cursor = 0;
        moves->has_skipped = false;
    }
    for (uint32_t end = moves->cursor + VISITED_AT_ONCE;
         moves->cursor < end && moves->cursor < sessions_used(mesh->sessions) && evicted < wanted &&
         moves->count < CLIENT_MOVES_MAX && !budget.is_spent;) {
        struct session *session = sessions_at(mesh->sessions, moves->cursor++);
        if (!can_move(mesh, session) ||
            (filter != NULL && filter_matches(filter, session->properties.subject, &budget)) ||
            budget.is_spent)
            continue;
        if (holds_request(mesh, session)) {
            moves->has_skipped = true;
            continue;
        }
        begin_move(mesh, session, receivers);
        evicted++;
    }
    filter_destroy(&filter);
    schedule_poll(mesh);
    return evicted;
}

/* Advances a move, and counts it. Returns false if it is over. */
static bool advance_move(struct mesh *mesh, const struct begun_move *move)
{
    struct session *session = sessions_find(mesh->sessions, move->session);
    uint64_t passed_ms = (mesh->context.now_ns - move->began_ns) / MS_NS;
    if (session == NULL)
        return false;
    if (session->is_connection_lost) {
        bool is_away = session->terms != NULL && passed_ms < AWAY_MS;
        session->leaving.state = SESSION_STAYS;
        mesh->moves.moving[LOAD_OFFLINE] += is_away;
        return is_away;
    }
    /* A named client is still connected, and may have gained something since it was chosen. */
    if (session->leaving.state == SESSION_UNLISTED &&
        (passed_ms >= FINISH_MS || would_lose_something(mesh, session))) {
        session->leaving.state = SESSION_STAYS;
        moving_handlers_resumed(&mesh->services->requests.moving, session);
    }
    if (session->leaving.state == SESSION_STAYS)
        return false;
    /* An unnamed client that does not act on MOVE is disconnected, but between two requests. */
    if (session->leaving.state != SESSION_MOVE_SENT || !holds_request(mesh, session) ||
        passed_ms >= AWAY_MS)
        drain_advance_move(mesh, session);
    if (sessions_state(session) == SESSION_ACTIVE)
        mesh->moves.moving[LOAD_CLIENTS]++;
    else if (session->is_durable)
        mesh->moves.moving[LOAD_OFFLINE]++;
    return true;
}

static void poll_moves(struct deadline *due)
{
    struct mesh *mesh = due->owner;
    struct client_moves *moves = &mesh->moves;
    moves->moving[LOAD_CLIENTS] = moves->moving[LOAD_OFFLINE] = 0;
    if (mesh->drain.stage == DRAIN_ON) /* the drain continues them */
        moves->count = 0;
    for (uint32_t i = moves->count; i-- > 0;) {
        if (!advance_move(mesh, &moves->all[i]))
            moves->all[i] = moves->all[--moves->count];
    }
    schedule_poll(mesh);
}

void client_moves_init(struct mesh *mesh)
{
    mesh->moves.deadline = deadline_make(poll_moves, mesh);
    rebalance_set_hooks(
        mesh->services->durable,
        (struct rebalance_hooks){mesh, begin_round, evict_clients, mesh->moves.moving});
}
