/* pool_nats.h - a pool as a NATS queue group. */
#ifndef WEFT_BENCH_POOL_NATS_H
#define WEFT_BENCH_POOL_NATS_H

#include "bench/pool_driver.h"

extern const struct pool_driver pool_nats_driver;

#endif
