/* publishers.h - the publishers of one worker process: they set topics in an open or a
 * closed loop and count the outcomes. Each value holds its number and the time at which it was
 * due.
 * Each topic has one publisher, so that its numbers have one order. Open loop: update k of all
 * is due at start + k / rate. Closed loop: each publisher keeps `pipeline` updates outstanding.
 * Memory: publishers_clear frees it. */
#ifndef WEFT_BENCH_PUBLISHERS_H
#define WEFT_BENCH_PUBLISHERS_H

#include "bench/tally.h"

enum { PUBLISHERS_PATH_BYTES = 64 };

struct publishers {
    const struct bench_settings *settings;
    struct weft_context *context;
    struct tally *tally;           /* sent, outcomes, checks.no_outcome */
    uint64_t *confirmed, *highest; /* by topic: confirmed updates, and the number of the last one */
    struct publisher *all;
    uint64_t *numbers; /* by topic: the last update's */
    uint8_t *buffer;
    struct pending_update *free_pending;
    uint64_t started_ns, measure_ns, end_ns, stopped_ns;
    uint64_t confirmed_ns; /* when the last measured update was confirmed */
    uint64_t scheduled, in_flight;
    bool is_over;
};

/* Writes the path of a topic. With UINT32_MAX, writes the selector of all topics of this run. */
void publishers_path(const struct bench_settings *settings, uint32_t topic,
                     char path[PUBLISHERS_PATH_BYTES]);

/* Stores the names of the publishers' nodes, by server. */
void publishers_name_nodes(const struct publishers *publishers,
                           char names[BENCH_NODES_MAX][BENCH_NAME_BYTES]);

/* Starts to open the sessions. The caller has set the members from settings to highest; the others
 * are set here. Returns false if out of memory, or if a session could not be made. */
bool publishers_open(struct publishers *publishers);

/* Returns whether all sessions are open. If not, sets *problem to one that is not. */
bool publishers_are_open(const struct publishers *publishers, const struct weft_client **problem);

/* Starts to send updates. */
void publishers_begin(struct publishers *publishers, uint64_t start_ns);

/* Sends the updates that are due. Returns the latest time for the next call. */
uint64_t publishers_send(struct publishers *publishers);

/* Returns whether all updates to be measured have been sent. */
bool publishers_are_done(const struct publishers *publishers);

/* Stops sending. Runs the context until all outcomes have come, or are overdue. */
void publishers_stop(struct publishers *publishers);

void publishers_clear(struct publishers *publishers);

#endif
