/* pool_weft.h - a pool as the handlers of one path, through libweft. */
#ifndef WEFT_BENCH_POOL_WEFT_H
#define WEFT_BENCH_POOL_WEFT_H

#include "bench/pool_driver.h"

extern const struct pool_driver pool_weft_driver;

#endif
