#include "tests/sim/simulator/clocks.h"

enum { MILLION = 1000000 };

static uint64_t speed_of(const struct sim_clock *clock)
{
    int64_t speed = clock->drift_ppm;
    return (uint64_t)(speed + MILLION);
}

uint64_t clocks_read_ns(const struct sim_clock *clock, uint64_t world_ns)
{
    if (world_ns <= clock->since_ns)
        return clock->base_ns;
    uint64_t passed_ns = world_ns - clock->since_ns, speed = speed_of(clock);
    return clock->base_ns + passed_ns / MILLION * speed + passed_ns % MILLION * speed / MILLION;
}

uint64_t clocks_reach_ns(const struct sim_clock *clock, uint64_t own_ns)
{
    if (own_ns <= clock->base_ns)
        return clock->since_ns;
    uint64_t left_ns = own_ns - clock->base_ns, speed = speed_of(clock);
    return clock->since_ns + left_ns / speed * MILLION +
           (left_ns % speed * MILLION + speed - 1) / speed;
}

void clocks_drift(struct sim_clock *clock, uint64_t world_ns, int32_t drift_ppm)
{
    if (world_ns > clock->since_ns) { /* else it stands, and starts at the new speed */
        clock->base_ns = clocks_read_ns(clock, world_ns);
        clock->since_ns = world_ns;
    }
    clock->drift_ppm = drift_ppm;
}

void clocks_stand(struct sim_clock *clock, uint64_t from_ns, uint64_t to_ns)
{
    clock->base_ns = clocks_read_ns(clock, from_ns);
    clock->since_ns = to_ns;
}
