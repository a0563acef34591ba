/* measurement.h - takes worker processes (worker.h) through one run: waits until they are ready,
 * starts them together, and reads the meter after the warm-up and at the end.
 * Memory: the caller owns the struct and the processes. */
#ifndef WEFT_BENCH_MEASUREMENT_H
#define WEFT_BENCH_MEASUREMENT_H

#include "bench/meter.h"
#include "bench/procs.h"
#include "bench/spawn.h"

enum { MEASUREMENT_POLL_MS = 50 };

struct measurement {
    const struct bench_settings *settings;
    struct procs *procs; /* their reports begin with a struct worker_report */
    const char *unit;    /* of the progress line, such as "updates" */
    uint64_t measure_ns; /* when the warm-up ended */
    char nodes[BENCH_NODES_MAX][BENCH_NAME_BYTES];
    struct meter meter;
};

/* Runs until all workers report WORKER_DONE. The caller has set the members up to `unit`. Returns
 * false if a worker has failed or a signal has ended the run. */
bool measurement_run(struct measurement *measurement, const struct spawn *spawn);

/* The first step of that, which waits for the workers and begins the meter, and one reading. */
bool measurement_begin(struct measurement *measurement, const struct spawn *spawn);
void measurement_read_meter(struct measurement *measurement);

/* Takes the last reading if the run succeeded, and releases the meter. Call it after
 * measurement_run, while the workers still exist. */
void measurement_end(struct measurement *measurement, bool has_run);

#endif
