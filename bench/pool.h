/* pool.h - `weftbench req --pool` and `nats --pool`: callers and a pool of workers whose jobs take
 * time. Both systems get the same callers, workers, arrivals and service times. */
#ifndef WEFT_BENCH_POOL_H
#define WEFT_BENCH_POOL_H

#include "bench/spawn.h"

enum bench_exit pool_run(const struct bench_settings *settings, struct spawn *spawn);

#endif
