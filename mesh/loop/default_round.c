/* default_round.c - moves clients to new members if rebalance.auto is `default`. A round always
 * ends, because it asks only the clients that were connected when it began, and each of them
 * once. */
#include "mesh/loop/default_round.h"

#include "mesh/durable/durable_state.h"
#include "mesh/events/listeners.h"
#include "mesh/loop/core.h"
#include "mesh/requests/stream_state.h"
#include "mesh/sessions/session_extras.h"
#include "proto/hash.h"

enum {
    /* A request is long if it is this old, or has the longer timeout of a long poll. */
    LONG_AGE_MS = 1000,
    LONG_TIMEOUT_MS = 30000,
    STEP_MS = 100,
    VISITED_AT_ONCE = 16384,
    /* A node asks so many clients to go to a receiver, and more for each one that arrives. It thus
     * continues while at least a quarter of them do. */
    CREDIT_FIRST = 10,
    CREDIT_PER_ARRIVAL = 4,
    /* Without progress, a round ends after this long. Moved sessions count twice for about 2 s, and
     * other nodes may begin a few seconds later. */
    EVEN_IDLE_MS = 3000,
    UNEVEN_IDLE_MS = 10000,
    /* A receiver may not be ready yet, or not be in the clients' DNS name. The pause before a
     * repetition begins at one minute and doubles. */
    REPEATS_MAX = 5,
};

struct round_member {
    uint64_t instance;
    uint32_t clients;
    uint32_t pending; /* this node's clients that are on their way to it */
    /* By whether clients receive addresses. Those that do not can reach only the nodes that they
     * were given, which says nothing about the others. */
    uint32_t credit[2];
    bool can_receive;
};

struct round_state {
    uint64_t began_ns, active_ns;
    uint64_t tokens;       /* millionths of a move, accrued at the rate */
    uint64_t least_excess; /* of all members; a new minimum is progress */
    uint32_t began_s;
    uint32_t asked, arrived;
    uint32_t cursor;                   /* the next session slot */
    bool has_candidates, is_exhausted; /* this pass has left out some; the last one has not */
    uint32_t staying[STAY_REASONS];    /* in this pass */
    uint32_t count;
    struct round_member members[]; /* of the zone, this node first */
};

/* What one step may do. */
struct round_plan {
    uint64_t limit;      /* of the clients of a receiver */
    uint64_t own_excess; /* without the clients that are on their way */
    uint64_t excess;     /* of all members */
    uint64_t senders;    /* how many moves in the zone one of this node stands for */
};

static size_t state_bytes(uint32_t members)
{
    return sizeof(struct round_state) + members * sizeof(struct round_member);
}

static uint64_t surplus(uint64_t value, uint64_t limit)
{
    return value > limit ? value - limit : 0;
}

/* ---- the plan ---- */

static struct round_member *find_member(struct round_state *state, uint64_t instance)
{
    for (uint32_t i = 0; i < state->count; i++) {
        if (state->members[i].instance == instance)
            return &state->members[i];
    }
    return NULL;
}

/* Counts the moves that are under way, and credits those that have arrived. Returns the number of
 * sessions that are only finishing their calls here. */
static uint32_t count_moves(struct mesh *mesh, struct round_state *state)
{
    uint32_t remnants = 0;
    for (uint32_t i = 0; i < mesh->moves.count; i++) {
        struct begun_move *move = &mesh->moves.all[i];
        const struct session *session = sessions_find(mesh->sessions, move->session);
        if (session == NULL)
            continue;
        remnants += sessions_drain_has_moved(session);
        struct round_member *receiver =
            move->began_ns < state->began_ns ? NULL : find_member(state, move->receiver);
        if (receiver != NULL && sessions_drain_has_moved(session)) {
            receiver->credit[transport_traits_of(session->transport)->receives_addresses] +=
                CREDIT_PER_ARRIVAL;
            state->arrived++;
            move->receiver = 0;
        } else if (receiver != NULL && client_moves_is_expected(mesh, move)) {
            receiver->pending++;
        }
    }
    return remnants;
}

static struct round_plan make_plan(struct mesh *mesh, struct round_state *state)
{
    struct round_member *own = &state->members[0];
    uint64_t total = 0, pending = 0, ahead = 0, excess = 0;
    const uint32_t members = state->count;
    require(members > 0);
    for (uint32_t i = 0; i < state->count; i++) {
        struct round_member *member = &state->members[i];
        member->clients = client_spread_count(mesh, member->instance);
        member->pending = 0;
        member->can_receive = rebalance_can_receive(mesh->services->durable, member->instance);
    }
    own->clients = (uint32_t)surplus(own->clients, count_moves(mesh, state));
    for (uint32_t i = 0; i < state->count; i++) {
        const struct round_member *member = &state->members[i];
        total += member->clients;
        pending += member->pending;
        ahead += member->clients > own->clients ||
                 (member->clients == own->clients && member->instance < own->instance);
    }
    uint64_t mean = total / members, remainder = total % members;
    for (uint32_t i = 0; i < state->count; i++)
        excess += surplus(state->members[i].clients, mean);
    /* The fullest members keep the remainder. Otherwise 99 nodes with 10 clients each would send a
     * new one either none or 99. */
    uint64_t to_give = surplus(own->clients, mean + (ahead < remainder));
    uint64_t senders = 1;
    if (to_give > 0)
        senders += (excess - to_give) / to_give;
    return (struct round_plan){.limit = mean + (remainder > 0),
                               .own_excess = surplus(to_give, pending),
                               .excess = excess,
                               .senders = senders < members ? senders : members};
}

/* Other senders are assumed to have as many clients on their way as this one. */
static uint64_t room_of(const struct round_member *member, const struct round_plan *plan, bool kind)
{
    return member->can_receive && member->credit[kind] > 0
               ? surplus(plan->limit, member->clients + member->pending * plan->senders)
               : 0;
}

/* Draws a receiver in proportion to its room, so that the senders need not agree on one. Returns
 * NULL if there is none. */
static struct round_member *draw_receiver(struct round_state *state, const struct round_plan *plan,
                                          const struct session *session, bool kind)
{
    uint64_t room = 0;
    for (uint32_t i = 1; i < state->count; i++)
        room += room_of(&state->members[i], plan, kind);
    if (room == 0)
        return NULL;
    struct round_member *member = &state->members[1];
    for (uint64_t left = hash_mix(session->id.serial) % room; left >= room_of(member, plan, kind);
         member++)
        left -= room_of(member, plan, kind);
    return member;
}

/* ---- the clients ---- */

static enum stay_reason find_stay_reason(const struct mesh *mesh, const struct session *session)
{
    if (session->terms != NULL || session->transport == MESH_TRANSPORT_MQTT)
        return STAY_NAMED;
    if (!session->can_move || session->reconnect_ms == 0)
        return STAY_NOT_RESUMABLE;
    if (!session->takes_any_node)
        return STAY_ONE_NODE;
    if (client_moves_has_fixed_handler(mesh, session, true))
        return STAY_HANDLER;
    /* Any move can lose emitted messages of level 0, which an explicit round accepts. */
    if (session->emitted_subscriptions > 0 || client_moves_would_lose(mesh, session))
        return STAY_EMITTED;
    if (listeners_count_of(&mesh->services->events, session) > 0)
        return STAY_LISTENER; /* it would begin with a new snapshot, and miss what lies between */
    return STAY_NONE;
}

static bool is_unasked(const struct round_state *state, const struct session *session)
{
    return session->phase == SESSION_PHASE_OPEN && sessions_is_attached(session) &&
           session->leaving.state == SESSION_STAYS && !session->leaving.is_invited &&
           session->transport != MESH_TRANSPORT_HTTP && session->stats.since_s <= state->began_s &&
           sessions_extras(session)->arrived_ns < state->began_ns &&
           sessions_extras(session)->leaving_since_ns < state->began_ns;
}

static void end_pass(struct default_round *round)
{
    struct round_state *state = round->state;
    memcpy(round->stayed, state->staying, sizeof round->stayed);
    memset(state->staying, 0, sizeof state->staying);
    state->is_exhausted = !state->has_candidates;
    state->has_candidates = false;
    state->cursor = 0;
}

/* A client keeps its old connection until its requests there have ended, and cannot move again
 * meanwhile. If its new node then stopped, it would lose its connection and those requests. */
static bool awaits_long_request(const struct mesh *mesh, const struct session *session)
{
    struct inflight_table *table = mesh->services->requests.table;
    const struct inflight *at =
        inflight_first(table, INFLIGHT_CALLER, INFLIGHT_AT_SESSION, session->slot);
    while (at != nullptr) {
        uint32_t next = at->ends[INFLIGHT_CALLER].next;
        if (stream_state_has_begun(at) ||
            mesh->context.now_ns - at->begun_ns >= LONG_AGE_MS * MS_NS ||
            at->deadline.at_ns > at->begun_ns + LONG_TIMEOUT_MS * MS_NS)
            return true;
        at = next == INFLIGHT_NONE ? nullptr : inflight_at(table, next);
    }
    return false;
}

/* Continues the pass over the sessions, until it has asked that many. Returns how many it has. */
static uint64_t ask_clients(struct mesh *mesh, const struct round_plan *plan, uint64_t wanted)
{
    struct round_state *state = mesh->round.state;
    struct exclusion exclusion;
    bool is_full[2] = {false, false};
    uint64_t asked = 0;
    if (!client_moves_exclusion_begin(mesh, &exclusion))
        return 0;
    for (uint32_t end = state->cursor + VISITED_AT_ONCE;
         state->cursor < end && state->cursor < sessions_used(mesh->sessions) && asked < wanted &&
         mesh->moves.count < CLIENT_MOVES_MAX && !exclusion.budget.is_spent;) {
        struct session *session = sessions_at(mesh->sessions, state->cursor++);
        if (!is_unasked(state, session))
            continue;
        bool kind = transport_traits_of(session->transport)->receives_addresses;
        enum stay_reason reason = find_stay_reason(mesh, session);
        if (reason == STAY_NONE && client_moves_is_excluded(&exclusion, session))
            reason = STAY_EXCLUDED;
        if (reason == STAY_NONE &&
            (client_moves_holds_request(mesh, session) ||
             send_queue_must_wait(&session->outbound) || awaits_long_request(mesh, session)))
            reason = STAY_BUSY;
        struct round_member *receiver =
            reason != STAY_NONE || is_full[kind] ? NULL : draw_receiver(state, plan, session, kind);
        if (receiver == NULL) {
            is_full[kind] |= reason == STAY_NONE;
            state->staying[reason == STAY_NONE ? STAY_UNREACHABLE : reason]++;
            state->has_candidates |= reason == STAY_NONE || reason == STAY_BUSY;
            continue;
        }
        client_moves_invite(mesh, session, receiver->instance);
        receiver->pending++;
        receiver->credit[kind]--;
        asked++;
    }
    client_moves_exclusion_end(&exclusion);
    if (state->cursor >= sessions_used(mesh->sessions))
        end_pass(&mesh->round);
    return asked;
}

/* ---- the round ---- */

static void finish_round(struct mesh *mesh, const char *outcome)
{
    struct context *context = &mesh->context;
    context->counters[COUNTER_rebalance_active] = rebalance_is_running(mesh->services->durable);
    outbox_notice(context->outbox, NOTICE_REBALANCE_FINISHED,
                  (uint64_t[4]){client_spread_count(mesh, context->instance),
                                context->counters[COUNTER_sessions_offline],
                                mesh->round.state->asked},
                  (struct span[3]){span_text(outcome)});
    memset(mesh->round.stayed, 0, sizeof mesh->round.stayed);
    default_round_clear(mesh);
}

static void finish_stalled(struct mesh *mesh, bool has_excess)
{
    struct default_round *round = &mesh->round;
    uint32_t stayed[STAY_REASONS];
    memcpy(stayed, round->stayed, sizeof stayed);
    stayed[STAY_UNREACHABLE] += round->state->asked - round->state->arrived;
    finish_round(mesh, "stalled");
    if (has_excess)
        memcpy(round->stayed, stayed, sizeof stayed);
    if (round->stayed[STAY_UNREACHABLE] + round->stayed[STAY_BUSY] > 0 &&
        round->repeats < REPEATS_MAX)
        round->due_ns = mesh->context.now_ns + (REBALANCE_STABLE_MS * MS_NS << ++round->repeats);
    client_spread_log(mesh);
}

static bool may_run(const struct mesh *mesh)
{
    return mesh->context.config->rounds == MESH_ROUNDS_DEFAULT;
}

/* Returns whether this node is serving, and nothing else is moving clients. */
static bool is_settled(const struct mesh *mesh)
{
    return mesh->stage == MESH_READY && rebalance_is_settled(mesh->services->durable);
}

static void advance_round(struct deadline *due)
{
    struct mesh *mesh = due->owner;
    struct context *context = &mesh->context;
    struct round_state *state = mesh->round.state;
    if (!may_run(mesh) || !is_settled(mesh) ||
        mesh->round.changed_ns != mesh->services->durable->rebalance.changed_ns) {
        finish_round(mesh, "stopped");
        return;
    }
    const struct round_plan plan = make_plan(mesh, state);
    uint64_t rate = context->config->rebalance_rate;
    state->tokens = state->tokens % PPM + rate * (PPM * STEP_MS / 1000) / plan.senders;
    uint64_t wanted = plan.own_excess < state->tokens / PPM ? plan.own_excess : state->tokens / PPM;
    uint64_t asked = wanted == 0 || state->is_exhausted ? 0 : ask_clients(mesh, &plan, wanted);
    state->asked += (uint32_t)asked;
    context->counters[COUNTER_rebalance_evictions] += asked;
    if (asked > 0 || plan.excess < state->least_excess)
        state->active_ns = context->now_ns;
    state->least_excess = plan.excess < state->least_excess ? plan.excess : state->least_excess;
    bool is_even = client_spread_measure(mesh, true).is_even;
    /* At a low rate, each member needs a while to accrue one move. */
    uint64_t idle_ms = (is_even ? EVEN_IDLE_MS : UNEVEN_IDLE_MS) + 2000 * state->count / rate;
    if (context->now_ns - state->active_ns < idle_ms * MS_NS)
        context_set_timer(context, due, STEP_MS * MS_NS);
    else if (is_even)
        finish_round(mesh, "balanced");
    else
        finish_stalled(mesh, plan.own_excess > 0);
}

static void start_round(struct mesh *mesh, const struct client_spread *spread)
{
    struct context *context = &mesh->context;
    const struct peers *peers = &mesh->services->peers;
    struct round_state *state =
        memory_new(&context->memory, MEMORY_TABLES, state_bytes(spread->members));
    if (state == NULL) {
        mesh->round.due_ns = context->now_ns + REBALANCE_STABLE_MS * MS_NS;
        return;
    }
    *state = (struct round_state){.began_ns = context->now_ns,
                                  .active_ns = context->now_ns,
                                  .least_excess = UINT64_MAX,
                                  .began_s = context_now_s(context)};
    for (const struct node *node = NULL; (node = peers_next(peers, node)) != NULL;) {
        if (peers_shares_zone(peers, node))
            state->members[state->count++] = (struct round_member){
                .instance = node->instance, .credit = {CREDIT_FIRST, CREDIT_FIRST}};
    }
    mesh->round.state = state;
    context->counters[COUNTER_rebalance_active] = 1;
    outbox_notice(context->outbox, NOTICE_REBALANCE_STARTED,
                  (uint64_t[4]){spread->own, context->counters[COUNTER_sessions_offline],
                                context->config->rebalance_rate},
                  NULL);
    context_set_timer(context, &mesh->round.deadline, 0);
}

void default_round_review(struct mesh *mesh)
{
    struct default_round *round = &mesh->round;
    uint64_t changed_ns = mesh->services->durable->rebalance.changed_ns;
    if (round->state != NULL)
        return;
    if (round->changed_ns != changed_ns) {
        round->changed_ns = changed_ns;
        round->due_ns = changed_ns == 0 ? 0 : changed_ns + REBALANCE_STABLE_MS * MS_NS;
        round->repeats = 0;
    }
    /* A full round ends while its last clients are still moving, so the counts are wrong until
     * those have arrived and no longer count twice. */
    uint64_t settled_ns = mesh->context.now_ns + UNEVEN_IDLE_MS * MS_NS;
    if (round->due_ns != 0 && round->due_ns < settled_ns && !is_settled(mesh))
        round->due_ns = settled_ns;
    if (round->due_ns == 0 || mesh->context.now_ns < round->due_ns)
        return;
    round->due_ns = 0;
    memset(round->stayed, 0, sizeof round->stayed);
    const struct client_spread spread = client_spread_measure(mesh, true);
    if (may_run(mesh) && !spread.is_even)
        start_round(mesh, &spread);
    else
        client_spread_log(mesh);
}

void default_round_init(struct mesh *mesh)
{
    mesh->round.deadline = deadline_make(advance_round, mesh);
    mesh->services->commands.describe_spread = client_spread_describe;
    mesh->services->commands.conditions_owner = mesh;
}

void default_round_clear(struct mesh *mesh)
{
    struct round_state *state = mesh->round.state;
    if (state != NULL)
        memory_free(&mesh->context.memory, MEMORY_TABLES, state, state_bytes(state->count));
    mesh->round.state = NULL;
}
