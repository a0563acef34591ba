#include "tests/sim/simulator/latency.h"

#include "tests/sim/simulator/world.h"

uint64_t latency_least_ns(const struct world *world, uint32_t from, uint32_t to)
{
    const struct network_settings *set = &world->network;
    uint64_t mixed = (((uint64_t)from << 32 | to) + world->seed) * UINT64_C(0x9e3779b97f4a7c15);
    return set->delay_ns + (set->spread_ns == 0 ? 0 : (mixed >> 32) % set->spread_ns);
}

uint64_t latency_one_way_ns(struct world *world, uint32_t from, uint32_t to)
{
    uint64_t jitter_ns = world->network.jitter_ns;
    uint64_t jitter = jitter_ns == 0 ? 0 : random_below(&world->random[STREAM_NETWORK], jitter_ns);
    return latency_least_ns(world, from, to) + jitter;
}

uint64_t latency_round_trip_ns(struct world *world, uint32_t from, uint32_t to)
{
    return latency_one_way_ns(world, from, to) + latency_one_way_ns(world, to, from);
}
