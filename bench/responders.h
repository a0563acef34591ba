/* responders.h - the sessions of one worker that run the handlers of an operation.
 * Memory: responders_clear frees it. */
#ifndef WEFT_BENCH_RESPONDERS_H
#define WEFT_BENCH_RESPONDERS_H

#include "bench/operation.h"
#include "bench/tally.h"

struct responder {
    struct responders *responders;
    struct weft_client *client;
    struct tally_window *callers; /* one for each; NULL without checks */
    uint32_t server;
    uint32_t path; /* the server whose path it serves: its own, or with --follow the first */
    char address[BENCH_ADDRESS_BYTES]; /* of the node that it is on, or first connects to */
    bool was_open;
};

struct responders {
    const struct bench_settings *settings;
    const struct operation *operation;
    struct weft_context *context;
    struct tally *tally;  /* only its checks and reconnects are used */
    uint64_t *seen;       /* as in struct tally_marks; NULL: values are not checked */
    uint32_t first, step; /* this process has the handlers first, first + step, .. */
    uint32_t count, capacity, registered, refused;
    struct responder *all;
    struct {
        struct weft_client *client; /* NULL: none at the moment */
        char address[BENCH_ADDRESS_BYTES];
        uint32_t cursor; /* among the members */
    } scout;             /* of responders_follow */
};

/* Returns the number of handlers in all. Handler k is on server k modulo the servers. */
uint32_t responders_wanted(const struct bench_settings *settings);

/* Returns the number of further handlers that --follow may start during a run. */
uint32_t responders_spare(const struct bench_settings *settings);

/* Writes the name of handler `number`, which is also its property bench_name, if --by needs it. */
void responders_name(const struct bench_settings *settings, uint32_t number,
                     char name[BENCH_NAME_BYTES]);

/* Starts to open the sessions and to register. The caller has set the members from settings to
 * seen, and first and step; the others are set here. Returns false if out of memory, or if a
 * session could not be made. */
bool responders_open(struct responders *responders);

/* Returns whether all are registered. If not, sets *problem to a session that is not open, if
 * there is one. */
bool responders_are_registered(const struct responders *responders,
                               const struct weft_client **problem);

/* For --follow: starts handlers on the members that have none of this process's, because handlers
 * stay where they are when a node joins. Call it from time to time. */
void responders_follow(struct responders *responders);

/* Stores the names of the handlers' nodes, by server. */
void responders_name_nodes(const struct responders *responders,
                           char names[BENCH_NODES_MAX][BENCH_NAME_BYTES]);

void responders_clear(struct responders *responders);

/* ---- called by operations ---- */

/* Counts the reply to a registration, whose `user` is the responder. */
weft_registered_fn responders_on_registered;

/* Checks that a request is intact, new and, if is_ordered, in its caller's order. */
void responders_verify(struct responder *responder, const struct weft_value *value,
                       bool is_ordered);

#endif
