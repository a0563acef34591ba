/* service_time.c - estimates a server's response time, and which queued posts can still finish. */
#include "client/hooks/service_time.h"

void service_time_record(struct service_time *time, uint64_t took_ms)
{
    time->last_ms = (double)took_ms;
    if (time->mean_ms <= 0)
        time->mean_ms = time->last_ms;
    double error_ms = time->last_ms - time->mean_ms;
    time->deviation_ms += ((error_ms < 0 ? -error_ms : error_ms) - time->deviation_ms) / 4;
    time->mean_ms += error_ms / 8;
}

bool service_time_is_too_late(const struct service_time *time, uint64_t left_ms,
                              uint64_t newest_left_ms)
{
    /* The last duration counts at once, so that a server that has recovered loses no post. */
    double likely_ms = time->last_ms < time->mean_ms ? time->last_ms : time->mean_ms;
    double margin_ms = 4 * time->deviation_ms;
    /* The response of even a steady server still has to travel to the caller. */
    double safe_ms =
        time->mean_ms + (margin_ms > time->mean_ms / 4 ? margin_ms : time->mean_ms / 4);
    if ((double)left_ms < likely_ms)
        return true;
    /* If no post is safe, the slot goes to those that have at least half the time of the newest. */
    double wanted_ms = (double)newest_left_ms / 2;
    return (double)left_ms < (safe_ms < (double)newest_left_ms ? safe_ms : wanted_ms);
}
