/* client_moves.c - chooses and moves the clients that a rebalancing round evicts. No client moves
 * twice in a round: one that reconnects here was chosen or has logged in since the round began, and
 * one that comes from another node is newer than the round. */
#include "mesh/loop/client_moves.h"

#include "mesh/emit/emitter.h"
#include "mesh/loop/core.h"
#include "mesh/requests/scatter_table.h"
#include "mesh/sessions/session_extras.h"
#include "mesh/sessions/session_leaving.h"
#include "mesh/sessions/session_overrides.h"
#include "mesh/sessions/session_terms.h"

enum {
    POLL_MS = 50,
    FINISH_MS = 5000,   /* a named client whose calls keep overlapping for this long stays */
    AWAY_MS = 30000,    /* then its session counts as an ordinary offline one */
    EXPECTED_MS = 4000, /* for an invited client, also over a slow link */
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
 * session keeps its ID, by which requests to filters follow it. */
bool client_moves_has_fixed_handler(const struct mesh *mesh, const struct session *session,
                                    bool keeps_id)
{
    const struct local_handlers *handlers = mesh->services->requests.local_handlers;
    const struct local_handler *at = NULL;
    while ((at = local_handlers_next_of(handlers, session->slot, at)) != NULL) {
        if (at->kind != HANDLER_DIRECT || !keeps_id)
            return true;
    }
    return false;
}

/* A named client's new calls would be paused until its own broadcasts have ended, and one silent
 * recipient makes those last until their deadline. */
bool client_moves_holds_request(const struct mesh *mesh, const struct session *session)
{
    if (session->terms != NULL &&
        scatter_table_next_of(&mesh->services->requests, session->slot, NULL) != NULL)
        return true;
    return inflight_first(mesh->services->requests.table, INFLIGHT_HANDLER, INFLIGHT_AT_SESSION,
                          session->slot) != NULL;
}

/* An unnamed session
 * moves with all but its inbox. A named one without an expiry ends with its connection, so it keeps
 * only what its client repeats. */
bool client_moves_would_lose(const struct mesh *mesh, const struct session *session)
{
    bool is_durable = session->terms != NULL && session->is_durable && session->terms->expiry_s > 0;
    if (client_moves_has_fixed_handler(mesh, session, is_durable || session->terms == NULL))
        return true;
    if (is_durable)
        return false;
    return emitter_needs_inbox(mesh->services->emitter, session) ||
           (session->terms != NULL &&
            (session_overrides_exist(session) || topics_has_owned(mesh->topics, session)));
}

static bool can_move(const struct mesh *mesh, const struct session *session)
{
    return session->phase == SESSION_PHASE_OPEN && sessions_is_attached(session) &&
           session->leaving.state == SESSION_STAYS && !session->leaving.is_invited &&
           session->transport != MESH_TRANSPORT_HTTP &&
           sessions_extras(session)->arrived <= mesh->moves.arrivals &&
           sessions_extras(session)->leaving_since_ns < mesh->moves.began_ns &&
           (session->terms != NULL || (session->can_move && session->reconnect_ms > 0)) &&
           rebalance_may_evict(mesh->services->durable, session) &&
           !client_moves_would_lose(mesh, session);
}

bool client_moves_exclusion_begin(struct mesh *mesh, struct exclusion *exclusion)
{
    struct filter_engine *engine = mesh->services->env.filters;
    struct span text = span_text(mesh->context.config->rebalance_exclude);
    struct diagnostics diagnostics;
    exclusion->filter = NULL;
    filter_budget_start(&exclusion->budget, engine);
    return text.bytes == 0 ||
           filter_parse(engine, text, &exclusion->filter, &diagnostics) == ERROR_OK;
}

void client_moves_exclusion_end(struct exclusion *exclusion)
{
    filter_destroy(&exclusion->filter);
}

bool client_moves_is_excluded(struct exclusion *exclusion, const struct session *session)
{
    return exclusion->filter != NULL &&
           (filter_matches(exclusion->filter, session->properties.subject, &exclusion->budget) ||
            exclusion->budget.is_spent);
}

/* The members that a MOVE lists. Their names and addresses are in scratch memory. */
struct receivers {
    struct span names, addresses;
    uint32_t count; /* of the names */
};

/* Lists one member, or with 0 those below the mean, as far as they fit. */
static struct receivers list_receivers(struct mesh *mesh, uint64_t only)
{
    const struct member *member = NULL;
    uint8_t groups[ADDRESSES_BYTES_MAX], text[MOVE_NODES_BYTES_MAX];
    struct writer addresses, names;
    uint32_t count = 0;
    writer_init(&addresses, groups, sizeof groups);
    writer_init(&names, text, sizeof text);
    while ((member = membership_next(mesh->membership, member)) != NULL) {
        const struct node_address address = {.node = span_text(member->name),
                                             .address = span_text(member->client_address)};
        if (!(only != 0 ? member->instance == only
                        : rebalance_is_receiver(mesh->services->durable, member->instance)) ||
            4 + schema_measure(&node_address_schema, &address) > addresses.left)
            continue;
        if (address.address.bytes > 0)
            schema_group_encode(&node_address_schema, &address, &addresses);
        if (address.node.bytes >= names.left)
            continue;
        if (count++ > 0)
            writer_u8(&names, ',');
        writer_span(&names, address.node);
    }
    struct arena *scratch = &mesh->context.scratch;
    return (struct receivers){arena_copy(scratch, span_of(text, sizeof text - names.left)),
                              arena_copy(scratch, span_of(groups, sizeof groups - addresses.left)),
                              count};
}

/* Narrows the list for one client. One that gets addresses is sent to each receiver in turn.
 * Otherwise all would go to the nearest, or with a released library to those that the program has
 * listed. A client without addresses may go to any receiver that its own ones lead to. */
static struct receivers choose_receivers(struct mesh *mesh, const struct session *session,
                                         struct receivers all)
{
    struct receivers chosen = {all.names, {0}, all.count};
    struct span rest = all.addresses;
    struct node_address node;
    enum error error;
    if (all.count == 0 || !transport_traits_of(session->transport)->receives_addresses)
        return chosen;
    for (uint32_t left = mesh->moves.turn++ % all.count + 1; left > 0; left--) {
        struct span before = rest;
        if (!schema_group_next(&node_address_schema, &rest, &node, &error))
            return all;
        chosen = (struct receivers){node.node, span_of(before.data, before.bytes - rest.bytes), 1};
    }
    return chosen;
}

static void schedule_poll(struct mesh *mesh)
{
    if (mesh->moves.count > 0 && !timer_wheel_is_set(&mesh->moves.deadline))
        context_set_timer(&mesh->context, &mesh->moves.deadline, POLL_MS * MS_NS);
}

static struct begun_move *begin_move(struct mesh *mesh, struct session *session,
                                     const struct receivers *receivers, bool is_optional)
{
    struct client_moves *moves = &mesh->moves;
    const struct receivers chosen = choose_receivers(mesh, session, *receivers);
    const struct client_move fields = {chosen.names, is_optional};
    struct outgoing message = {.kind = KIND_MOVE,
                               .schema = &client_move_schema,
                               .fields = &fields,
                               .body = chosen.addresses};
    moves->all[moves->count++] = (struct begun_move){session->id, mesh->context.now_ns, 0};
    moves->moving[LOAD_CLIENTS]++;
    if (is_optional) {
        session->leaving.is_invited = true;
        session_extras_edit(mesh->sessions, session)->leaving_since_ns = mesh->context.now_ns;
    } else {
        session_leaving_set(mesh->sessions, session,
                            session->terms != NULL ? SESSION_UNLISTED : SESSION_MOVE_SENT);
    }
    /* A named client does not act on MOVE, but tries its nodes first after GOODBYE. */
    if (session->can_move)
        sessions_send(mesh->sessions, session, &message);
    schedule_poll(mesh);
    return &moves->all[moves->count - 1];
}

void client_moves_invite(struct mesh *mesh, struct session *session, uint64_t receiver)
{
    const struct receivers receivers = list_receivers(mesh, receiver);
    begin_move(mesh, session, &receivers, true)->receiver = receiver;
}

bool client_moves_is_expected(const struct mesh *mesh, const struct begun_move *move)
{
    return mesh->context.now_ns - move->began_ns < EXPECTED_MS * MS_NS;
}

static uint32_t evict_clients(void *self, uint32_t wanted)
{
    struct mesh *mesh = self;
    struct client_moves *moves = &mesh->moves;
    const struct receivers receivers = list_receivers(mesh, 0);
    struct exclusion exclusion;
    uint32_t evicted = 0;
    if (!client_moves_exclusion_begin(mesh, &exclusion))
        return 0;
    if (moves->has_skipped && moves->cursor >= sessions_used(mesh->sessions)) {
        moves->cursor = 0;
        moves->has_skipped = false;
    }
    for (uint32_t end = moves->cursor + VISITED_AT_ONCE;
         moves->cursor < end && moves->cursor < sessions_used(mesh->sessions) && evicted < wanted &&
         moves->count < CLIENT_MOVES_MAX && !exclusion.budget.is_spent;) {
        struct session *session = sessions_at(mesh->sessions, moves->cursor++);
        if (!can_move(mesh, session) || client_moves_is_excluded(&exclusion, session))
            continue;
        if (client_moves_holds_request(mesh, session)) {
            moves->has_skipped = true;
            continue;
        }
        /* After a failed move, such a client could reconnect in another zone. */
        (void)begin_move(mesh, session, &receivers,
                         mesh->context.config->rebalances_by_zone && session->terms == NULL &&
                             session->takes_any_node);
        evicted++;
    }
    client_moves_exclusion_end(&exclusion);
    return evicted;
}

/* Returns whether an invited client may still leave. If one leaves later, its old connection is
 * closed at once, as in any failover, so this waits much longer than a search takes. */
static bool await_invited(struct mesh *mesh, const struct begun_move *move, struct session *session)
{
    session->leaving.is_invited =
        sessions_is_attached(session) && mesh->context.now_ns - move->began_ns < AWAY_MS * MS_NS;
    if (session->leaving.is_invited && client_moves_is_expected(mesh, move))
        mesh->moves.moving[LOAD_CLIENTS]++;
    return session->leaving.is_invited;
}

/* Advances a move, and counts it. Returns false if it is over. */
static bool advance_move(struct mesh *mesh, const struct begun_move *move)
{
    struct session *session = sessions_find(mesh->sessions, move->session);
    uint64_t passed_ms = (mesh->context.now_ns - move->began_ns) / MS_NS;
    if (session == NULL)
        return false;
    if (session->leaving.is_invited && session->leaving.state == SESSION_STAYS)
        return await_invited(mesh, move, session);
    session->leaving.is_invited = false;
    if (!sessions_is_attached(session)) {
        bool is_away = session->terms != NULL && passed_ms < AWAY_MS;
        session_leaving_set(mesh->sessions, session, SESSION_STAYS);
        mesh->moves.moving[LOAD_OFFLINE] += is_away;
        return is_away;
    }
    /* A named client is still connected, and may have gained something since it was chosen. */
    if (session->leaving.state == SESSION_UNLISTED &&
        (passed_ms >= FINISH_MS || client_moves_would_lose(mesh, session))) {
        session_leaving_set(mesh->sessions, session, SESSION_STAYS);
        moving_handlers_resumed(&mesh->services->requests.moving, session);
    }
    if (session->leaving.state == SESSION_STAYS)
        return false;
    /* An unnamed client that does not act on MOVE is disconnected, but between two requests. */
    if (session->leaving.state != SESSION_MOVE_SENT || !client_moves_holds_request(mesh, session) ||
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
