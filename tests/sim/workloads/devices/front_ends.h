/* front_ends.h - does the daemon's part for MQTT connections: runs the real state machine of
 * daemon/mqtt/ between a device and its node's core. It freezes and ends with the node.
 * Memory: front_ends_destroy frees all. */
#ifndef WEFT_TESTS_SIM_WORKLOADS_DEVICES_FRONT_ENDS_H
#define WEFT_TESTS_SIM_WORKLOADS_DEVICES_FRONT_ENDS_H

#include "tests/sim/simulator/world.h"

struct front_ends *front_ends_new(uint32_t nodes);
void front_ends_destroy(struct front_ends **front_ends);

/* Returns whether this is a client's connection that speaks MQTT. */
bool front_ends_serve(const struct world *world, uint32_t connection);

/* Hands a frame of the core to the front end's thread. NULL: the core closes the connection. */
void front_ends_post(struct world *world, uint32_t node, uint32_t connection, const uint8_t *frame,
                     size_t bytes, uint64_t content);

/* Handles EVENT_FRONT_END, and the EVENT_FRAME and EVENT_CONNECTION_LOST of such a connection. */
void front_ends_due(struct world *world, const struct event_queue_event *event);

#endif
