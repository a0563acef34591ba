/* device.h - the protocol logic of a device, as a conforming MQTT client implements it: it resends
 * unanswered messages in order when it resumes a session, and processes a level 2 delivery once
 * until its release. It reports everything to the checkers.
 *
 *     AWAY -> [device_connect] -> CONNECTING -> accepted -> OPEN -> [device_leave], closed -> AWAY
 *
 * Output is buffered until device_flush. Memory: part of the fleet. */
#ifndef WEFT_TESTS_SIM_WORKLOADS_DEVICES_DEVICE_H
#define WEFT_TESTS_SIM_WORKLOADS_DEVICES_DEVICE_H

#include "tests/sim/workloads/devices/fleet.h"

/* Connects to a node. is_fresh discards the session; is_durable lets it outlive the connection. */
void device_connect(struct fleet *fleet, struct device *device, uint32_t node, bool is_fresh,
                    bool is_durable);

/* Ends the connection, or gives up the attempt. */
void device_leave(struct fleet *fleet, struct device *device, enum ending ending);

/* Publishes a message, unless too many are unanswered. Uses `path` to `ttl_ms` of the entry. */
void device_publish(struct fleet *fleet, struct device *device, struct entry entry);

void device_subscribe(struct fleet *fleet, struct device *device, uint32_t slot);
void device_unsubscribe(struct fleet *fleet, struct device *device, uint32_t slot);

/* Withholds acknowledgements, or credit, for a while. device_wake ends both. */
void device_stall(struct fleet *fleet, struct device *device, uint32_t ms, bool withholds_credit);
void device_wake(struct fleet *fleet, struct device *device);

void device_flush(struct fleet *fleet, struct device *device);

/* Returns whether a connection that the device has taken over is still open. */
bool device_has_old_line(const struct fleet *fleet, const struct device *device);

/* Closes the connection that the device left open in a takeover, if its node has not done so. */
void device_close_old_line(struct fleet *fleet, const struct device *device);

/* Handle a frame, and the end of a connection; see struct clients_owner. */
void device_on_frame(void *state, struct world *world, uint32_t line, struct span frame);
void device_on_lost(void *state, struct world *world, uint32_t line);

#endif
