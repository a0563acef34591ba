/* service_time.h - estimates how long a server takes to respond, and so which queued posts can
 * still finish. Without that, an overloaded queue starts each post just before its deadline and
 * aborts it just after, so that the server works at full load and nothing succeeds.
 * Memory: the struct is fixed-size and initially zeroed. */
#ifndef WEFT_CLIENT_HOOKS_SERVICE_TIME_H
#define WEFT_CLIENT_HOOKS_SERVICE_TIME_H

#include <stdint.h>

/* Smoothed as TCP's round-trip time is (RFC 6298). */
struct service_time {
    double mean_ms, deviation_ms, last_ms;
};

/* Adds the duration of a post that got a response, or that was aborted at its deadline. */
void service_time_record(struct service_time *time, uint64_t took_ms);

/* Returns whether a post that has waited for a slot should be dropped unsent: it will probably time
 * out, or it may do so whereas the newest one in its queue has a better chance. */
bool service_time_is_too_late(const struct service_time *time, uint64_t left_ms,
                              uint64_t newest_left_ms);

#endif
