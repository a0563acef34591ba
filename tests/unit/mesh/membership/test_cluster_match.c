/* test_cluster_match.c - a node with a disk finds its cluster again, and no other one. */
#include <criterion/criterion.h>

#include "tests/unit/mesh/membership/world.h"

enum { FOUNDER, ABSENT, STAYING, ADDED, NODES };
enum { SETTLE_MS = 5000, REDIALED_MS = 30000 };

static struct world *world;

/* Ends a node and keeps its state file, of which other seeds leave only the lineage. */
static void power_off(uint32_t node, bool changes_seeds)
{
    static char files[NODES][MESH_PEERS_BYTES_MAX + 1];
    char text[MESH_PEERS_BYTES_MAX + 1];
    text[membership_persist_peers(world->nodes[node].membership, text)] = '\0';
    world_kill(world, node);
    const char *kept = changes_seeds ? strrchr(text, '\n') + 1 : text;
    if (world->nodes[node].state != NULL)
        world->nodes[node].state = memcpy(files[node], kept, strlen(kept) + 1);
}

static void start(uint32_t node)
{
    world_start(world, node);
    world_run_ms(world, SETTLE_MS);
}

static void found_cluster(uint64_t seed, bool all_have_disks)
{
    world = world_new(NODES, seed);
    for (uint32_t node = 0; node < NODES; node++)
        world->nodes[node].state = all_have_disks || node == ABSENT ? "" : NULL;
    for (uint32_t node = 0; node < ADDED; node++)
        start(node);
    cr_assert(world_agrees(world));
}

/* What happens to the cluster while a member is away. Each subset is a case. */
enum {
    NO_DISKS = 1,        /* on the other nodes, so they cannot be in POWER_CUT */
    ROLLING_RESTART = 2, /* with other seeds */
    POWER_CUT = 4,       /* likewise */
    DISK_REPLACED = 8,
    EARLY_CLOCK = 16, /* on the added node when it starts */
    CASES = 32,
};

static void change_cluster(uint32_t changes)
{
    const uint32_t seeds[] = {STAYING, ADDED};
    world_seed(world, ADDED, seeds, 2);
    world_seed(world, STAYING, seeds, 2);
    world->wall_jump_ms = (changes & EARLY_CLOCK) != 0 ? -60000 : 0;
    start(ADDED);
    world->wall_jump_ms = 0;
    for (uint32_t node = STAYING; node < NODES && (changes & ROLLING_RESTART) != 0; node++) {
        power_off(node, true);
        start(node);
    }
    if ((changes & POWER_CUT) != 0) {
        power_off(STAYING, true);
        power_off(ADDED, true);
        start(ADDED);
        start(STAYING);
    }
    if ((changes & DISK_REPLACED) != 0) {
        world_kill(world, STAYING);
        world->nodes[STAYING].state = "";
        start(STAYING);
    }
}

Test(cluster_match, a_returning_member_joins_before_it_serves_whatever_has_changed)
{
    for (uint32_t changes = 0; changes < CASES; changes++) {
        if ((changes & NO_DISKS) != 0 && (changes & POWER_CUT) != 0)
            continue;
        found_cluster(changes, (changes & NO_DISKS) == 0);
        world_kill(world, FOUNDER);
        power_off(ABSENT, false);
        change_cluster(changes);
        start(ABSENT);
        cr_assert(world_agrees(world), "changes %u", changes);
        cr_assert_eq(world->nodes[ABSENT].notices[NOTICE_ALONE], 0, "changes %u", changes);
        world_destroy(&world);
    }
}

static void move_to_another_cluster(bool has_disks)
{
    found_cluster(1, true);
    world->nodes[ADDED].state = has_disks ? "" : NULL;
    world->nodes[ADDED].config.seeds = 0;
    start(ADDED);
    power_off(STAYING, true);
    world_seed(world, STAYING, &(uint32_t){ADDED}, 1);
    world_split(world, STAYING);
    start(STAYING);
    world_heal(world);
    world_run_ms(world, REDIALED_MS);
    cr_assert_eq(membership_alive(world->nodes[FOUNDER].membership), 2);
    cr_assert_eq(membership_alive(world->nodes[ADDED].membership), 2);
    cr_assert_gt(world->nodes[STAYING].notices[NOTICE_REFUSED_PEER], 0);
    world_destroy(&world);
}

Test(cluster_match, a_node_that_moves_to_another_cluster_does_not_unite_the_two)
{
    move_to_another_cluster(true);
    move_to_another_cluster(false);
}

/* Starts a node that becomes ready in time, as after topics.wait. */
static void serve(uint32_t node)
{
    start(node);
    membership_set_ready(world->nodes[node].membership);
    world_run_ms(world, SETTLE_MS);
}

static void restore(uint32_t node)
{
    if (world->nodes[node].membership != NULL)
        world_kill(world, node);
    world->nodes[node].state = "1";
}

static void found_cluster_with_seeds(uint64_t seed)
{
    const uint32_t seeds[] = {FOUNDER, ABSENT, STAYING};
    world = world_new(NODES, seed);
    for (uint32_t node = 0; node < NODES; node++) {
        world->nodes[node].state = "";
        world->nodes[node].config.expect = 3;
        world_seed(world, node, seeds, 3);
    }
    for (uint32_t node = 0; node < ADDED; node++)
        serve(node);
}

/* What else happens around a restore that ABSENT misses. Each subset is a case. */
enum {
    RESTORED_BEFORE = 1,
    CUT_OFF = 2,       /* instead of being down */
    RETURNS_FIRST = 4, /* at the next start of the restored nodes */
    NODE_ADDED = 8,    /* an empty one, whose clock is early */
    RESTORE_CASES = 16,
};

static void miss_restore(uint32_t changes)
{
    for (uint32_t node = 0; node < ADDED && (changes & RESTORED_BEFORE) != 0; node++)
        restore(node);
    for (uint32_t node = 0; node < ADDED && (changes & RESTORED_BEFORE) != 0; node++)
        serve(node);
    for (uint32_t node = 0; node < NODES; node++) {
        world_cut(world, node, ABSENT);
        world_cut(world, ABSENT, node);
    }
    if ((changes & CUT_OFF) == 0)
        power_off(ABSENT, false);
    restore(FOUNDER);
    restore(STAYING);
    serve(FOUNDER);
    serve(STAYING);
    if ((changes & RETURNS_FIRST) != 0) {
        power_off(FOUNDER, false);
        power_off(STAYING, false);
    }
    world_heal(world);
    if ((changes & CUT_OFF) == 0)
        start(ABSENT);
    if ((changes & RETURNS_FIRST) != 0) {
        serve(FOUNDER);
        serve(STAYING);
    }
}

Test(cluster_match, a_node_that_has_missed_a_restore_joins_only_without_its_files)
{
    for (uint32_t changes = 0; changes < RESTORE_CASES; changes++) {
        found_cluster_with_seeds(changes);
        miss_restore(changes);
        world_run_ms(world, REDIALED_MS);
        cr_assert_eq(membership_alive(world->nodes[FOUNDER].membership), 2, "changes %u", changes);
        cr_assert_eq(membership_alive(world->nodes[ABSENT].membership), 1, "changes %u", changes);
        cr_assert_not_null(strstr(world->nodes[ABSENT].last_refusal, "n1 has missed a restore"));
        world_kill(world, ABSENT);
        world->wall_jump_ms = (changes & NODE_ADDED) != 0 ? -3600000 : 0;
        if ((changes & NODE_ADDED) != 0)
            serve(ADDED);
        world->nodes[ABSENT].state = "";
        start(ABSENT);
        cr_assert(world_agrees(world), "changes %u", changes);
        world_destroy(&world);
    }
}

Test(cluster_match, a_restored_cluster_refuses_old_files_from_the_moment_it_is_ready)
{
    for (uint64_t seed = 0; seed < 8; seed++) {
        found_cluster_with_seeds(seed);
        power_off(ABSENT, false);
        restore(FOUNDER);
        restore(STAYING);
        start(FOUNDER);
        start(STAYING);
        membership_set_ready(world->nodes[FOUNDER].membership);
        membership_set_ready(world->nodes[STAYING].membership);
        start(ABSENT);
        world_run_ms(world, REDIALED_MS);
        cr_assert_eq(membership_alive(world->nodes[ABSENT].membership), 1, "seed %u",
                     (unsigned)seed);
        world_destroy(&world);
    }
}

Test(cluster_match, a_minority_of_restored_nodes_merges_and_so_does_a_late_shard)
{
    for (uint32_t restored = 0; restored < 1 << ADDED; restored++) {
        if (restored == (1 << FOUNDER | 1 << ABSENT))
            continue; /* they serve before the third one starts */
        found_cluster_with_seeds(restored);
        for (uint32_t node = 0; node < ADDED; node++) {
            power_off(node, false);
            if ((restored >> node & 1) != 0)
                restore(node);
        }
        for (uint32_t node = 0; node < ADDED; node++)
            serve(node);
        cr_assert(world_agrees(world), "restored %u", restored);
        world_destroy(&world);
    }
}
