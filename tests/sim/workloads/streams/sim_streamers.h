/* sim_streamers.h - simulates workers that stream their responses, as the client libraries do. A
 * job has no deadline after its first piece, so it lasts until its end or a CANCEL.
 * Memory: fixed. */
#ifndef WEFT_TESTS_SIM_WORKLOADS_STREAMS_SIM_STREAMERS_H
#define WEFT_TESTS_SIM_WORKLOADS_STREAMS_SIM_STREAMERS_H

#include "tests/sim/checkers/check_streams.h"

/* The first visitors are the workers, and the others their callers. */
enum { STREAMERS = 3, STREAMS_VISITORS = STREAMERS + 3, STREAMER_JOBS_MAX = 256 };

struct streamer_job {
    struct stream_plan plan;
    uint64_t correlation, offset, consumed, due_ns;
    uint64_t deadline_ns; /* of its first piece */
    uint32_t run, window, sent;
    bool is_cancelled;
};

struct streamer {
    struct streamer_job jobs[STREAMER_JOBS_MAX];
    uint32_t count;
};

struct sim_streamers {
    struct sim_clients *clients;
    struct streamer all[STREAMERS];
    uint32_t runs;
};

void sim_streamers_init(struct sim_streamers *streamers, struct sim_clients *clients);

/* Sends the pieces and responses that are due, as far as the windows allow. */
void sim_streamers_tick(struct sim_streamers *streamers, struct world *world);

#endif
