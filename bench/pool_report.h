/* pool_report.h - the lines and the JSON object that a pool adds to the report of `req`. */
#ifndef WEFT_BENCH_POOL_REPORT_H
#define WEFT_BENCH_POOL_REPORT_H

#include <cjson/cJSON.h>

#include "bench/pool_stats.h"

struct pool_report {
    const struct bench_settings *settings;
    const struct pool_stats *stats;
    struct histogram ideal[BENCH_PHASES_MAX]; /* empty in a closed loop, or if jobs take no time */
};

/* Computes the ideal queue into a zeroed report. Returns false after printing an error. */
bool pool_report_init(struct pool_report *report, const struct bench_settings *settings,
                      const struct pool_stats *stats);

void pool_report_print(const struct pool_report *report);

/* Adds "pool". */
void pool_report_json(cJSON *to, const struct pool_report *report);

#endif
