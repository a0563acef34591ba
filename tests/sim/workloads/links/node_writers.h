/* node_writers.h - a client at each node that keeps creating topics, and records the results.
 * Memory: the caller's; the world owns the connections. */
#ifndef WEFT_TESTS_SIM_WORKLOADS_LINKS_NODE_WRITERS_H
#define WEFT_TESTS_SIM_WORKLOADS_LINKS_NODE_WRITERS_H

#include "tests/sim/simulator/world.h"

/* Topics are named PREFIX/NUMBER. */
#define NODE_WRITERS_PREFIX "w/"

enum { NODE_WRITERS_NODES_MAX = 12, NODE_WRITERS_WRITES_MAX = 40000 };

struct node_writers {
    bool is_paused;
    uint32_t first_client, count;
    struct {
        bool is_connected, is_welcome;
        uint64_t answers;
    } clients[NODE_WRITERS_NODES_MAX];
    struct node_write {
        uint64_t sent_ns;
        uint32_t node;
        bool is_acknowledged;
    } writes[NODE_WRITERS_WRITES_MAX];
};

/* The world must have its other clients already. */
void node_writers_start(struct node_writers *writers, struct world *world);

#endif
