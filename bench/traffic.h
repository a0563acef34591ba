/* traffic.h - `weftbench emit`, `mqtt` and `nats`: one publish/subscribe load (load.h) over three
 * protocols, timed from each message to each receipt. */
#ifndef WEFT_BENCH_TRAFFIC_H
#define WEFT_BENCH_TRAFFIC_H

#include "bench/bench.h"
#include "bench/spawn.h"

enum bench_exit traffic_run(const struct bench_settings *settings, struct spawn *spawn);

#endif
