#include "tests/sim/workloads/elastic/scenarios.h"

#include <criterion/criterion.h>

Test(scenarios, lose_nothing, .timeout = 600)
{
    for (unsigned seed = 0; seed <= 15; seed++) {
        struct world *world = world_new(seed, SCENARIOS_NODES);
        scenarios_run(world);
        cr_assert_not(world_has_failed(world), "seed %u fails: %s", seed, world->failed_check);
        world_destroy(&world);
    }
}
