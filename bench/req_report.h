/* req_report.h - reports the outcomes, latency and cost that `weftbench req` measured. */
#ifndef WEFT_BENCH_REQ_REPORT_H
#define WEFT_BENCH_REQ_REPORT_H

#include "bench/meter.h"
#include "bench/pool_report.h"
#include "bench/tally.h"
#include "bench/timeline.h"

struct req_report {
    char nodes[BENCH_NODES_MAX][BENCH_NAME_BYTES]; /* names, by server */
    double seconds;                                /* measured */
    struct tally tally;
    struct meter meter; /* took_ns is 0 unless it was read twice */
    struct timeline *timeline;
    const struct pool_report *pool; /* NULL without --pool */
};

/* Returns the verdict: whether no check failed and at least one request ended as expected. */
bool req_report_has_passed(const struct bench_settings *settings, const struct req_report *report);

void req_report_print(const struct bench_settings *settings, const struct req_report *report);

/* Writes and compares the result as JSON. Returns false if that fails. */
bool req_report_write(const struct bench_settings *settings, struct req_report *report);

#endif
