/* inventory.h - mirrors which messages and subscriptions each copy of a session holds, and reports
 * what a step of a node has added and deleted. Hint queues count as copies of their addressees.
 * Memory: inventory_destroy frees it. */
#ifndef WEFT_TESTS_SIM_CHECKERS_DEVICES_INVENTORY_H
#define WEFT_TESTS_SIM_CHECKERS_DEVICES_INVENTORY_H

#include "tests/sim/workloads/devices/fleet.h"

/* A message for a device, or one of its subscriptions. */
struct inventory_item {
    uint32_t number; /* of the message; 0: it is a subscription */
    uint8_t device;
    uint8_t slot; /* of the subscription, or of the message's group; 0 outside groups */
};

enum inventory_role { INVENTORY_HOST, INVENTORY_REPLICA, INVENTORY_FILE, INVENTORY_HINTS };

#define INVENTORY_NO_COPY UINT64_MAX /* an instance that no replica follows */

/* An item in one copy. */
struct inventory_holding {
    struct inventory_item item;
    uint32_t node;
    enum inventory_role role;
    struct session_id session;
    bool is_clean;             /* that session is not durable */
    bool is_overdue;           /* its expiry interval had passed without a login */
    uint64_t instance, handle; /* identify the copy */
    uint64_t stamp;            /* of a subscription's request; 0: it has none */
    uint64_t since_ns;         /* when the copy got the item, or its present role */
};

typedef void inventory_fn(struct fleet *fleet, const struct inventory_holding *holding);

struct inventory *inventory_new(struct fleet *fleet);
void inventory_destroy(struct inventory **inventory);

/* Compares a node's copies with the mirror. on_deleted runs once all of them are up to date. */
void inventory_update(struct inventory *inventory, uint32_t node, inventory_fn *on_added,
                      inventory_fn *on_deleted);

/* Forgets the copies of a node that ends, and then reports what they held. */
void inventory_forget(struct inventory *inventory, uint32_t node, inventory_fn *on_lost);

/* Returns the nodes that hold the item, apart from the replicas of the holding's own copy, which
 * will repeat its deletions. A group's message counts in the inbox of any member, and a
 * subscription only in the holding's session, the one that its client has used last, or a hosted
 * one that has taken it over. */
uint32_t inventory_find(const struct inventory *inventory, const struct inventory_holding *holding);

/* Returns whether a node hosts a session under the device's name that is not its last one. */
bool inventory_has_other_session(const struct inventory *inventory, uint32_t device);

#endif
