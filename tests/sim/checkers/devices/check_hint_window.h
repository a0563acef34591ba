/* check_hint_window.h - a message that is lost because its session was unreachable for longer than
 * sessions.hint_window must be reported (I123). It reads only the nodes' logs and metrics.
 * Memory: check_hint_window_clear frees it. */
#ifndef WEFT_TESTS_SIM_CHECKERS_DEVICES_CHECK_HINT_WINDOW_H
#define WEFT_TESTS_SIM_CHECKERS_DEVICES_CHECK_HINT_WINDOW_H

#include "tests/sim/workloads/devices/fleet.h"

void check_hint_window_init(struct fleet *fleet);
void check_hint_window_clear(struct fleet *fleet);

/* Begins a verdict on the ledger, and checks that the metric covers what was logged. */
void check_hint_window_settle(struct fleet *fleet);

/* Returns WAIVER_HINT_WINDOW if the logs report the loss of this message for one of these devices,
 * which are bits, and otherwise WAIVER_NONE. Each counted message excuses one loss, so call it only
 * for a message that is missing and has no other waiver. */
enum waiver check_hint_window_excuse(struct fleet *fleet, uint32_t devices,
                                     const struct entry *entry);

#endif
