/* processors.h - lets the nodes share a few processors, as processes on one machine do. A node
 * handles its inputs in order, and the nodes that have any get equal shares of the processors.
 * Nodes must not restart or pause meanwhile.
 * Memory: processors_destroy frees the inputs that are still waiting. */
#ifndef WEFT_TESTS_SIM_SIMULATOR_PROCESSORS_H
#define WEFT_TESTS_SIM_SIMULATOR_PROCESSORS_H

#include "tests/sim/simulator/world.h"

/* Sets the number of processors, and the time that each input takes on one from now on. */
void processors_set(struct world *world, uint32_t count, uint64_t input_ns);
void processors_destroy(struct world *world);

/* Returns true if the node is busy, in which case the event is planned again when its turn comes.
 * Otherwise charges the node for it. */
bool processors_defer(struct world *world, const struct event_queue_event *event);

#endif
