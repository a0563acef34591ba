/* check_repeats.h - checks that a node applies a command once, and answers a repeat as the first
 * time (I13). It sees the commands and results between nodes.
 * Memory: check_repeats_clear frees it. */
#ifndef WEFT_TESTS_SIM_CHECKERS_CHECK_REPEATS_H
#define WEFT_TESTS_SIM_CHECKERS_CHECK_REPEATS_H

#include "tests/sim/simulator/faults.h"
#include "tests/sim/simulator/world.h"

struct repeat; /* one command at one node */

struct check_repeats {
    const struct faults *faults;
    struct repeat *commands; /* a hash table by asker, node and correlation */
    uint32_t count, capacity;
    uint64_t repeated; /* answers */
};

void check_repeats_init(struct check_repeats *check, struct world *world,
                        const struct faults *faults);
void check_repeats_clear(struct check_repeats *check);

#endif
