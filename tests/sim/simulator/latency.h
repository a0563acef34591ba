/* latency.h - computes how long a frame takes between two hosts: the network's settings, and a
 * part that is the same for every frame of the pair. */
#ifndef WEFT_TESTS_SIM_SIMULATOR_LATENCY_H
#define WEFT_TESTS_SIM_SIMULATOR_LATENCY_H

#include <stdint.h>

struct world;

/* Returns the least time of every frame of this directed pair. */
uint64_t latency_least_ns(const struct world *world, uint32_t from, uint32_t to);

/* Draw the time of one frame, and of one frame each way. */
uint64_t latency_one_way_ns(struct world *world, uint32_t from, uint32_t to);
uint64_t latency_round_trip_ns(struct world *world, uint32_t from, uint32_t to);

#endif
