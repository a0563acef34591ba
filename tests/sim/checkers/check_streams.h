/* check_streams.h - the callers of streams, and what they are owed: every piece once and in order,
 * at most a window ahead, and one end, which is a success only after the last piece (I155).
 * Memory: check_streams_clear frees it. */
#ifndef WEFT_TESTS_SIM_CHECKERS_CHECK_STREAMS_H
#define WEFT_TESTS_SIM_CHECKERS_CHECK_STREAMS_H

#include "tests/sim/simulator/faults.h"
#include "tests/sim/workloads/sim_clients.h"

/* What a worker does after its last piece. */
enum stream_ending { ENDS_WELL, ENDS_FAILING, ENDS_REJECTING, ENDS_NEVER, STREAM_ENDINGS };

/* The value of a request: the stream that the worker is to produce. */
struct stream_plan {
    uint32_t number, matter; /* as in its correlation, so that other checkers skip it */
    uint32_t pieces, piece_bytes, interval_ms;
    uint32_t ending; /* enum stream_ending */
};

/* The beginning of each piece. `run` tells the executions of a retried request apart. */
struct stream_piece {
    uint32_t number, run, index;
};

struct stream_call {
    struct stream_plan plan;
    uint32_t caller, window, timeout_ms;
    bool is_idempotent;
    uint32_t pause_after, pause_ms; /* the caller stops consuming once, after so many pieces */
    /* Set by the checker: */
    uint32_t received, run;
    uint64_t offset, consumed, paused_until_ns;
    bool is_cancelled, has_ended;
    bool is_abandoned; /* its caller has lost messages, its node or its session */
    enum error outcome;
};

struct check_streams {
    const struct faults *faults;
    struct sim_clients *clients;
    struct stream_call *calls; /* by number, from 1 */
    uint32_t count, capacity;
    uint32_t first_open; /* the index before which all have ended or are abandoned */
};

void check_streams_init(struct check_streams *check, const struct faults *faults,
                        struct sim_clients *clients);
void check_streams_clear(struct check_streams *check);

/* Sends the request, and returns its number. */
uint32_t check_streams_call(struct check_streams *check, struct world *world,
                            struct stream_call call);
void check_streams_cancel(struct check_streams *check, struct world *world, uint32_t number);

/* Lets the callers consume and acknowledge what has arrived. */
void check_streams_tick(struct check_streams *check, struct world *world);

/* Gives up the client's open streams, as a library does when it may have missed messages. */
void check_streams_abandon(struct check_streams *check, struct world *world, uint32_t client);

/* Returns the number of a stream whose caller still waits, or 0. */
uint32_t check_streams_find_open(struct check_streams *check);

#endif
