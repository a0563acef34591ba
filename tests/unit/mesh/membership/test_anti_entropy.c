/* test_anti_entropy.c - repair of updates that gossip missed. */
#include <criterion/criterion.h>

#include "mesh/membership/internal.h"
#include "tests/unit/mesh/membership/world.h"

/* Adds a member to one node's table without gossiping it. Returns its instance. */
static uint64_t add_silently(struct world *world, uint32_t node, uint32_t number)
{
    struct members *members = &world->nodes[node].membership->members;
    const struct member_record record = world_stranger(world, number);
    members_set(members, members_add(members, &record), MEMBER_ALIVE, record.incarnation);
    return record.instance;
}

Test(anti_entropy, one_ping_repairs_a_large_table_within_two_sync_intervals)
{
    enum { MEMBERS = 280 };
    struct world *world = world_new(2, 1);
    for (uint32_t node = 0; node < 2; node++) {
        world->nodes[node].config.gossip.period_ms = 60000; /* the others are never probed */
        world->nodes[node].config.gossip.members_max = 10000;
    }
    world_start_all(world);
    cr_assert(world_run_until(world, world_agrees, 3000));
    world_run_ms(world, 2000);
    for (uint32_t number = 0; number < MEMBERS; number++) {
        add_silently(world, 0, number);
        add_silently(world, 1, number);
    }
    uint64_t missed = add_silently(world, 1, MEMBERS);
    struct membership *behind = world->nodes[0].membership;
    probe_now(behind, members_find(&behind->members, world_instance(world, 1)));
    world_run_ms(world, 500);
    cr_assert_null(membership_find(behind, missed));
    world_run_ms(world, 2 * world->nodes[0].config.gossip.sync_ms - 500);
    cr_assert_not_null(membership_find(behind, missed));
    world_destroy(&world);
}
