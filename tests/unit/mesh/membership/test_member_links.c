/* test_member_links.c - a failed link between two live members is logged once on both sides, and
 * once more when it works again. Deaths, restarts and pauses are no failed links. */
#include <criterion/criterion.h>

#include "tests/unit/mesh/membership/world.h"

enum { ENOUGH_MS = 12000 }; /* a round in which every member is probed, and three sweeps */

static struct world *mesh_of(uint32_t count, uint64_t seed)
{
    struct world *world = world_new(count, seed);
    world_start_all(world);
    cr_assert(world_run_until(world, world_agrees, 3000));
    world_run_ms(world, 5000);
    return world;
}

static uint32_t said(const struct world *world, uint32_t node, enum mesh_notice_code code)
{
    return world->nodes[node].notices[code];
}

static uint32_t said_anywhere(const struct world *world, enum mesh_notice_code code)
{
    uint32_t times = 0;
    for (uint32_t i = 0; i < world->count; i++)
        times += said(world, i, code);
    return times;
}

static bool is_marked(struct world *world, uint32_t node, uint32_t of)
{
    return membership_find(world->nodes[node].membership, world_instance(world, of))
        ->is_link_failed;
}

static uint64_t gauge(const struct world *world, uint32_t node)
{
    return world->nodes[node].context.counters[COUNTER_links_failed];
}

/* Two nodes that cannot talk, in both directions or in one: only they log it, each once. */
static void cut_is_said_once(uint32_t count, uint64_t seed, bool is_one_way, bool breaks)
{
    struct world *world = mesh_of(count, seed);
    cr_assert_eq(said_anywhere(world, NOTICE_LINK_FAILED), 0);
    world_cut(world, 1, 2);
    if (!is_one_way)
        world_cut(world, 2, 1);
    if (breaks) {
        world_reset_links(world, 1, 2);
        world_reset_links(world, 2, 1);
    }
    world_run_ms(world, ENOUGH_MS);
    cr_assert_eq(said(world, 1, NOTICE_LINK_FAILED), 1);
    cr_assert_eq(said(world, 2, NOTICE_LINK_FAILED), 1);
    world_run_ms(world, 60000);
    cr_assert_eq(said_anywhere(world, NOTICE_LINK_FAILED), 2);
    cr_assert_eq(said_anywhere(world, NOTICE_LINK_RESTORED), 0);
    cr_assert(is_marked(world, 1, 2) && is_marked(world, 2, 1) && !is_marked(world, 0, 1));
    cr_assert(gauge(world, 0) == 0 && gauge(world, 1) == 1 && gauge(world, 2) == 1);
    world_heal(world);
    world_run_ms(world, ENOUGH_MS);
    cr_assert_eq(said(world, 1, NOTICE_LINK_RESTORED), 1);
    cr_assert_eq(said(world, 2, NOTICE_LINK_RESTORED), 1);
    cr_assert(!is_marked(world, 1, 2) && !is_marked(world, 2, 1));
    cr_assert(gauge(world, 1) == 0 && gauge(world, 2) == 0);
    cr_assert_eq(said_anywhere(world, NOTICE_LINK_FAILED), 2);
    cr_assert_eq(world_told_anywhere(world, MEMBER_EVENT_FAILED), 0);
    world_destroy(&world);
}

Test(member_links, a_cut_that_leaves_connections_standing_is_said_once_on_both_sides)
{
    cut_is_said_once(3, 1, false, false);
}

Test(member_links, a_cut_that_breaks_connections_is_said_once_on_both_sides)
{
    cut_is_said_once(4, 2, false, true);
}

Test(member_links, a_cut_in_one_direction_is_said_once_on_both_sides)
{
    cut_is_said_once(5, 3, true, true);
}

Test(member_links, a_cut_in_a_mesh_that_asks_by_rounds_is_said_once_on_both_sides)
{
    cut_is_said_once(9, 4, false, true);
}

Test(member_links, a_shut_forward_port_is_a_failed_link_to_all_others)
{
    struct world *world = world_new(4, 5);
    world->nodes[0].is_forward_shut = true; /* the seed, because a joiner would be refused */
    world_start_all(world);
    cr_assert(world_run_until(world, world_agrees, 3000));
    world_run_ms(world, ENOUGH_MS);
    for (uint32_t i = 0; i < 4; i++)
        cr_assert_eq(said(world, i, NOTICE_LINK_FAILED), i == 0 ? 3 : 1);
    world_destroy(&world);
}

Test(member_links, the_dead_and_the_restarted_have_no_failed_links)
{
    struct world *world = mesh_of(5, 6);
    world_kill(world, 1);
    world_vanish(world, 2);
    world_run_ms(world, ENOUGH_MS);
    world_start(world, 1);
    world_run_ms(world, ENOUGH_MS);
    world_stop(world, 3);
    world_run_ms(world, ENOUGH_MS);
    cr_assert_eq(said_anywhere(world, NOTICE_LINK_FAILED), 0);
    world_destroy(&world);
}

Test(member_links, a_node_that_slept_blames_no_link)
{
    struct world *world = mesh_of(5, 7);
    for (uint64_t ms = 1500; ms <= 12000; ms *= 2) {
        world_sleep(world, 3, ms);
        world_run_ms(world, ms + ENOUGH_MS);
    }
    cr_assert(world_agrees(world));
    cr_assert_eq(said_anywhere(world, NOTICE_LINK_FAILED), 0);
    world_destroy(&world);
}

Test(member_links, lost_frames_are_no_failed_link)
{
    struct world *world = mesh_of(8, 8);
    world->loss_percent = 10;
    world_run_ms(world, 300000);
    cr_assert_eq(said_anywhere(world, NOTICE_LINK_FAILED), 0);
    world_destroy(&world);
}
