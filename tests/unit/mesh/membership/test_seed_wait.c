/* test_seed_wait.c - how long a seed's refusal keeps a starting node unready. */
#include <criterion/criterion.h>

#include "mesh/membership/seed_wait.h"
#include "tests/unit/mesh/membership/world.h"

static const char seed[ADDRESS_BYTES_MAX + 1] = "10.0.0.1:7311";

/* Two members are refused by that many seeds, in that many rounds. */
static bool is_pair_refused(uint32_t expect, uint32_t seeds, uint32_t rounds)
{
    static const char others[][ADDRESS_BYTES_MAX + 1] = {"10.9.0.1:7311", "10.9.0.2:7311",
                                                         "10.9.0.3:7311"};
    struct world *world = world_new(2, 1);
    world->nodes[1].config.expect = expect;
    world_start_all(world);
    cr_assert(world_run_until(world, world_agrees, 5000));
    for (uint32_t round = 0; round < rounds; round++) {
        for (uint32_t i = 0; i < seeds; i++)
            seed_wait_refused(world->nodes[1].membership, others[i]);
        world_run_ms(world, 20000);
    }
    bool is_refused = membership_refusing_seed(world->nodes[1].membership) != NULL;
    world_destroy(&world);
    return is_refused;
}

Test(seed_wait, refused_nodes_do_not_end_their_wait_by_joining_each_other)
{
    cr_assert(is_pair_refused(3, 2, 2));
    cr_assert_not(is_pair_refused(3, 2, 1), "the seeds may have stopped during a handshake");
    cr_assert_not(is_pair_refused(3, 1, 2), "a single seed with a wrong key stops no cluster");
    cr_assert_not(is_pair_refused(2, 2, 2), "all expected members are here");
    cr_assert(is_pair_refused(1, 2, 2), "the default of expect says nothing about the size");
    cr_assert(is_pair_refused(2, 3, 2), "the cluster that refuses them is the larger one");
    cr_assert_not(is_pair_refused(1, 1, 2));
}

/* Three seeds refuse node 1. One of the two nodes has the other as its seed. */
static bool is_refused_beside(uint32_t joiner, bool is_other_ready)
{
    static const char others[][ADDRESS_BYTES_MAX + 1] = {"10.9.0.1:7311", "10.9.0.2:7311",
                                                         "10.9.0.3:7311"};
    struct world *world = world_new(2, 1);
    world_seed(world, joiner, (const uint32_t[]){1 - joiner}, 1);
    world_seed(world, 1 - joiner, (const uint32_t[]){1 - joiner}, 1);
    world_start_all(world);
    cr_assert(world_run_until(world, world_agrees, 5000));
    if (is_other_ready)
        membership_set_ready(world->nodes[0].membership);
    for (uint32_t round = 0; round < 2; round++) {
        for (uint32_t i = 0; i < 3; i++)
            seed_wait_refused(world->nodes[1].membership, others[i]);
        world_run_ms(world, 20000);
    }
    bool is_refused = membership_refusing_seed(world->nodes[1].membership) != nullptr;
    world_destroy(&world);
    return is_refused;
}

Test(seed_wait, refusals_end_only_when_a_seed_leads_to_a_ready_member)
{
    cr_assert_not(is_refused_beside(1, true));
    cr_assert(is_refused_beside(1, false));
    cr_assert(is_refused_beside(0, true), "that member has only joined the refused node");
}

Test(seed_wait, a_refused_node_does_not_end_the_wait_of_a_later_one)
{
    static const char refusers[][ADDRESS_BYTES_MAX + 1] = {"10.9.0.1:7311", "10.9.0.2:7311"};
    struct world *world = world_new(3, 1);
    world_seed(world, 2, (const uint32_t[]){0, 1}, 2);
    world_start(world, 1);
    for (int round = 0; round < 2; round++) {
        seed_wait_refused(world->nodes[1].membership, refusers[0]);
        seed_wait_refused(world->nodes[1].membership, refusers[1]);
        world_run_ms(world, 3000);
    }
    world_start(world, 2);
    cr_assert(world_run_until(world, world_agrees, 1000));
    world_run_ms(world, 1000);
    cr_assert(membership_awaits_seeds(world->nodes[2].membership));
    world_destroy(&world);
}

Test(seed_wait, a_refusal_lasts_only_if_a_later_attempt_repeats_it)
{
    struct world *world = world_new(2, 1);
    world_seed(world, 1, (const uint32_t[]){0}, 1);
    world_start(world, 1);
    struct membership *membership = world->nodes[1].membership;
    seed_wait_refused(membership, seed);
    seed_wait_refused(membership, seed); /* two seeds stop together */
    world_run_ms(world, 4000);
    cr_assert_str_eq(membership_refusing_seed(membership), seed);
    world_run_ms(world, 4000);
    cr_assert_null(membership_refusing_seed(membership));

    seed_wait_refused(membership, seed);
    world_run_ms(world, 3000);
    seed_wait_refused(membership, seed);
    world_run_ms(world, 120000);
    cr_assert_not_null(membership_refusing_seed(membership), "although the seed is silent now");

    world_start(world, 0);
    cr_assert(world_run_until(world, world_agrees, 5000));
    cr_assert_null(membership_refusing_seed(membership));
    seed_wait_refused(membership, seed);
    cr_assert_null(membership_refusing_seed(membership), "it has a member");
    world_destroy(&world);
}
