/* bad_links.c - runs rounds of broken, lossy and slow links under writes. */
#include "tests/sim/workloads/links/bad_links.h"

#include <stdlib.h>

#include "mesh/base/require.h"
#include "mesh/base/timer_wheel.h"
#include "tests/sim/checkers/check_step_outs.h"

enum {
    START_MS = 5000,
    FAULT_MS = 45000,
    RECOVERY_MS = 20000,
    SETTLE_MS = 16000, /* TCP has given up every stalled connection by then */
    CHECKED_MS = 3000,
    LOSS_PERMILLE = 50,
};

enum trouble { ANY_LINKS, ALL_LINKS, LOSS, SATURATION, STARVATION, TROUBLES };

struct bad_links {
    struct world *world;
    struct node_writers writers;
    struct check_step_outs check;
    uint8_t faults[2 * NODE_WRITERS_NODES_MAX * NODE_WRITERS_NODES_MAX];
};

static uint32_t draw(struct world *world, uint32_t below)
{
    return (uint32_t)random_below(&world->random[STREAM_PHASES], below);
}

/* The faults of a pair's four connections: gossip and forward from the first node, then to it. */
struct pattern {
    uint8_t faults[4];
};

static struct pattern draw_pattern(struct world *world)
{
    struct pattern pattern = {{0}};
    uint32_t connections = 1 + draw(world, 15);
    for (uint32_t i = 0; i < 4; i++) {
        uint32_t kinds = i % 2 == 0 ? PATH_DROPS_LARGE - 1 : PATH_DROPS_LARGE; /* gossip is small */
        if ((connections >> i & 1) != 0)
            pattern.faults[i] = (uint8_t)(1 + draw(world, kinds));
    }
    return pattern;
}

static void break_pair(struct bad_links *run, uint32_t one, uint32_t other, struct pattern pattern)
{
    struct world *world = run->world;
    for (uint32_t i = 0; i < 4; i++)
        run->faults[network_path(world, i < 2 ? one : other, i < 2 ? other : one,
                                 i % 2 == 0 ? CHANNEL_GOSSIP : CHANNEL_FORWARD)] =
            pattern.faults[i];
    run->check.broken[one] |= 1U << other;
    run->check.broken[other] |= 1U << one;
    world_note(world,
               "links: %s to %s has gossip fault %u and forward fault %u, and back %u and %u",
               world->nodes[one].name, world->nodes[other].name, pattern.faults[0],
               pattern.faults[1], pattern.faults[2], pattern.faults[3]);
}

static void repair_links(struct bad_links *run)
{
    struct world *world = run->world;
    memset(run->faults, 0, sizeof run->faults);
    world_heal(world);
    for (uint32_t node = 0; node < world->nodes_count; node++)
        world->nodes[node].downlink_bytes_per_s = 0;
    check_step_outs_return(&run->check);
    world_run_ms(world, SETTLE_MS + CHECKED_MS);
    check_step_outs_service(&run->check, world->now_ns - CHECKED_MS * MS_NS, UINT32_MAX);
    memset(run->check.broken, 0, sizeof run->check.broken);
}

static void run_bad_node(struct bad_links *run)
{
    struct world *world = run->world;
    uint32_t others = world->nodes_count - 1, bad = draw(world, world->nodes_count);
    uint32_t broken = others - draw(world, (others + 1) / 2), first = draw(world, others);
    uint64_t began_ns = world->now_ns;
    struct pattern pattern = draw_pattern(world);
    bool is_uniform = draw(world, 2) == 0;
    for (uint32_t i = 0; i < broken; i++)
        break_pair(run, bad, (bad + 1 + (first + i) % others) % world->nodes_count,
                   is_uniform ? pattern : draw_pattern(world));
    world_run_ms(world, FAULT_MS);
    if (others > 1)
        check_step_outs_service(&run->check, began_ns + RECOVERY_MS * MS_NS, bad);
    repair_links(run);
}

static void run_trouble(struct bad_links *run, enum trouble trouble)
{
    struct world *world = run->world;
    struct pattern pattern = draw_pattern(world);
    uint32_t percent = 10 + draw(world, 60);
    world_note(world, "links: trouble %d", (int)trouble);
    for (uint32_t node = 0; node < world->nodes_count; node++) {
        for (uint32_t other = 0; other < node; other++) {
            if (trouble == ALL_LINKS || (trouble == ANY_LINKS && draw(world, 100) < percent))
                break_pair(run, node, other, trouble == ALL_LINKS ? pattern : draw_pattern(world));
        }
        if (trouble == STARVATION)
            world_slow(world, node, (50 + 3 * percent) * MS_NS / world->nodes_count / 2);
    }
    if (trouble == LOSS)
        world->network.stall_permille = LOSS_PERMILLE;
    if (trouble == SATURATION) /* each node writes about 4,000 bytes a second */
        world->nodes[draw(world, world->nodes_count)].downlink_bytes_per_s =
            (uint64_t)world->nodes_count * (2000 + 30 * percent);
    world_run_ms(world, FAULT_MS);
    repair_links(run);
}

void bad_links_run(struct world *world)
{
    struct bad_links *run = calloc(1, sizeof *run);
    require(run != NULL && world->nodes_count <= NODE_WRITERS_NODES_MAX);
    run->world = world;
    world->path_faults = run->faults;
    if (draw(world, 2) == 0)
        world->min_members = world->nodes_count / 2 + 1;
    world_note(world, "links: min_members %u", world->min_members);
    check_step_outs_init(&run->check, world, &run->writers);
    for (uint32_t node = 0; node < world->nodes_count; node++)
        world_start(world, node);
    world_run_ms(world, START_MS);
    node_writers_start(&run->writers, world);
    world_run_ms(world, 1000 + draw(world, START_MS));
    run_bad_node(run);
    run_trouble(run, draw(world, 2) == 0 ? ANY_LINKS : (enum trouble)draw(world, TROUBLES));
    run->writers.is_paused = true;
    world_run_ms(world, CHECKED_MS);
    check_step_outs_data(&run->check);
    world->path_faults = NULL;
    free(run);
}
