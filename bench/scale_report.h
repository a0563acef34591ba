/* scale_report.h - the table, JSON and chart of `weftbench scale`. */
#ifndef WEFT_BENCH_SCALE_REPORT_H
#define WEFT_BENCH_SCALE_REPORT_H

#include <cjson/cJSON.h>

#include "bench/bench.h"

/* What a run under --cpu-limit has measured. Figures that the result lacks are NAN. */
struct scale_measurement {
    double capacity_per_s;
    double busiest_share, mean_share; /* of a core, as the nodes have used it */
    bool has_reached_limit;           /* otherwise the cluster can do more */
};

/* Evaluates a run of the series that has these settings per node. */
struct scale_measurement scale_report_measure(const struct bench_settings *settings, uint32_t nodes,
                                              const cJSON *result);

/* Reports one result for each of the first `count` sizes, and returns the exit code.
 *   is_complete  all planned runs have taken place */
enum bench_exit scale_report_write(const struct bench_settings *settings,
                                   const cJSON *const *results, uint32_t count, bool is_complete);

#endif
