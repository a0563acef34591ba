/* name_trace.h - adds to --trace what each node has and knows under each device's name: its copies
 * of the session, and the listings in its directory. A line is written whenever that changes.
 * Memory: name_trace_destroy frees it. */
#ifndef WEFT_TESTS_SIM_CHECKERS_DEVICES_NAME_TRACE_H
#define WEFT_TESTS_SIM_CHECKERS_DEVICES_NAME_TRACE_H

#include "tests/sim/workloads/devices/fleet.h"

/* Returns NULL if the run has no trace. */
struct name_trace *name_trace_new(struct fleet *fleet);
void name_trace_destroy(struct name_trace **trace);

#endif
