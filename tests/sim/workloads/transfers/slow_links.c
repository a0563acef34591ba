/* slow_links.c - lets nodes join and return over a limited link, under writes. */
#include "tests/sim/workloads/transfers/slow_links.h"

#include <inttypes.h>
#include <stdlib.h>

#include "mesh/base/require.h"
#include "mesh/base/timer_wheel.h"
#include "tests/sim/checkers/check_transfers.h"

enum {
    ROUNDS = 3,
    WRITER_NODE = 0,
    LIMIT_MS = 60000,
    SETTLE_MS = 5000, /* the entries of a lost node are adopted by then */
    ABSENCE_MS_MAX = 20000,
    VALUE_BYTES_MAX = 1000000,
    STORED_BYTES_MAX = 8000000,
    RING_BYTES_MAX = 2 * 1024 * 1024,
    LINK_BYTES_PER_S_MIN = 50000, /* gossip stays a small part of it */
    TRANSFER_S_MAX = 30,          /* for all data on an otherwise idle link */
    VALUE_S_MAX = 4,              /* likewise, for one value */
    DELAY_MS_MAX = 25,
};

enum cause { JOIN, JOIN_WITH_RESET, JOIN_WITH_CRASH, PARTITION, PAUSE, CAUSES };

struct slow_links {
    struct world *world;
    struct steady_writer writer;
    struct check_transfers check;
    uint32_t ring_bytes;
};

static uint32_t draw(struct world *world, uint32_t below)
{
    return (uint32_t)random_below(&world->random[STREAM_PHASES], below);
}

/* Draws a size up to `most`. Each of so many powers of two below it is equally likely. */
static uint32_t draw_size(struct world *world, uint32_t most, uint32_t powers)
{
    uint32_t size = most >> draw(world, powers);
    return size - draw(world, size / 2);
}

static uint32_t at_least(uint32_t value, uint32_t least)
{
    return value < least ? least : value;
}

static void set_ring(void *state, struct mesh_config *config)
{
    config->topic_ring_bytes = ((const struct slow_links *)state)->ring_bytes;
}

static void draw_cluster(struct slow_links *run)
{
    struct world *world = run->world;
    struct steady_writer *writer = &run->writer;
    writer->value_bytes = draw_size(world, VALUE_BYTES_MAX, draw(world, 4) == 0 ? 1 : 12);
    writer->topics = at_least(draw_size(world, STORED_BYTES_MAX, 3) / writer->value_bytes, 3);
    if (writer->topics > STEADY_WRITER_TOPICS_MAX)
        writer->topics = STEADY_WRITER_TOPICS_MAX;
    writer->hot_topics = draw(world, 4) == 0 ? 3 : writer->topics;
    writer->append_percent = 50 * draw(world, 3);
    run->ring_bytes = draw(world, 4) == 0 ? 0 : draw_size(world, RING_BYTES_MAX, 5);
    world->set_limits = set_ring;
    world->limits_state = run;
    if (draw(world, 2) == 0)
        world->network.delay_ns = (1 + draw(world, DELAY_MS_MAX)) * MS_NS;
    if (draw(world, 2) == 0 && world->nodes_count > 2)
        world->min_members = world->nodes_count / 2 + 1;
    world_note(world,
               "transfer: %u topics of %u bytes, %u hot, %u %% appends, ring %u, delay %" PRIu64
               " ms, min_members %u",
               writer->topics, writer->value_bytes, writer->hot_topics, writer->append_percent,
               run->ring_bytes, world->network.delay_ns / MS_NS, world->min_members);
}

static void draw_rates(struct slow_links *run, uint32_t node)
{
    struct world *world = run->world;
    struct steady_writer *writer = &run->writer;
    uint32_t rate = writer->topics * writer->value_bytes / (3 + draw(world, TRANSFER_S_MAX - 2));
    rate = at_least(rate, at_least(writer->value_bytes / VALUE_S_MAX, LINK_BYTES_PER_S_MIN));
    world->nodes[node].downlink_bytes_per_s = rate;
    writer->bytes_per_s = (uint64_t)rate * (draw(world, 2) == 0 ? 5 : draw(world, 5)) / 10;
    world_note(world, "transfer: the link to %s carries %u bytes/s, and writes are %" PRIu64,
               world->nodes[node].name, rate, writer->bytes_per_s);
}

static bool has_settled(struct world *world)
{
    for (uint32_t node = 0; node < world->nodes_count; node++) {
        if (world_is_running(world, node) && !world->nodes[node].is_ready)
            return false;
    }
    return world_agrees(world);
}

static void settle(struct world *world)
{
    if (!world_run_until(world, has_settled, LIMIT_MS))
        world_fail(world, "service", "the nodes do not form one ready cluster");
    world_run_ms(world, SETTLE_MS);
}

static void start_missing(struct world *world)
{
    for (uint32_t node = 0; node < world->nodes_count; node++) {
        if (!world_is_running(world, node))
            world_start(world, node);
    }
    settle(world);
}

static void change_paths(struct world *world, uint32_t node,
                         void (*change)(struct world *, uint32_t, uint32_t))
{
    for (uint32_t other = 0; other < world->nodes_count; other++) {
        if (other != node) {
            change(world, node, other);
            change(world, other, node);
        }
    }
}

/* Resets the connections of one source, or kills it if the cluster can do without it. */
static void disturb_join(struct world *world, uint32_t node, enum cause cause)
{
    uint32_t source = (node + 1 + draw(world, world->nodes_count - 1)) % world->nodes_count;
    world_run_ms(world, draw(world, SETTLE_MS));
    if (cause == JOIN_WITH_CRASH && source != WRITER_NODE &&
        world->nodes_count - 2 >= world->min_members) {
        world_note(world, "transfer: the source %s crashes", world->nodes[source].name);
        world_crash(world, source);
        return;
    }
    world_note(world, "transfer: the links of %s are reset", world->nodes[source].name);
    for (uint32_t link = 0; link < world->nodes[source].links.count / 2; link++)
        network_reset(world, source, link, CHANNEL_FORWARD);
}

static void run_join(struct slow_links *run, uint32_t node, enum cause cause)
{
    struct world *world = run->world;
    world_crash(world, node);
    settle(world);
    draw_rates(run, node);
    uint64_t failed = run->writer.failed, deaths = world_counter(world, COUNTER_deaths);
    world_note(world, "transfer: %s joins", world->nodes[node].name);
    world_start(world, node);
    if (cause != JOIN)
        disturb_join(world, node, cause);
    check_transfers_await(&run->check, node);
    /* The node sequences writes shortly before it is ready. A value that needs seconds on its link
     * can then time out, as it can at any slow member. */
    bool are_values_quick = run->writer.value_bytes <= world->nodes[node].downlink_bytes_per_s;
    if (cause == JOIN && are_values_quick && run->writer.failed > failed)
        world_fail(world, "undisturbed", "a write fails with %s while %s joins",
                   error_name(run->writer.last_failure), world->nodes[node].name);
    if (cause == JOIN && world_counter(world, COUNTER_deaths) > deaths)
        world_fail(world, "undisturbed", "a member is declared dead while %s joins",
                   world->nodes[node].name);
}

static void run_return(struct slow_links *run, uint32_t node, enum cause cause)
{
    struct world *world = run->world;
    uint32_t absence_ms = 1 + draw(world, ABSENCE_MS_MAX);
    draw_rates(run, node);
    world_note(world, "transfer: %s is %s for %u ms", world->nodes[node].name,
               cause == PAUSE ? "paused" : "cut off", absence_ms);
    if (cause == PAUSE)
        world_pause(world, node, absence_ms, false);
    else
        change_paths(world, node, world_cut);
    world_run_ms(world, absence_ms);
    if (cause == PARTITION)
        change_paths(world, node, world_mend);
    check_transfers_await(&run->check, node);
}

static void run_round(struct slow_links *run)
{
    struct world *world = run->world;
    uint32_t node = 1 + draw(world, world->nodes_count - 1);
    enum cause cause = (enum cause)draw(world, CAUSES);
    start_missing(world);
    if (cause < PARTITION)
        run_join(run, node, cause);
    else
        run_return(run, node, cause);
    world_run_ms(world, draw(world, SETTLE_MS));
    check_transfers_await(&run->check, node); /* it also gets what was written meanwhile */
    run->writer.bytes_per_s = 0;
    check_transfers_compare(&run->check, node);
    world->nodes[node].downlink_bytes_per_s = 0;
}

void slow_links_run(struct world *world)
{
    struct slow_links *run = calloc(1, sizeof *run);
    require(run != NULL && world->nodes_count >= 2);
    run->world = world;
    draw_cluster(run);
    check_transfers_init(&run->check, world, &run->writer, WRITER_NODE);
    start_missing(world);
    steady_writer_start(&run->writer, world, WRITER_NODE);
    for (int round = 0; round < ROUNDS && !world_has_failed(world); round++)
        run_round(run);
    free(run);
}
