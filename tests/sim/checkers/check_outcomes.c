#include "tests/sim/checkers/check_outcomes.h"

/* A request's value is its number, so a handler's copy names the request, and the response's value
 * is made of it. Where bytes change between nodes nothing can be said about content: then only the
 * count of outcomes is judged, and their time. */

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "mesh/base/require.h"
#include "proto/client.h"
#include "proto/request.h"
#include "tests/sim/checkers/views.h"
#include "tests/sim/simulator/clocks.h"

static const uint64_t MS = 1000000;

enum {
    BODY_BYTES_MAX = 48 * 1024,
    LATE_MS = 300, /* a tick, and the way to the client */
    BEGUN_LATE_MS =
        1000, /* what clocks of others, and a stop that is not noticed, may make of it */
    PROBE_MS = 2000,
    PROBES = 3,      /* of each observer */
    NEWS_MS = 10000, /* by then a session that is over has heard so */
};

static void on_heard(void *state, struct world *world, uint32_t client,
                     const struct message *message);
static void on_over(void *state, struct world *world, uint32_t client);
static void on_delivered(void *state, struct world *world, uint32_t client, uint64_t correlation,
                         uint64_t stood_ns);
static void on_notice(void *state, struct world *world, uint32_t node,
                      const struct mesh_notice *notice);
static void on_link_lost(void *state, struct world *world, uint32_t node, uint32_t peer);

void check_outcomes_init(struct check_outcomes *check, struct world *world,
                         const struct faults *faults, struct sim_clients *clients)
{
    *check = (struct check_outcomes){.faults = faults, .clients = clients};
    world_watch(world, (struct world_watcher){
                           .state = check, .on_notice = on_notice, .on_link_lost = on_link_lost});
    sim_clients_watch(clients, (struct sim_clients_watcher){.state = check,
                                                            .on_heard = on_heard,
                                                            .on_over = on_over,
                                                            .on_delivered = on_delivered});
}

void check_outcomes_clear(struct check_outcomes *check)
{
    free(check->asks);
    check->asks = NULL;
}

static struct ask *ask_new(struct check_outcomes *check)
{
    if (check->count == check->capacity) {
        check->capacity = check->capacity == 0 ? 256 : check->capacity * 2;
        check->asks = realloc(check->asks, check->capacity * sizeof *check->asks);
        require(check->asks != NULL);
    }
    return &check->asks[check->count++];
}

static struct ask *ask_at(const struct check_outcomes *check, uint64_t number)
{
    return number == 0 || number > check->count ? NULL : &check->asks[number - 1];
}

/* What a correlation asked for; NULL: nothing of ours. */
static struct ask *asked(const struct check_outcomes *check, uint64_t correlation)
{
    bool is_ours = sim_clients_matter(correlation) == MATTER_REQUEST;
    return is_ours ? ask_at(check, (uint32_t)correlation) : NULL;
}

/* ---- asking and answering --------------------------------------------------------------------*/

/* The number, then bytes that say nothing. The response's number is turned around. */
static struct span body_of(uint64_t number, uint32_t bytes)
{
    static uint8_t body[BODY_BYTES_MAX];
    require(bytes >= sizeof number && bytes <= sizeof body);
    memcpy(body, &number, sizeof number);
    return span_of(body, bytes);
}

static uint64_t number_of(struct span body)
{
    uint64_t number = 0;
    if (body.bytes >= sizeof number)
        memcpy(&number, body.data, sizeof number);
    return number;
}

uint32_t check_outcomes_number(struct span body)
{
    uint64_t number = number_of(body);
    return number <= UINT32_MAX ? (uint32_t)number : 0;
}

/* How many requests were routed again until now: what happened to which, no client knows. */
static uint64_t moves_until_now(const struct world *world)
{
    return world_counter(world, COUNTER_requests_rerouted) +
           world_counter(world, COUNTER_requests_retried);
}

/* Whether a path lies at or below another. */
static bool is_below(const char *path, const char *above)
{
    size_t bytes = strlen(above);
    return strncmp(path, above, bytes) == 0 && (path[bytes] == '\0' || path[bytes] == '/');
}

/* Whether the client serves the path, as far as it knows, and is not about to change that. */
static bool serves(const struct sim_client *record, uint32_t path)
{
    bool is_served = false;
    for (uint32_t at = 0; at < SIM_CLIENTS_PATHS; at++)
        is_served |= (record->held >> at & 1) != 0 &&
                     is_below(sim_clients_paths[path], sim_clients_paths[at]);
    return is_served && record->state == CLIENT_OPEN && record->asked == 0;
}

/* Whether no fault has kept a node from knowing what another one has confirmed: none is on, and no
 * part of the mesh was set apart. */
static bool is_calm(struct check_outcomes *check, const struct world *world)
{
    for (unsigned fault = 0; fault < FAULTS; fault++)
        check->had_faults |= faults_is_on(check->faults, (enum fault)fault);
    for (uint32_t node = 1; node < world->nodes_count; node++)
        check->had_faults |= faults_excuse(check->faults, world, 0, node);
    return !check->had_faults;
}

/* Records a handler of the path at the caller's own node, which the network cannot hide; without
 * faults, at any node. */
static void note_near(struct check_outcomes *check, const struct world *world, struct ask *ask)
{
    bool is_anywhere = is_calm(check, world);
    const struct sim_client *all = check->clients->all, *caller = &all[ask->caller];
    ask->near = UINT32_MAX;
    for (uint32_t client = 0; client < check->clients->count; client++) {
        const struct sim_client *record = &all[client];
        bool is_near = record->node == caller->node && record->life == caller->life;
        if ((!is_near && !is_anywhere) || !serves(record, ask->path))
            continue;
        ask->near = client;
        ask->near_visit = record->visit;
        ask->near_registrations = record->registrations;
    }
}

uint32_t check_outcomes_ask(struct check_outcomes *check, struct world *world, uint32_t client,
                            uint32_t path, uint32_t timeout_ms, bool is_idempotent,
                            uint32_t body_bytes)
{
    struct ask *ask = ask_new(check);
    uint32_t number = check->count;
    *ask = (struct ask){.caller = client,
                        .caller_visit = check->clients->all[client].visit,
                        .caller_node = check->clients->all[client].node,
                        .path = path,
                        .timeout_ms = timeout_ms,
                        .is_idempotent = is_idempotent,
                        .moves = moves_until_now(world)};
    note_near(check, world, ask);
    struct request request = {.path = span_text(sim_clients_paths[path]),
                              .type = VALUE_BINARY,
                              .timeout_ms = timeout_ms,
                              .is_idempotent = is_idempotent};
    sim_clients_ask(check->clients, world, client, KIND_REQUEST,
                    sim_clients_correlation(MATTER_REQUEST, number), &request_schema, &request,
                    body_of(number, body_bytes));
    return number;
}

void check_outcomes_answer(struct check_outcomes *check, struct world *world, uint32_t client,
                           uint64_t correlation, uint32_t number, enum error answer)
{
    struct ask *ask = ask_at(check, number);
    struct response response = {.outcome = (uint16_t)answer, .type = VALUE_BINARY};
    struct span body = {0};
    if (ask == NULL)
        return;
    if (ask->answers == 0 || ask->is_idempotent)
        ask->answers |= 1U << answer;
    if (answer == ERROR_OK)
        body = body_of(~(uint64_t)number, sizeof(uint64_t));
    else
        response.message = span_text("a simulated handler says so");
    sim_clients_say(check->clients, world, client, KIND_RESPONSE, correlation, &response_schema,
                    &response, body);
}

void check_outcomes_note_arrival(const struct world *world, struct ask *ask, uint32_t node,
                                 uint64_t stood_ns)
{
    ask->came_ns = world->now_ns - stood_ns;
    ask->own_deadline_ns =
        clocks_read_ns(&world->nodes[node].clock, world->now_ns) + ask->timeout_ms * MS;
}

static void on_delivered(void *state, struct world *world, uint32_t client, uint64_t correlation,
                         uint64_t stood_ns)
{
    struct check_outcomes *check = state;
    struct ask *ask = asked(check, correlation);
    if (ask != NULL)
        check_outcomes_note_arrival(world, ask, check->clients->all[client].node, stood_ns);
}

/* ---- what is heard ---------------------------------------------------------------------------*/

bool check_outcomes_says_no(enum error outcome)
{
    switch ((int)outcome) {
    case ERROR_OK:
    case ERROR_REJECTED:
    case ERROR_HANDLER_ERROR:
    case ERROR_HANDLER_LOST:
    case ERROR_TIMEOUT:
    case ERROR_CANCELLED:
        return false;
    default:
        return true;
    }
}

/* What one session asks of another arrives in the order in which it was asked, unless it was routed
 * again. */
static void judge_order(const struct check_outcomes *check, struct world *world, uint32_t number,
                        uint32_t client)
{
    const struct ask *ask = ask_at(check, number);
    if (ask->handed > 0 || ask->moves != moves_until_now(world))
        return;
    for (uint32_t i = number; i < check->count; i++) {
        const struct ask *later = &check->asks[i];
        if (later->caller == ask->caller && later->caller_visit == ask->caller_visit &&
            later->handed > 0 && later->handler == client &&
            later->handler_visit == check->clients->all[client].visit)
            fail_unless_forged(check->faults, world, "outcomes",
                               "request %u comes behind %u, which was asked later", number, i + 1);
    }
}

/* Nothing begins when its time is over (I33). What a handler is sent again, because it had lost its
 * line, began before that. A node converts a deadline to its peer's clock with the help of a probe,
 * so a forwarded deadline is also late by the time that the probe has waited in a narrow uplink. */
bool check_outcomes_is_expired(const struct sim_clients *clients, const struct world *world,
                               const struct ask *ask, uint32_t client)
{
    const struct sim_client *handler = &clients->all[client];
    uint64_t ends_ns = ask->came_ns + ask->timeout_ms * MS;
    uint64_t probe_ns =
        handler->node == ask->caller_node ? 0 : world->nodes[ask->caller_node].gossip_wait_ns;
    return ask->came_ns != 0 && world->now_ns > ends_ns + probe_ns + BEGUN_LATE_MS * MS &&
           handler->apart_ns < ask->came_ns &&
           world_could_tell_time(world, ask->caller_node, ask->came_ns) &&
           world_could_tell_time(world, handler->node, ask->came_ns);
}

static void handed(struct check_outcomes *check, struct world *world, uint32_t client,
                   const struct message *message)
{
    struct request request;
    uint32_t number = check_outcomes_number(message->body);
    struct ask *ask = ask_at(check, number);
    const struct sim_client *record = &check->clients->all[client];
    if (ask == NULL || request_read(message, &request) != ERROR_OK ||
        !span_equal(request.path, span_text(sim_clients_paths[ask->path]))) {
        fail_unless_forged(check->faults, world, "outcomes",
                           "client %u is given a request that no client made", client);
        return;
    }
    judge_order(check, world, number, client);
    if (check_outcomes_is_expired(check->clients, world, ask, client))
        fail_unless_forged(check->faults, world, "outcomes",
                           "request %u is handed over %u ms behind its deadline", number,
                           (unsigned)((world->now_ns - ask->came_ns) / MS - ask->timeout_ms));
    ask->handed++;
    if (ask->handed > 1 && !ask->is_idempotent)
        fail_unless_forged(check->faults, world, "outcomes",
                           "request %u is handed over a second time", number);
    if (ask->is_over && check_outcomes_says_no(ask->outcome))
        fail_unless_forged(check->faults, world, "outcomes", "request %u is handed over after %s",
                           number, error_name(ask->outcome));
    check->handed_far += check->clients->all[ask->caller].node != record->node;
    ask->handler = client;
    ask->handler_visit = record->visit;
    ask->handler_node = record->node;
}

/* Whether a handler's own word came through as it was said. */
static bool fits(const struct ask *ask, uint64_t number, const struct response *response,
                 struct span body)
{
    bool is_handlers = response->outcome == ERROR_OK || response->outcome == ERROR_REJECTED ||
                       response->outcome == ERROR_HANDLER_ERROR;
    if (is_handlers && (ask->answers >> response->outcome & 1) == 0)
        return false;
    return response->outcome != ERROR_OK || number_of(body) == ~number;
}

/* The caller got NO_HANDLER. If its node had a handler all the time, that is a fault. But the
 * handler's session may be over without its knowledge, so the check comes later. */
static void suspect(struct check_outcomes *check, const struct world *world, uint32_t number)
{
    const struct ask *ask = ask_at(check, number);
    if (ask->outcome != ERROR_NO_HANDLER || ask->near == UINT32_MAX ||
        check->suspects_count == CHECK_OUTCOMES_SUSPECTS)
        return;
    const struct sim_client *near = &check->clients->all[ask->near];
    if (near->visit == ask->near_visit && near->registrations == ask->near_registrations &&
        serves(near, ask->path))
        check->suspects[check->suspects_count++] = (struct suspect){number, world->now_ns};
}

static void told(struct check_outcomes *check, struct world *world, uint32_t client,
                 const struct message *message)
{
    struct response response;
    uint64_t number = (uint32_t)message->correlation;
    struct ask *ask = asked(check, message->correlation);
    if (ask == NULL || ask->caller != client ||
        ask->caller_visit != check->clients->all[client].visit ||
        schema_decode(&response_schema, message->fields, &response) != ERROR_OK) {
        world_fail(world, "outcomes", "client %u is told an outcome of something it never asked",
                   client);
        return;
    }
    if (ask->is_over)
        world_fail(world, "outcomes", "request %" PRIu64 " has a second outcome, %s after %s",
                   number, error_name(response.outcome), error_name(ask->outcome));
    ask->is_over = true;
    ask->outcome = (enum error)response.outcome;
    suspect(check, world, (uint32_t)number);
    bool is_counted = response.outcome < CHECK_OUTCOMES_KINDS - 1;
    check->outcomes[is_counted ? response.outcome : CHECK_OUTCOMES_KINDS - 1]++;
    if (!fits(ask, number, &response, message->body))
        fail_unless_forged(check->faults, world, "outcomes",
                           "request %" PRIu64 " is told %s, which no handler said", number,
                           error_name(response.outcome));
    if (check_outcomes_says_no(ask->outcome) && ask->handed > 0)
        fail_unless_forged(check->faults, world, "outcomes",
                           "request %" PRIu64 " ends with %s, but a handler has it", number,
                           error_name(ask->outcome));
}

static void lost_some(struct check_outcomes *check, uint32_t client)
{
    for (uint32_t i = check->settled; i < check->count; i++)
        check->asks[i].may_be_silent |= check->asks[i].caller == client;
}

static void on_heard(void *state, struct world *world, uint32_t client,
                     const struct message *message)
{
    if (sim_clients_is_lossy(message))
        lost_some(state, client);
    else if (message->kind == KIND_REQUEST && sim_clients_matter(number_of(message->body)) == 0)
        handed(state, world, client, message);
    else if (message->kind == KIND_RESPONSE &&
             sim_clients_matter(message->correlation) <= MATTER_QUESTION)
        told(state, world, client, message);
}

static void on_over(void *state, struct world *world, uint32_t client)
{
    struct check_outcomes *check = state;
    (void)world;
    for (uint32_t i = check->settled; i < check->count; i++)
        if (check->asks[i].caller == client)
            check->asks[i].is_over = true; /* no caller is left to be told */
}

/* ---- what is not heard -----------------------------------------------------------------------*/

bool check_outcomes_is_overdue(const struct sim_clients *clients, const struct world *world,
                               const struct ask *ask)
{
    const struct world_node *node = &world->nodes[clients->all[ask->caller].node];
    uint64_t woken_ns =
        node->paused_until_ns > node->busy_until_ns ? node->paused_until_ns : node->busy_until_ns;
    uint64_t since_ns = clients->all[ask->caller].since_ns; /* it may have been apart */
    woken_ns = since_ns > woken_ns ? since_ns : woken_ns;
    return sim_clients_is_present(clients, world, ask->caller) && ask->own_deadline_ns != 0 &&
           world->now_ns > woken_ns + LATE_MS * MS &&
           clocks_read_ns(&node->clock, world->now_ns) > ask->own_deadline_ns + LATE_MS * MS;
}

/* Checks callers that got NO_HANDLER although their node must have known a handler. By now the
 * handler would know that its session was over. */
static void look_for_near(struct check_outcomes *check, struct world *world)
{
    uint32_t kept = 0;
    for (uint32_t i = 0; i < check->suspects_count; i++) {
        const struct suspect *suspect = &check->suspects[i];
        const struct ask *ask = ask_at(check, suspect->number);
        const struct sim_client *near = &check->clients->all[ask->near];
        uint64_t since_ns = near->since_ns > suspect->told_ns ? near->since_ns : suspect->told_ns;
        if (near->visit != ask->near_visit || near->state == CLIENT_AWAY)
            continue;
        if (world->now_ns < since_ns + NEWS_MS * MS || near->state != CLIENT_OPEN)
            check->suspects[kept++] = *suspect;
        else
            fail_unless_forged(check->faults, world, "outcomes",
                               "request %u is told NO_HANDLER, but client %u served it",
                               suspect->number, ask->near);
    }
    check->suspects_count = kept;
}

void check_outcomes_look(struct check_outcomes *check, struct world *world)
{
    look_for_near(check, world);
    for (uint32_t i = check->settled; i < check->count; i++) {
        const struct ask *ask = &check->asks[i];
        if (ask->is_over || ask->may_be_silent) {
            check->settled += i == check->settled;
        } else if (check_outcomes_is_overdue(check->clients, world, ask)) {
            world_fail(world, "outcomes", "request %u of client %u at %s has no outcome", i + 1,
                       ask->caller, world->nodes[check->clients->all[ask->caller].node].name);
            return;
        }
    }
}

/* What handlers at a node were given by callers at another one: what becomes of it may not get
 * through any more. Then the deadline decides. */
static void give_up(struct check_outcomes *check, uint32_t node, uint32_t of)
{
    const struct sim_client *all = check->clients->all;
    for (uint32_t i = check->settled; i < check->count; i++) {
        struct ask *ask = &check->asks[i];
        if (ask->handed > 0 && ask->handler_node == node && all[ask->caller].node == of)
            ask->is_given_up = true;
    }
}

/* The answer, or the word of a loss, was under way on it; the caller's node has another link, which
 * may hold. */
static void on_link_lost(void *state, struct world *world, uint32_t node, uint32_t peer)
{
    (void)world;
    give_up(state, node, peer);
}

/* A node that holds the caller's node dead gives up its requests and says so. That message may
 * be lost too, if the caller's node was alive but out of reach. */
static void on_notice(void *state, struct world *world, uint32_t node,
                      const struct mesh_notice *notice)
{
    if (notice->code == NOTICE_MEMBER && views_state(notice->texts[1]) == VIEW_DEAD)
        give_up(state, node, world_node_named(world, notice->texts[0]));
}

/* In quiet a handler that was given a request is there, or its loss has been told; one that may be
 * asked again may be under way to the next handler. */
static void look_for_lost(const struct check_outcomes *check, struct world *world)
{
    const struct sim_clients *clients = check->clients;
    for (uint32_t i = check->settled; i < check->count; i++) {
        const struct ask *ask = &check->asks[i];
        if (ask->is_over || ask->may_be_silent || ask->handed == 0 || ask->is_given_up ||
            ask->is_idempotent || !sim_clients_is_present(clients, world, ask->caller))
            continue;
        if (clients->all[ask->handler].visit != ask->handler_visit ||
            !sim_clients_is_present(clients, world, ask->handler))
            fail_unless_forged(check->faults, world, "outcomes",
                               "request %u still waits for client %u, which is long gone", i + 1,
                               ask->handler);
    }
}

/* ---- quiet -----------------------------------------------------------------------------------*/

/* The paths, a bit each, of the most specific registrations that serve one; 0: none. */
static uint32_t local_handlers_by(const struct check_outcomes *check, const struct world *world,
                                  uint32_t path)
{
    uint32_t best = UINT32_MAX;
    for (uint32_t client = 0; client < check->clients->count; client++) {
        for (uint32_t at = 0; at < SIM_CLIENTS_PATHS; at++) {
            bool serves = sim_clients_is_present(check->clients, world, client) &&
                          (check->clients->all[client].held >> at & 1) != 0 &&
                          is_below(sim_clients_paths[path], sim_clients_paths[at]);
            if (serves && (best == UINT32_MAX ||
                           strlen(sim_clients_paths[at]) > strlen(sim_clients_paths[best])))
                best = at;
        }
    }
    return best == UINT32_MAX ? 0 : UINT32_C(1) << best;
}

static void judge_probe(const struct check_outcomes *check, struct world *world, uint32_t number,
                        uint32_t serving)
{
    const struct ask *ask = ask_at(check, number);
    const struct sim_clients *clients = check->clients;
    const char *where = world->nodes[clients->all[ask->caller].node].name;
    const char *path = sim_clients_paths[ask->path];
    bool is_answer = ask->outcome == ERROR_OK || ask->outcome == ERROR_REJECTED ||
                     ask->outcome == ERROR_HANDLER_ERROR;
    if (!ask->is_over)
        world_fail(world, "outcomes", "in quiet, %s at %s has no outcome", path, where);
    else if (serving == 0 && ask->outcome != ERROR_NO_HANDLER)
        world_fail(world, "outcomes", "no handler serves %s, but %s says %s", path, where,
                   error_name(ask->outcome));
    else if (serving != 0 && !is_answer)
        world_fail(world, "outcomes", "%s is served, but %s says %s", path, where,
                   error_name(ask->outcome));
    else if (serving != 0 && sim_clients_is_present(clients, world, ask->handler) &&
             clients->all[ask->handler].visit == ask->handler_visit &&
             (clients->all[ask->handler].held & serving) == 0)
        world_fail(world, "outcomes", "%s of %s went to client %u, which does not serve it best",
                   path, where, ask->handler);
}

void check_outcomes_probe(struct check_outcomes *check, struct world *world)
{
    struct random *random = &world->random[STREAM_CHECKERS];
    uint32_t first = check->count, observers = check->clients->observers;
    uint32_t served[SIM_CLIENTS_PATHS];
    look_for_lost(check, world);
    for (uint32_t path = 0; path < SIM_CLIENTS_PATHS; path++)
        served[path] = local_handlers_by(check, world, path);
    for (uint32_t client = 0; client < observers; client++)
        for (int i = 0; i < PROBES && sim_clients_is_present(check->clients, world, client); i++)
            check_outcomes_ask(check, world, client,
                               (uint32_t)random_below(random, SIM_CLIENTS_PATHS), PROBE_MS, false,
                               sizeof(uint64_t));
    world_run_ms(world, PROBE_MS + LATE_MS);
    for (uint32_t i = first; i < check->count && !world_has_failed(world); i++) {
        /* A command that is carried out late may close a handler between probe and judgement. */
        uint32_t path = check->asks[i].path, serving = local_handlers_by(check, world, path);
        if (sim_clients_is_present(check->clients, world, check->asks[i].caller) &&
            serving == served[path])
            judge_probe(check, world, i + 1, serving);
    }
}
