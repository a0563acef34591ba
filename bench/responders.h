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
    bool was_open;
};

struct responders {
    const struct bench_settings *settings;
    const struct operation *operation;
    struct weft_context *context;
    struct tally *tally;  /* only its checks and reconnects are used */
    uint64_t *seen;       /* as in struct tally_marks; NULL: values are not checked */
    uint32_t first, step; /* this process has the handlers first, first + step, .. */
    uint32_t count, registered, refused;
    struct responder *all;
};

/* Returns the number of handlers in all. Handler k is on server k modulo the servers. */
uint32_t responders_wanted(const struct bench_settings *settings);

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
