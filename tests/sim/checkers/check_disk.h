/* check_disk.h - checks that topics survive on the nodes' disks (I52).
 * With --disks, nodes lose their power in quiet, one or all, while clients set and remove topics.
 * Whatever was confirmed 2 s before is there when clients are served again, or something newer.
 * Removed topics do not come back, also from a node that was away. What clients set after a restart
 * stays, also if a node comes later whose disk has newer topics than those that were there.
 * With --fsync, everything that was confirmed survives, even if one disk does not (I109).
 * Memory: none. */
#ifndef WEFT_TESTS_SIM_CHECKERS_CHECK_DISK_H
#define WEFT_TESTS_SIM_CHECKERS_CHECK_DISK_H

#include "tests/sim/checkers/check_sets.h"

/* In quiet, when all nodes have the same topics: cuts the power, and checks what is left. */
void check_disk_probe(struct check_sets *sets, struct world *world);

#endif
