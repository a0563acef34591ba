/* orphans.h - simulates closed connections whose last frames the kernel still sends. Behind a cut
 * these frames wait. When it ends they arrive on the old connection, beside frames of the new one.
 *
 *     closed behind a cut -> [try, again in 200..1000 ms] -- mended --> frames, end of connection
 *                                                         -- 15 s since the first loss --> lost
 *
 * Memory: frames belong to their event. */
#ifndef WEFT_TESTS_SIM_SIMULATOR_ORPHANS_H
#define WEFT_TESTS_SIM_SIMULATOR_ORPHANS_H

#include "tests/sim/simulator/event_queue.h"
#include "tests/sim/simulator/network.h"

/* Closes a link while its frames cannot leave. The first ones, which the kernel has, are tried
 * until until_ns. The link keeps its own copies. */
void orphans_leave(struct world *world, uint32_t node, const struct sim_link *link,
                   enum channel channel, uint64_t until_ns);

/* Handles EVENT_ORPHAN and takes over its frame. */
void orphans_step(struct world *world, struct event_queue_event event);

#endif
