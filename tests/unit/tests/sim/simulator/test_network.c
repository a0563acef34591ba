/* test_network.c - tests the simulator's model of TCP. */
#include <criterion/criterion.h>

#include "mesh/loop/core.h"
#include "tests/sim/simulator/world.h"

static bool has_connection(const struct world *world, uint32_t from, uint32_t to)
{
    return admission_has_forward_connection(core_mesh(world->nodes[to].core)->admission,
                                            core_instance(world->nodes[from].core));
}

/* Otherwise repeated partitions would fill the admission table, and the node accept no peer. */
Test(network, keepalive_closes_half_open_connections)
{
    struct world *world = world_new(1, 2);
    world_start(world, 0);
    world_start(world, 1);
    world_run_ms(world, 10000);
    world_cut(world, 0, 1);
    world_cut(world, 1, 0);
    world_run_ms(world, 600000);
    cr_assert(has_connection(world, 0, 1) && has_connection(world, 1, 0));
    world_run_ms(world, 60000);
    cr_assert_not(has_connection(world, 0, 1) || has_connection(world, 1, 0));
    world_destroy(&world);
}
