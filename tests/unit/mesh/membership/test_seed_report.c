/* test_seed_report.c - tests what a starting node logs about its seeds. */
#include <criterion/criterion.h>

#include "tests/unit/mesh/membership/world.h"

static struct world *world;

static void end_world(void)
{
    world_destroy(&world);
}

static void become_ready(struct membership *membership)
{
    membership_set_ready(membership);
    world_run_ms(world, 2000); /* its next input brings the notices out */
}

TestSuite(seed_report, .fini = end_world);

Test(seed_report, a_node_that_stays_alone_names_each_seed_once)
{
    world = world_new(3, 1);
    world_seed(world, 2, (const uint32_t[]){0, 1, 2}, 3);
    world_start(world, 2);
    world_run_ms(world, 40000);
    cr_assert_eq(world->nodes[2].notices[NOTICE_ALONE], 1);
    become_ready(world->nodes[2].membership);
    cr_assert_eq(world->nodes[2].notices[NOTICE_SEED_FAILED], 2, "but not its own address");
}

Test(seed_report, a_seed_that_is_a_member_is_never_named)
{
    world = world_new(3, 1);
    world_seed(world, 2, (const uint32_t[]){1, 0}, 2);
    world_start(world, 0);
    world_run_ms(world, 1000);
    world_start(world, 2);
    cr_assert(world_run_until(world, world_agrees, 1000));
    struct world_node *joiner = &world->nodes[2];
    cr_assert_str_eq(membership_silent_seed(joiner->membership), world->nodes[1].gossip);
    become_ready(joiner->membership);
    cr_assert_eq(joiner->notices[NOTICE_SEED_MISSING], 1);
    cr_assert_eq(joiner->notices[NOTICE_SEED_FAILED], 0);
}

Test(seed_report, a_name_without_addresses_is_named)
{
    world = world_new(2, 1);
    world->nodes[1].seeds[0][0] = '\0';
    world_start(world, 1);
    world_run_ms(world, 5000);
    become_ready(world->nodes[1].membership);
    cr_assert_eq(world->nodes[1].notices[NOTICE_SEED_FAILED], 1);
}

Test(seed_report, a_seed_that_stalls_does_not_blame_the_joiners_address)
{
    world = world_new(2, 1);
    world_start(world, 0);
    world_run_ms(world, 1000);
    world->nodes[1].is_unreachable = true; /* the seed does not get as far as connecting */
    world_start(world, 1);
    world_run_ms(world, 50);
    world_sleep(world, 0, 2300);
    world_run_ms(world, 2400);
    world->nodes[1].is_unreachable = false;
    cr_assert(world_run_until(world, world_agrees, 5000));
    cr_assert_eq(world->nodes[0].notices[NOTICE_REFUSED_PEER], 0);
}

Test(seed_report, no_seed_is_missing_once_the_last_one_has_joined)
{
    world = world_new(3, 1);
    for (uint32_t node = 0; node < 3; node++)
        world_seed(world, node, (const uint32_t[]){0, 1, 2}, 3);
    world_start(world, 0);
    world_run_ms(world, 4000);
    world_start(world, 1);
    world_run_ms(world, 4000);
    cr_assert(membership_lacks_seeds(world->nodes[0].membership));
    world_start(world, 2);
    cr_assert(world_run_until(world, world_agrees, 1000));
    cr_assert_not(membership_has_found_seeds(world->nodes[0].membership), "no lookup has shown it");
    cr_assert_not(membership_lacks_seeds(world->nodes[0].membership));
}
