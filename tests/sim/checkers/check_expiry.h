/* check_expiry.h - checks that no command changes a session after its time is over (I34), even
 * if it waited in a broken link or before a stopped process.
 * A late close is seen when it happens. check_commands calls this module for late changes of
 * properties, which show in quiet. */
#ifndef WEFT_TESTS_SIM_CHECKERS_CHECK_EXPIRY_H
#define WEFT_TESTS_SIM_CHECKERS_CHECK_EXPIRY_H

#include "tests/sim/checkers/check_commands.h"

void check_expiry_init(struct check_commands *check, struct world *world);

/* Returns whether the command's time was over by then, and the nodes of both sessions could know
 * it. */
bool check_expiry_was_over(const struct check_commands *check, const struct world *world,
                           const struct issued *issued, const struct stay *stay, uint64_t then_ns);

#endif
