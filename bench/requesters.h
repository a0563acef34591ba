/* requesters.h - the requesting sessions of one worker: they make the calls of an operation, and
 * count their outcomes and latencies.
 * Open loop: request k of all workers is due at start + k / rate, regardless of earlier ones.
 * Latency counts from then, which avoids coordinated omission. Closed loop: each requester keeps
 * `pipeline` requests outstanding, and latencies understate stalls.
 * Memory: requesters_clear frees it. */
#ifndef WEFT_BENCH_REQUESTERS_H
#define WEFT_BENCH_REQUESTERS_H

#include <sys/queue.h>

#include "bench/operation.h"
#include "bench/tally.h"

enum { REQUESTERS_PATH_BYTES = 64 };

struct requester {
    struct requesters *requesters;
    struct weft_client *client, *target; /* see has_target */
    uint32_t number, node;
    uint64_t sent;                 /* sequence of its last call */
    struct tally_window received;  /* by its target */
    enum weft_error timeout_cause; /* the outcome of its calls that expire here */
    uint32_t openings;             /* of its sessions */
    bool has_failed;               /* one of its calls has */
};

/* A call in flight. The structs are pooled. */
struct call {
    TAILQ_ENTRY(call) link;
    struct requester *requester;
    struct weft_client *session; /* of requesters_open_session */
    uint64_t from_ns;            /* scheduled (open) or sent (closed) */
    uint64_t sequence;
    uint32_t node;        /* of the handler or target */
    uint32_t parts;       /* of a broadcast so far */
    uint64_t piece_bytes; /* of a stream so far */
    enum weft_error part_error;
    bool is_measured, is_probe;
};

TAILQ_HEAD(calls, call);

struct requesters {
    const struct bench_settings *settings;
    const struct operation *operation;
    struct weft_context *context;
    struct tally *tally;
    uint64_t *answered;   /* as in struct tally_marks; NULL: not counted */
    uint32_t first, step; /* this process has the callers first, first + step, .. */
    uint32_t count;
    struct requester *all;
    struct calls active, unused; /* the active ones are oldest first */
    enum weft_error probe_outcome;
    uint8_t *buffer;
    char (*paths)[REQUESTERS_PATH_BYTES]; /* one for each server */
    uint64_t number;                      /* requests to measure here; 0: by time */
    uint64_t started_ns, measure_ns, end_ns, stopped_ns;
    uint64_t answered_ns; /* when the last measured request ended as expected */
    uint64_t scheduled, in_flight, random_state;
    bool is_over;
};

/* Writes the path that the handlers on a server serve. A route decides which of these paths a
 * caller uses. */
void requesters_path(const struct bench_settings *settings, uint32_t server,
                     char path[REQUESTERS_PATH_BYTES]);

/* Starts to open the sessions. The caller has set the members from settings to answered, and first
 * and step; the others are set here. Returns false if out of memory, or if a session could not be
 * made. */
bool requesters_open(struct requesters *requesters);

/* Returns whether all sessions are open. If not, sets *problem to one that is not. */
bool requesters_are_open(const struct requesters *requesters, const struct weft_client **problem);

/* Prepares the requesters, and repeats the operation's probes until they succeed, because a new
 * handler takes a moment to be known everywhere. Returns false after printing an error, or as soon
 * as `commands` is closed. */
bool requesters_probe(struct requesters *requesters, int commands);

/* Starts to send requests. */
void requesters_begin(struct requesters *requesters, uint64_t start_ns);

/* Sends the requests that are due. Returns the latest time for the next call. */
uint64_t requesters_send(struct requesters *requesters);

/* Returns whether all requests to be measured have been sent. */
bool requesters_are_done(const struct requesters *requesters);

/* Stops sending. Runs the context until all outcomes have come, or are overdue. */
void requesters_stop(struct requesters *requesters);

void requesters_clear(struct requesters *requesters);

/* ---- called by operations ---- */

/* Ends a call, and starts the next one of a closed loop. */
void requesters_complete(struct call *call, enum weft_error outcome, uint64_t now_ns);

/* Returns whether the value is the call's payload, and counts it as corrupt otherwise. */
bool requesters_verify(const struct call *call, const struct weft_value *value);

/* Records that the responders of a server must have received the call `count` times. */
void requesters_mark_answered(const struct call *call, uint32_t server, uint32_t count);

/* Open and close a session for one call, which is passed to the callbacks in `options`. */
enum weft_error requesters_open_session(struct call *call, uint32_t server,
                                        const struct weft_options *options);
void requesters_close_session(struct call *call);

#endif
