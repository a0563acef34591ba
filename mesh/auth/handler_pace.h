/* handler_pace.h - an adaptive concurrency limit for one authentication handler, from the latency
 * of its decisions. A handler with n logins that takes L for each decides n / L per second
 * (Little's law), and the limit is what it decides at that rate within a safe part of the timeout.
 *
 * That is exact for a handler that queues logins, but too low for one that is slow and decides any
 * number in parallel. So the limit is strict only while the handler is *saturated*: its latency has
 * risen with its load, or most of its logins have timed out. Otherwise it only delays a burst,
 * while the first decisions show which kind of handler this is.
 * Memory: struct handler_pace is fixed-size, and valid when zeroed. */
#ifndef WEFT_MESH_AUTH_HANDLER_PACE_H
#define WEFT_MESH_AUTH_HANDLER_PACE_H

#include <stdint.h>

enum {
    HANDLER_PACE_FIRST_LIMIT = 8, /* also the lowest, unless the handler is saturated */
    HANDLER_PACE_CLASSES = 13,    /* of the load, by its logarithm: up to AUTH_REQUESTS_MAX */
};

struct handler_pace {
    /* Moving averages over about one round of logins: */
    uint64_t load;       /* logins at the handler when one was sent, in 1/1024; 0: no sample yet */
    uint64_t timeouts;   /* the share that was not decided, in 1/1024 */
    uint64_t latency_us; /* of decisions; 0: there was none */
    uint64_t deviation_us;
    uint64_t latency_at_us[HANDLER_PACE_CLASSES]; /* 0: unknown */
    uint64_t backoff_ns, backoff_ends_ns;         /* it counts as saturated after timeouts */
};

/* Record the end of a login. load: the handler's logins when it was sent, including itself. */
void handler_pace_decided(struct handler_pace *pace, uint32_t load, uint64_t took_ns);
void handler_pace_timed_out(struct handler_pace *pace, uint32_t load, uint64_t timeout_ns,
                            uint64_t now_ns);

/* Returns how many logins the handler should have at once, from 1 to UINT16_MAX. */
uint32_t handler_pace_limit(const struct handler_pace *pace, uint64_t timeout_ns, uint64_t now_ns);

/* Returns how long a decision is expected to take at that load, or 0 if that is unknown. */
uint64_t handler_pace_latency_ns(const struct handler_pace *pace, uint32_t load, uint64_t now_ns);

/* Returns how long the limit may delay a login, or 0 if the handler is saturated. */
uint64_t handler_pace_patience_ns(const struct handler_pace *pace, uint64_t timeout_ns,
                                  uint64_t now_ns);

#endif
