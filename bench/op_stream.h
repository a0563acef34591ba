/* op_stream.h - the operations of the workload `stream`. */
#ifndef WEFT_BENCH_OP_STREAM_H
#define WEFT_BENCH_OP_STREAM_H

#include "bench/operation.h"

extern const struct operation op_stream_built_in; /* with weftbench's own handlers */
extern const struct operation op_stream_external; /* with those of --path */

#endif
