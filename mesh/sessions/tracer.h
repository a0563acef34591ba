/* tracer.h - where the events of this node's clients go.
 *
 *     client_events --+--> the rings of recent disconnects and problems --> RECENT, the log
 *                     |
 *     message_tap ----+--> the traces that select the event --> TRACE, TOP
 *                     |
 *     request_trace --+--> the history of failed and slow requests --> RECENT
 *
 * A trace collects events until its caller polls it with a command, and ends when the polls stop.
 * Nodes therefore need no subscriptions of each other: one that joins gets the next poll.
 * Memory: 1 MiB for the rings, and about as much for each trace, in MEMORY_TABLES. */
#ifndef WEFT_MESH_SESSIONS_TRACER_H
#define WEFT_MESH_SESSIONS_TRACER_H

#include "mesh/filter/filter.h"
#include "mesh/node/context.h"
#include "mesh/sessions/heavy_hitters.h"
#include "mesh/sessions/request_history.h"

struct session;

enum { TRACES_MAX = 16 };

/* Which events a command wants. All conditions that are set must hold. */
struct trace_selection {
    struct filter *filter; /* NULL: any session */
    struct filter_budget budget;
    struct span name, address;
    struct span selector; /* parsed */
    struct span reason, trace_id;
    uint64_t request, took_us;
    bool only_failed;
};

enum { TOP_TOPICS, TOP_PUBLISHERS, TOP_TABLES };

struct trace {
    struct list_node link;
    struct session_id caller;
    uint64_t number; /* chosen by the caller */
    struct deadline lease;
    struct trace_selection selection;
    uint64_t refill_ns; /* when its filter gets a new budget */
    bool is_top, wants_payloads;
    uint32_t matched; /* events since the last poll, also those that did not fit; TOP: all */
    uint32_t skipped; /* messages or frames that were not examined, for lack of budget */
    uint8_t texts[SESSION_NAME_BYTES_MAX + ADDRESS_BYTES_MAX + PATH_BYTES_MAX + NAME_BYTES_MAX +
                  TRACE_ID_BYTES];
    union {
        struct trace_buffer events;
        struct heavy_hitters top[TOP_TABLES];
    };
};

/* Separate, so that a mass reconnect does not displace the refusals that explain it. */
enum tracer_ring { RING_DISCONNECTS, RING_PROBLEMS, TRACER_RINGS };

struct tracer {
    struct context *context;
    struct list traces;
    struct trace_ring *rings;
    struct request_history *history;
    uint64_t refusals; /* requests without an entry so far, from which they get their IDs */
    /* Returns the ID of the request that a handler's session knows by that number, or 0. */
    uint64_t (*identify_delivery)(void *requests, const struct session *session, uint64_t number);
    void *requests;
    /* The call or HELLO being handled, from which a refusal takes its subject. */
    const struct message *call;
    const struct session *caller; /* NULL: a HELLO from `address` */
    struct span address;
    /* Used by message_tap.c: */
    const struct session *receiver; /* of the frame that is about to be written; NULL: untraced */
    size_t frame_bytes;
    uint64_t period_ends_ns;
    uint32_t examined; /* outgoing messages in this period */
};

/* Returns false without memory. */
bool tracer_init(struct tracer *tracer, struct context *context);
void tracer_clear(struct tracer *tracer);

static inline bool tracer_is_active(const struct tracer *tracer)
{
    return tracer->traces.first != NULL;
}

/* Iterates over the traces, from NULL to NULL. */
static inline struct trace *tracer_next(const struct tracer *tracer, const struct trace *after)
{
    return LIST_ITEM(after == NULL ? tracer->traces.first : after->link.next, struct trace, link);
}

/* Returns whether a trace is active that is not only a sample for TOP. */
static inline bool tracer_wants_events(const struct tracer *tracer)
{
    const struct trace *trace = tracer_next(tracer, nullptr);
    while (trace != nullptr && trace->is_top)
        trace = tracer_next(tracer, trace);
    return trace != nullptr;
}

/* Lets a refusal describe the session's message, until this is called with two null pointers. */
static inline void tracer_set_call(struct tracer *tracer, const struct session *caller,
                                   const struct message *call)
{
    tracer->caller = caller;
    tracer->call = call;
}

static inline bool tracer_selects_only_ends(const struct trace_selection *selection)
{
    return selection->only_failed || selection->took_us > 0;
}

/* Starts a trace, which takes over the filter. Returns NULL at TRACES_MAX or without memory. */
struct trace *tracer_start(struct tracer *tracer, const struct trace_selection *selection);

/* Extends the trace's lease. */
void tracer_renew(struct tracer *tracer, struct trace *trace);

void tracer_stop(struct tracer *tracer, struct trace *trace);

/* Stops all traces. Their filters must not outlive the filter engine. */
void tracer_stop_all(struct tracer *tracer);

/* Return whether the row's client, or the whole row, is selected. `subject` has the
 * session's properties; with NULL, a filter sees only those that the row has. */
bool tracer_selects_client(const struct tracer *tracer, struct trace_selection *selection,
                           const struct trace_row *row, const struct subject *subject);
bool tracer_selects(const struct tracer *tracer, struct trace_selection *selection,
                    const struct trace_row *row, const struct subject *subject);

/* Passes an event to the traces that select it. */
void tracer_offer(struct tracer *tracer, const struct trace_row *row,
                  const struct subject *subject);

#endif
