/* scope.h - ties waivers to the sessions and the message that an obligation concerns.
 * A checker builds the scope of its obligation and asks for a waiver. Failures outside the scope
 * excuse nothing, however many there are.
 * Memory: scopes are values. */
#ifndef WEFT_TESTS_SIM_CHECKERS_DEVICES_SCOPE_H
#define WEFT_TESTS_SIM_CHECKERS_DEVICES_SCOPE_H

#include "tests/sim/checkers/devices/holders.h"

struct scope {
    uint64_t since_ns;
    uint32_t nodes;     /* that have handled the message or hosted one of the sessions */
    bool has_lost_node; /* one was lost with that state, or started without the cluster's */
};

struct scope scope_of_nodes(const struct fleet *fleet, uint32_t nodes, uint64_t since_ns);
struct scope scope_of_session(const struct fleet *fleet, const struct device *device,
                              uint64_t since_ns);

/* Returns the scope of a session and the nodes that have had a replica of it. One that missed the
 * session's end can bring it and its inbox back. */
struct scope scope_with_replicas(const struct fleet *fleet, const struct device *device,
                                 uint64_t since_ns);

/* Returns the scope of a message, its publisher's session and this subscriber's. */
struct scope scope_of_delivery(const struct fleet *fleet, const struct device *device,
                               const struct entry *entry);

void scope_add_nodes(struct scope *scope, const struct fleet *fleet, uint32_t nodes);
void scope_add_session(struct scope *scope, const struct fleet *fleet, const struct device *device);

/* Returns whether several failures may have destroyed all copies of something in the scope. */
bool scope_is_damaged(const struct fleet *fleet, struct scope scope);

/* Each of the following returns a waiver or WAIVER_NONE, and waives more than the one before. */

/* For failures that overlap, as in a storm. A single, clean partition has no waiver. */
enum waiver scope_overlap_waiver(const struct fleet *fleet, struct scope scope);

/* Also for a partition in which clients may have reached both sides. */
enum waiver scope_division_waiver(const struct fleet *fleet, struct scope scope);

/* Also for a node that is unplugged together with its clients. */
enum waiver scope_split_waiver(const struct fleet *fleet, struct scope scope);

/* Also for an impaired node or link. */
enum waiver scope_impairment_waiver(const struct fleet *fleet, struct scope scope);

/* Also for a single loss. */
enum waiver scope_trouble_waiver(const struct fleet *fleet, struct scope scope);

#endif
