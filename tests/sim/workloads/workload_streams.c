/* workload_streams.c - runs the callers and the client faults of --streams. */
#include "tests/sim/workloads/concern.h"

/* With --streams, callers ask workers on any node for streams of all sizes and windows, pause, read
 * nothing, and cancel. Workers fail or hang after their last piece. Any message of any client can
 * be the one at which its line breaks. In quiet, every stream and job must end, and new streams
 * must survive a pause of their caller, and a cut at any of their messages (I156). */

#include <stdlib.h>

#include "mesh/base/require.h"
#include "proto/request.h"
#include "proto/response_stream.h"
#include "tests/sim/workloads/movers.h"
#include "tests/sim/workloads/streams/sim_streamers.h"

enum {
    TICK_MS = 5,
    OPEN_MAX = 40,
    SETTLE_MS = 60000, /* for the longest stream, its pause, its timeout and a probe */
    CUT_MESSAGES = 16, /* a stream of the probe has fewer, at its caller and its worker together */
};

/* The node and session with which a client's requests and jobs began. */
struct stay {
    uint32_t visit, epoch, node;
    bool has_lost_messages, must_move;
};

struct streams {
    struct check_streams check;
    struct sim_streamers streamers;
    struct stay stays[STREAMS_VISITORS];
    uint32_t timer; /* a line without a connection, of which only the alarm is used */
    uint32_t pause_ms, cut_one_in, concurrency; /* drawn for each seed */
    uint32_t cut_after; /* in the probe: so many more messages pass before one is cut; 0: none */
    bool is_probing;
};

static struct stream_call draw_call(const struct streams *work, struct world *world)
{
    static const uint32_t sizes[] = {12, 64, 1500, 20000, 90000};
    static const uint32_t windows[] = {1, 4096, STREAM_WINDOW_BYTES_DEFAULT, 1024 * 1024};
    const struct sim_clients *clients = work->check.clients;
    struct stream_call call = {
        .caller = clients->observers + STREAMERS + movers_draw(world, STREAMS_VISITORS - STREAMERS),
        .window = windows[movers_draw(world, 4)],
        .timeout_ms = 100 + movers_draw(world, 5000),
        .is_idempotent = movers_draw(world, 2) == 0,
    };
    call.plan.pieces = movers_draw(world, 24);
    call.plan.piece_bytes = sizes[movers_draw(world, 5)];
    call.plan.interval_ms = movers_draw(world, 2) * movers_draw(world, 300);
    call.plan.ending = movers_draw(world, 4) > 0 ? ENDS_WELL : movers_draw(world, STREAM_ENDINGS);
    call.pause_after = movers_draw(world, 2 * call.plan.pieces + 1);
    call.pause_ms = movers_draw(world, 12000);
    return call;
}

static void send_load(struct streams *work, struct world *world)
{
    struct check_streams *check = &work->check;
    const struct stream_call call = draw_call(work, world);
    uint32_t open = 0;
    for (uint32_t i = check->first_open; i < check->count; i++)
        open += !check->calls[i].has_ended && !check->calls[i].is_abandoned;
    if (open < OPEN_MAX && check->clients->all[call.caller].state == CLIENT_OPEN)
        (void)check_streams_call(check, world, call);
    if (check->count > 0 && movers_draw(world, 6) == 0)
        check_streams_cancel(
            check, world, check->count - movers_draw(world, check->count < 8 ? check->count : 8));
}

/* ---- visitors --------------------------------------------------------------------------------*/

static void forget_work(struct streams *work, struct world *world, uint32_t client)
{
    uint32_t index = client - work->check.clients->observers;
    check_streams_abandon(&work->check, world, client);
    if (index < STREAMERS)
        work->streamers.all[index].count = 0;
}

static void on_over(void *state, struct world *world, uint32_t client)
{
    forget_work(state, world, client);
}

static void on_open(void *state, struct world *world, uint32_t client)
{
    struct streams *work = state;
    struct sim_client *record = &work->check.clients->all[client];
    uint32_t index = client - work->check.clients->observers;
    if (index >= STREAMS_VISITORS)
        return;
    struct stay *stay = &work->stays[index];
    bool is_new =
        stay->visit != record->visit || stay->epoch != record->epoch || stay->node != record->node;
    if (is_new || stay->has_lost_messages)
        forget_work(work, world, client);
    *stay = (struct stay){.visit = record->visit, .epoch = record->epoch, .node = record->node};
    if (is_new)
        record->held = record->asked = 0;
    if (index < STREAMERS && record->held == 0)
        sim_clients_register_as(work->check.clients, world, client, KIND_REGISTER, 0,
                                &(struct registration){.kind = HANDLER_REQUEST,
                                                       .path = span_text(sim_clients_paths[0]),
                                                       .concurrency = (uint16_t)work->concurrency});
}

static void on_heard(void *state, struct world *, uint32_t client, const struct message *message)
{
    struct streams *work = state;
    uint32_t index = client - work->check.clients->observers;
    if (index >= STREAMS_VISITORS)
        return;
    work->stays[index].has_lost_messages |= sim_clients_is_lossy(message);
    work->stays[index].must_move |= message->kind == KIND_MOVE;
}

/* Breaks the line now, and loses the message that is under way. */
static void on_message(void *state, struct world *world, uint32_t client)
{
    struct streams *work = state;
    struct sim_clients *clients = work->check.clients;
    if (client < clients->observers || clients->all[client].state != CLIENT_OPEN)
        return;
    if (work->cut_after > 0 ? --work->cut_after == 0
                            : !clients->is_quiet && movers_draw(world, work->cut_one_in) == 0)
        sim_clients_break(clients, world, client,
                          work->is_probing ? LINE_CLOSED
                                           : (enum line_break)movers_draw(world, LINE_BREAKS));
}

/* A visitor has only one connection, so it closes that before it resumes its session elsewhere. */
static void reconnect(struct streams *work, struct world *world, uint32_t client)
{
    struct sim_clients *clients = work->check.clients;
    const struct sim_client *record = &clients->all[client];
    struct stay *stay = &work->stays[client - clients->observers];
    const struct world_node *home = &world->nodes[record->node];
    if (stay->must_move && record->state == CLIENT_OPEN) {
        uint32_t node = movers_draw_node(world, record->node);
        sim_clients_break(clients, world, client, LINE_CLOSED);
        if (node != UINT32_MAX && record->state == CLIENT_APART)
            sim_clients_resume(clients, world, client, node);
    } else if (record->state == CLIENT_APART && world_is_running(world, record->node) &&
               !home->is_apart && !home->was_told_to_stop && record->node != world->spare &&
               (work->is_probing || movers_draw(world, 40) == 0)) {
        sim_clients_resume(clients, world, client, record->node);
    }
    stay->must_move = false;
}

static void alarm(void *state, struct world *world, uint32_t client)
{
    struct streams *work = state;
    if (client >= work->check.clients->observers && !work->is_probing)
        movers_alarm(work->check.clients, world, client);
}

static void on_tick(void *state, struct world *world, uint32_t timer)
{
    struct streams *work = state;
    struct sim_clients *clients = work->check.clients;
    for (uint32_t i = 0; i < STREAMS_VISITORS; i++)
        reconnect(work, world, clients->observers + i);
    sim_streamers_tick(&work->streamers, world);
    check_streams_tick(&work->check, world);
    if (!clients->is_quiet && movers_draw(world, work->pause_ms) < TICK_MS)
        send_load(work, world);
    clients_wake_in(world, timer, TICK_MS);
}

/* ---- in quiet --------------------------------------------------------------------------------*/

/* Waits until no caller and no worker has a stream left. */
static void await_ends(struct streams *work, struct world *world)
{
    uint32_t open = 0, running = 0;
    for (uint32_t ms = 0; ms < SETTLE_MS && !world_has_failed(world); ms += MOVERS_STEP_MS) {
        open = check_streams_find_open(&work->check);
        running = 0;
        for (const struct streamer *at = work->streamers.all; at < work->streamers.all + STREAMERS;
             at++)
            running = at->count > 0 ? at->jobs[0].plan.number : running;
        if (open == 0 && running == 0)
            return;
        world_run_ms(world, MOVERS_STEP_MS);
    }
    fail_unless_forged(work->check.faults, world, "endings",
                       open != 0 ? "stream %u has no end" : "the job of stream %u is left waiting",
                       open != 0 ? open : running);
}

static void expect_success(struct streams *work, struct world *world, struct stream_call call)
{
    uint32_t number = check_streams_call(&work->check, world, call);
    await_ends(work, world);
    const struct stream_call *ended = &work->check.calls[number - 1];
    if (!ended->has_ended || ended->outcome != ERROR_OK)
        fail_unless_forged(work->check.faults, world, "endings",
                           "stream %u fails after %u pieces, although nothing was lost", number,
                           ended->received);
}

static void probe(void *state, struct world *world)
{
    struct streams *work = state;
    const struct movers movers = {.clients = work->check.clients, .name = "endings"};
    movers_come_home(&movers, world);
    work->is_probing = true;
    await_ends(work, world);
    movers_come_home(&movers, world);
    world_run_ms(world, 3000); /* until all nodes know the workers, and reach them */
    struct stream_call call = draw_call(work, world);
    call.plan = (struct stream_plan){.pieces = 3, .piece_bytes = 3000};
    call.window = 2000;
    call.timeout_ms = 3000;
    call.is_idempotent = false;
    call.pause_after = 1;
    call.pause_ms = 7000;
    expect_success(work, world, call);
    call.pause_ms = 0;
    for (uint32_t at = 1; at <= CUT_MESSAGES && !world_has_failed(world); at++) {
        work->cut_after = at;
        expect_success(work, world, call);
        work->cut_after = 0;
        movers_come_home(&movers, world);
    }
    work->is_probing = false;
}

static void *create(struct world *world, const struct faults *faults, struct sim_clients *clients)
{
    if (world->subject != SUBJECT_STREAMS)
        return nullptr;
    struct streams *work = calloc(1, sizeof *work);
    require(work != nullptr);
    check_streams_init(&work->check, faults, clients);
    sim_streamers_init(&work->streamers, clients);
    work->pause_ms = 40U << movers_draw(world, 4);
    work->cut_one_in = 30U << movers_draw(world, 8);
    work->concurrency = 4 * movers_draw(world, 3);
    sim_clients_watch(clients, (struct sim_clients_watcher){.state = work,
                                                            .on_heard = on_heard,
                                                            .on_open = on_open,
                                                            .on_over = on_over,
                                                            .on_said = on_message,
                                                            .on_coming = on_message});
    work->timer =
        clients_add_guests(world, 1, (struct clients_owner){.state = work, .on_due = on_tick});
    clients_wake_in(world, work->timer, TICK_MS);
    return work;
}

static void destroy(void *state)
{
    struct streams *work = state;
    if (work != nullptr)
        check_streams_clear(&work->check);
    free(work);
}

const struct concern workload_streams = {
    .subjects = SUBJECT_BIT(SUBJECT_STREAMS),
    .create = create,
    .destroy = destroy,
    .alarm = alarm,
    .probe = probe,
};
