/* driver_emit.h - emitted messages through libweft, for load.h. The load's `transport` is the
 * struct weft_context. */
#ifndef WEFT_BENCH_DRIVER_EMIT_H
#define WEFT_BENCH_DRIVER_EMIT_H

#include "bench/load.h"

extern const struct load_driver driver_emit;

#endif
