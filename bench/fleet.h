/* fleet.h - `weftbench fleet`: takes the client processes through the phases, and reports. */
#ifndef WEFT_BENCH_FLEET_H
#define WEFT_BENCH_FLEET_H

#include "bench/spawn.h"

enum bench_exit fleet_run(const struct bench_settings *settings, struct spawn *spawn);

#endif
