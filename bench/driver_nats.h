/* driver_nats.h - a minimal client of core NATS (at most once) for load.h. */
#ifndef WEFT_BENCH_DRIVER_NATS_H
#define WEFT_BENCH_DRIVER_NATS_H

#include "bench/load.h"

extern const struct load_driver driver_nats;

sockets_receive_fn driver_nats_receive;

#endif
