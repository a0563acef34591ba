/* habits.h - draws the devices of a seed, and decides what each does when its timer ends. */
#ifndef WEFT_TESTS_SIM_WORKLOADS_DEVICES_HABITS_H
#define WEFT_TESTS_SIM_WORKLOADS_DEVICES_HABITS_H

#include "tests/sim/workloads/devices/fleet.h"

/* Draws the devices and the nodes' settings, and starts the timers. */
void habits_draw(struct fleet *fleet);

/* Handles a device's timer; see struct clients_owner. */
void habits_on_due(void *state, struct world *world, uint32_t line);

/* Lets several devices publish and move at once, so that a failure meets them under way. */
void habits_rush(struct fleet *fleet);

/* Makes a device give up its session and open a new one. */
void habits_refresh(struct fleet *fleet, struct device *device);

#endif
