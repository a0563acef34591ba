/* timeline.h - a run second by second: rate, latency, failures, members and events. It is printed
 * as it happens, and kept for the JSON result.
 * Memory: the caller owns the struct; timeline_take_json hands over what it has allocated. */
#ifndef WEFT_BENCH_TIMELINE_H
#define WEFT_BENCH_TIMELINE_H

#include <cjson/cJSON.h>
#include <stdio.h>

#include "bench/members.h"
#include "bench/worker.h"

enum { TIMELINE_ENTRIES_MAX = 6 * 3600 }; /* seconds, and events, that the result keeps */

struct timeline {
    const struct bench_settings *settings;
    const struct members *members; /* without any: the cluster is not watched */
    FILE *out;                     /* NULL: nothing is printed */
    uint64_t begin_ns, sampled_ns;
    uint32_t samples, events;
    double sampled_s;         /* as the last sample shows it */
    bool has_heading;         /* one is printed for the next sample */
    struct tally before, sum; /* of all processes, at the last sample and in the current one */
    struct {
        uint64_t at_ns, done;
    } processes[BENCH_PROCS_MAX]; /* their reports at the last sample */
    cJSON *json;
};

/* Begins at begin_ns. The caller has set the members up to `out`, and zeroed the others. */
void timeline_begin(struct timeline *timeline, uint64_t begin_ns);

/* Returns when the next sample is due. */
uint64_t timeline_due_ns(const struct timeline *timeline);

/* Adds a sample from the latest report of each process.
 *   is_last  the run has ended: a short rest is added only if something has happened in it */
void timeline_sample(struct timeline *timeline, const struct worker_report *const *reports,
                     uint64_t now_ns, bool is_last);

/* Records that a node has joined or departed, or with a NULL node that contact was lost. */
void timeline_add_event(struct timeline *timeline, uint64_t now_ns, const char *event,
                        const char *node);

/* Moves the timeline into a result, if it has begun. */
void timeline_take_json(struct timeline *timeline, cJSON *result);

#endif
