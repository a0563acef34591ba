/* check_bound.h - bounds how often one message is delivered, at every level and for groups (I122).
 * The other checkers ask whether a repeat has a cause. One cause must not explain any number of
 * repeats, so this bound has no waiver.
 * Memory: check_bound_clear frees it. */
#ifndef WEFT_TESTS_SIM_CHECKERS_DEVICES_CHECK_BOUND_H
#define WEFT_TESTS_SIM_CHECKERS_DEVICES_CHECK_BOUND_H

#include "tests/sim/workloads/devices/fleet.h"

void check_bound_init(struct fleet *fleet);
void check_bound_clear(struct fleet *fleet);

/* Records that a node has accepted the device's login. */
void check_bound_opened(struct fleet *fleet, const struct device *device);

/* Counts a delivery that is no replay, and fails if it exceeds the bound. */
void check_bound_received(struct fleet *fleet, const struct device *device,
                          const struct entry *entry, const struct delivery *delivery);

#endif
