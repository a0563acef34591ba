/* session_copies.h - records where the copies of each device's session were, and whether a login
 * could reach them. Unlike holders.h, it tells the sessions of one name apart.
 * Memory: session_copies_clear frees it. */
#ifndef WEFT_TESTS_SIM_CHECKERS_DEVICES_SESSION_COPIES_H
#define WEFT_TESTS_SIM_CHECKERS_DEVICES_SESSION_COPIES_H

#include "tests/sim/workloads/devices/fleet.h"

void session_copies_init(struct fleet *fleet);
void session_copies_clear(struct fleet *fleet);
void session_copies_sample(struct fleet *fleet);

/* Returns why the device's login may get a new session instead of its last one, or WAIVER_NONE. */
enum waiver session_copies_waiver(const struct fleet *fleet, const struct device *device);

/* Returns the absent nodes on which its host has assumed a copy since then. */
uint32_t session_copies_assigned(const struct fleet *fleet, const struct device *device,
                                 uint64_t since_ns);

/* Returns the running nodes that this one could not reach at some time since then. They include
 * the node itself if it was paused, slow or unplugged. */
uint32_t session_copies_unreachable(const struct fleet *fleet, uint32_t node, uint64_t since_ns);

/* Returns whether the node has been starting, or short of writes.min_members, since then. */
bool session_copies_was_unready(const struct fleet *fleet, uint32_t node, uint64_t since_ns);

#endif
