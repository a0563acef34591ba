/* steady_writer.h - a client that stores topics and then changes them at a steady rate, without
 * waiting for the results. It sets, appends, removes and publishes.
 * Memory: the caller's; the world owns the connection. */
#ifndef WEFT_TESTS_SIM_WORKLOADS_TRANSFERS_STEADY_WRITER_H
#define WEFT_TESTS_SIM_WORKLOADS_TRANSFERS_STEADY_WRITER_H

#include "tests/sim/simulator/world.h"

/* Topics are named PREFIX/NUMBER. Only those with the second prefix are ever removed. */
#define STEADY_WRITER_LASTING "v/lasting"
#define STEADY_WRITER_PASSING "v/passing"
#define STEADY_WRITER_HISTORY "chat"

enum {
    STEADY_WRITER_TOPICS_MAX = 2000,
    STEADY_WRITER_ENTRY_BYTES = 200, /* what a write costs on a link besides its value, at most */
};

struct steady_writer {
    /* Set by the owner: */
    uint32_t topics, value_bytes; /* no value is larger */
    uint32_t hot_topics;          /* only the first ones are changed */
    uint32_t append_percent;
    uint64_t bytes_per_s; /* 0: it pauses */

    struct world *world;
    uint32_t client;
    uint64_t sent, answered;
    uint64_t failed; /* except those that a change of members refused, which clients repeat */
    enum error last_failure;
    uint32_t sizes[STEADY_WRITER_TOPICS_MAX];
};

/* Connects to a ready node, and runs the world until it has sent every topic. The world must have
 * its other clients already. */
void steady_writer_start(struct steady_writer *writer, struct world *world, uint32_t node);

#endif
