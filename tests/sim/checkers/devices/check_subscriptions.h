/* check_subscriptions.h - once the cluster is whole, every subscription that a client believes it
 * has receives messages (I120). No waiver excuses a lost message. A subscription is only not owed
 * any more if its last copy has crashed or expired; see check_deletions.h.
 * Memory: none of its own. */
#ifndef WEFT_TESTS_SIM_CHECKERS_DEVICES_CHECK_SUBSCRIPTIONS_H
#define WEFT_TESTS_SIM_CHECKERS_DEVICES_CHECK_SUBSCRIPTIONS_H

#include "tests/sim/workloads/devices/fleet.h"

/* Publishes to all subscriptions, and gives the verdicts. Unless one fails, the world is unchanged.
 *   is_ready  returns whether all devices are connected, and have the answers to their calls */
void check_subscriptions_probe(struct fleet *fleet, bool (*is_ready)(const struct fleet *));

#endif
