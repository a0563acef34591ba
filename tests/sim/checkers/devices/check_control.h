/* check_control.h - with --control, observers send commands to the devices' sessions, by id and by
 * filter. When a period ends, each reported result is compared with the sessions (I71, I72).
 * Memory: workload_devices.c owns it. All functions do nothing without --control. */
#ifndef WEFT_TESTS_SIM_CHECKERS_DEVICES_CHECK_CONTROL_H
#define WEFT_TESTS_SIM_CHECKERS_DEVICES_CHECK_CONTROL_H

#include "tests/sim/workloads/devices/fleet.h"

void check_control_init(struct fleet *fleet);
void check_control_clear(struct fleet *fleet);

/* With that probability, sends a command that concerns the device. Only twins are closed, because
 * no other checker expects their sessions to last. */
void check_control_act(struct fleet *fleet, const struct device *device, uint32_t percent);

/* Returns whether a command may have closed the device's current connection. */
bool check_control_may_have_closed(const struct fleet *fleet, const struct device *device);

/* Returns whether a controller may have given the device a role, which is in no permission. */
bool check_control_may_have_labeled(const struct fleet *fleet, const struct device *device);

void check_control_ask(struct fleet *fleet);
void check_control_heard(struct fleet *fleet, const struct message *message);
void check_control_settle(struct fleet *fleet);

#endif
