/* measurement.h - takes worker processes (worker.h) through one run: waits until they are ready,
 * starts them together, keeps the timeline, and reads the meter after the warm-up and at the end.
 * Memory: the caller owns the struct and the processes. */
#ifndef WEFT_BENCH_MEASUREMENT_H
#define WEFT_BENCH_MEASUREMENT_H

#include "bench/meter.h"
#include "bench/procs.h"
#include "bench/spawn.h"
#include "bench/timeline.h"

enum { MEASUREMENT_POLL_MS = 50 };

struct measurement {
    const struct bench_settings *settings;
    struct procs *procs; /* their reports begin with a struct worker_report */
    uint64_t measure_ns; /* when the warm-up ended */
    char nodes[BENCH_NODES_MAX][BENCH_NAME_BYTES];
    struct meter meter;
    struct members members;
    struct timeline timeline;
};

/* Runs until all workers report WORKER_DONE. The caller has set the members up to `procs`. Returns
 * false if a worker has failed or a signal has ended the run. */
bool measurement_run(struct measurement *measurement, const struct spawn *spawn);

/* The first step of that, which waits for the workers and begins the meter, and one reading. */
bool measurement_begin(struct measurement *measurement, const struct spawn *spawn);
void measurement_read_meter(struct measurement *measurement);

/* Reads the workers' reports, waiting at most timeout_ms, and continues the timeline once
 * measure_ns is set and has passed. Returns false if a worker has failed or a signal came. */
bool measurement_pump(struct measurement *measurement, int timeout_ms);

/* Adds the rest of the last second. measurement_run does so itself. */
void measurement_end_timeline(struct measurement *measurement);

/* Takes the last reading if the run succeeded, and releases the meter. Call it after
 * measurement_run, while the workers still exist. */
void measurement_end(struct measurement *measurement, bool has_run);

#endif
