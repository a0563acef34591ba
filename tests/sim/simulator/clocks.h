/* clocks.h - simulates the nodes' monotonic clocks: their time at an instant of the world, and
 * their speed. */
#ifndef WEFT_TESTS_SIM_SIMULATOR_CLOCKS_H
#define WEFT_TESTS_SIM_SIMULATOR_CLOCKS_H

#include <stdint.h>

struct sim_clock {
    uint64_t base_ns, since_ns; /* its own time, and the world's, when it was last set */
    int32_t drift_ppm;          /* millionths faster than the world's; above -1000000 */
};

/* Returns the clock's time at an instant of the world, which must not lie before the last
 * change. */
uint64_t clocks_read_ns(const struct sim_clock *clock, uint64_t world_ns);

/* Returns the world's time at which the clock will show at least own_ns. */
uint64_t clocks_reach_ns(const struct sim_clock *clock, uint64_t own_ns);

/* Changes the clock's speed from that instant on. */
void clocks_drift(struct sim_clock *clock, uint64_t world_ns, int32_t drift_ppm);

/* Stops the clock between two instants of the world, the first of them now. */
void clocks_stand(struct sim_clock *clock, uint64_t from_ns, uint64_t to_ns);

#endif
