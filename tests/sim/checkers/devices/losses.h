/* losses.h - gives the verdict on an obligation that a known defect may have broken.
 * Memory: losses are values. */
#ifndef WEFT_TESTS_SIM_CHECKERS_DEVICES_LOSSES_H
#define WEFT_TESTS_SIM_CHECKERS_DEVICES_LOSSES_H

#include "tests/sim/workloads/devices/fleet.h"

/* Why something was lost. With neither member set, nothing explains it. */
struct loss {
    enum waiver waiver;
    enum defect defect;
};

/* Counts a broken obligation. It fails the world unless it has a waiver, or a known defect explains
 * it in a run without --strict. */
void losses_report(struct fleet *fleet, enum promise promise, struct loss loss, const char *format,
                   ...) __attribute__((format(printf, 4, 5)));

#endif
