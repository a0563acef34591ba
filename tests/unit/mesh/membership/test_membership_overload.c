/* test_membership_overload.c - tests that slow nodes are neither declared dead nor given up as
 * seeds. */
#include <criterion/criterion.h>

#include "mesh/session_timeouts.h"
#include "tests/unit/mesh/membership/world.h"

static struct world *world;

static void tear_down(void)
{
    world_destroy(&world);
}

TestSuite(overload, .fini = tear_down);

static void start(uint32_t nodes)
{
    world = world_new(nodes, 7);
    world_start_all(world);
    cr_assert(world_run_until(world, world_agrees, 10000));
    world_run_ms(world, 5000);
}

/* Returns how long node 0 takes to declare node 1 dead, while `disturb` runs every 100 ms. */
static uint64_t time_to_death_ms(void (*disturb)(void))
{
    uint64_t ms = 0;
    world_vanish(world, 1);
    for (; world_state(world, 0, 1) != MEMBER_DEAD && ms < 60000; ms += 100) {
        if (disturb != NULL)
            disturb();
        world_run_ms(world, 100);
    }
    return ms;
}

static void receive_other_frame(void)
{
    const struct link *link = links_next(world->nodes[0].context.links, NULL);
    for (; link != NULL; link = links_next(world->nodes[0].context.links, link))
        (void)links_note_frame(world->nodes[0].context.links,
                               &(struct envelope){.sender = link->instance}, 0);
}

static void be_late(void)
{
    struct context *context = &world->nodes[0].context;
    lateness_note(&context->lateness, context->now_ns, 5000 * MS_NS);
}

Test(overload, any_frame_extends_a_probe_but_a_member_that_never_answers_still_dies)
{
    start(2);
    uint64_t usual_ms = time_to_death_ms(NULL);
    world_destroy(&world);
    start(2);
    uint64_t ms = time_to_death_ms(receive_other_frame);
    cr_assert(ms > usual_ms && ms <= usual_ms + 1000, "%u, %u", (unsigned)usual_ms, (unsigned)ms);
}

Test(overload, stretches_detection_within_the_bound_that_sessions_rely_on)
{
    start(2);
    uint64_t ms = time_to_death_ms(be_late);
    cr_assert(ms > 9000 && ms <= 15000, "%u ms", (unsigned)ms);
}

static void run_late(uint64_t ms)
{
    for (; ms >= 100; ms -= 100) {
        be_late();
        world_run_ms(world, 100);
    }
}

static uint32_t count_dead(void)
{
    uint32_t dead = 0;
    for (uint32_t node = 1; node < world->count; node++)
        dead += world_state(world, 0, node) == MEMBER_DEAD;
    return dead;
}

Test(overload, the_members_behind_one_cut_still_count_as_one_loss)
{
    enum { FIRST_MS_MAX = 4500 + 4500 + 9000 }; /* as for a node with the worst local health */
    start(12);
    run_late(10000);
    cr_assert_eq(context_stretch(&world->nodes[0].context), 9);
    world_split(world, 1);
    for (uint64_t ms = 0; count_dead() == 0; ms += 100) {
        cr_assert_leq(ms, FIRST_MS_MAX);
        run_late(100);
    }
    run_late(PAUSE_PARTITION_MS - 100);
    cr_assert_eq(count_dead(), world->count - 1);
}

Test(overload, kills_no_member_when_all_answers_take_seconds)
{
    start(12);
    for (world->delay_us = 100000; world->delay_us < 1500000; world->delay_us += 200000)
        world_run_ms(world, 1000);
    world_run_ms(world, 60000);
    cr_assert_eq(world_told_anywhere(world, MEMBER_EVENT_FAILED), 0);
}

Test(overload, is_not_inferred_from_distance)
{
    world = world_new(3, 7);
    world->delay_us = 150000;
    world_start_all(world);
    world_run_ms(world, 30000);
    cr_assert(world_agrees(world));
    cr_assert_eq(context_stretch(&world->nodes[0].context), 1);
}

Test(overload, a_joiner_waits_for_a_seed_that_stalls_during_the_handshake)
{
    world = world_new(2, 7);
    world->delay_us = 5000;
    world_start(world, 0);
    world_run_ms(world, 1000);
    world_start(world, 1);
    while (world->nodes[1].gossip_frames == 0)
        world_run_ms(world, 1);
    world_sleep(world, 0, 7000);
    cr_assert(world_run_until(world, world_agrees, 20000));
    cr_assert_eq(world->nodes[1].notices[NOTICE_ALONE], 0);
}

Test(overload, members_that_never_synchronize_delay_a_joiner_but_do_not_keep_it_out)
{
    world = world_new(3, 7);
    world_start(world, 0);
    world_start(world, 1);
    cr_assert(world_run_until(world, world_agrees, 3000));
    world->nodes[0].context.syncing = 10;
    world_start(world, 2);
    cr_assert(world_run_until(world, world_agrees, 3000));
    cr_assert_gt(world->nodes[0].context.counters[COUNTER_joins_deferred], 0);
}

Test(overload, a_waiting_joiner_whose_only_seed_crashes_joins_through_another_member)
{
    world = world_new(3, 7);
    world_start(world, 0);
    world_start(world, 1);
    cr_assert(world_run_until(world, world_agrees, 3000));
    world->nodes[0].context.syncing = 10;
    world_start(world, 2);
    world_run_ms(world, 30);
    cr_assert_gt(world->nodes[0].context.counters[COUNTER_joins_deferred], 0);
    cr_assert_eq(world_state(world, 1, 2), 0);
    world_kill(world, 0);
    cr_assert(world_run_until(world, world_agrees, 10000));
    cr_assert_eq(world->nodes[2].notices[NOTICE_ALONE], 0);
}

Test(overload, a_large_cluster_measures_outdated_clocks_without_waiting_for_a_round_of_probes)
{
    start(20);
    struct links *links = world->nodes[0].context.links;
    for (uint32_t node = 1; node < world->count; node++)
        links_of_instance(links, world_instance(world, node))->clock.measured_ms = 0;
    world_run_ms(world, 2000);
    for (uint32_t node = 1; node < world->count; node++)
        cr_assert_neq(links_of_instance(links, world_instance(world, node))->clock.measured_ms, 0);
}
