/* settle.h - ends a period: waits until every device has what it is owed, and gives the
 * verdicts. */
#ifndef WEFT_TESTS_SIM_CHECKERS_DEVICES_SETTLE_H
#define WEFT_TESTS_SIM_CHECKERS_DEVICES_SETTLE_H

#include "tests/sim/workloads/devices/fleet.h"

/* All faults must have ended; nodes may be down. Devices that are asleep stay away unless
 * `wakes_all` is set, or their sessions may be damaged. */
void settle_period(struct fleet *fleet, bool wakes_all);

#endif
