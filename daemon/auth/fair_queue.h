/* fair_queue.h - a queue of connections that also groups them by source address, so that a full
 * queue can drop from the address that has the most (as in stochastic fair queuing).
 * Memory: 24 KiB, valid and empty when zeroed. Addresses that collide share a group. */
#ifndef WEFT_DAEMON_AUTH_FAIR_QUEUE_H
#define WEFT_DAEMON_AUTH_FAIR_QUEUE_H

#include "common/list.h"
#include "daemon/base/address.h"

enum { FAIR_QUEUE_GROUPS = 1021 }; /* a prime; searching them takes about a microsecond */

struct fair_queue {
    struct list all; /* oldest first, like each group */
    struct list groups[FAIR_QUEUE_GROUPS];
};

struct fair_queue_node {
    struct fair_queue *queue; /* NULL: none */
    struct list *group;
    struct list_node in_all, in_group;
};

struct list *fair_queue_group(struct fair_queue *queue, const union socket_address *address);

void fair_queue_append(struct fair_queue *queue, struct fair_queue_node *node,
                       const union socket_address *address);

/* Removes the node from its queue, if it is in one. */
void fair_queue_remove(struct fair_queue_node *node);

/* Returns the largest group of a queue that is not empty; on a tie, that of the oldest node. */
const struct list *fair_queue_largest(const struct fair_queue *queue);

#endif
