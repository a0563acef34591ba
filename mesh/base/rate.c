/* rate.c - measures a rate in bytes per second. A period begins with a sample, so a rate needs no
 * timer. */
#include "mesh/base/rate.h"

#define NS_PER_MS UINT64_C(1000000)
#define PERIOD_NS (5000 * NS_PER_MS) /* longer than a megabyte takes at 2 Mbit/s */

void rate_add(struct rate *rate, uint64_t now_ns, uint64_t bytes)
{
    uint64_t age_ns = rate->total == 0 ? UINT64_MAX : now_ns - rate->newer.at_ns;
    if (age_ns >= PERIOD_NS) {
        rate->older = rate->newer;
        rate->newer.at_ns = now_ns;
        rate->newer.total = rate->total;
    }
    if (age_ns >= 2 * PERIOD_NS) /* the idle time before a burst must not hide it */
        rate->older = rate->newer;
    rate->total += bytes;
}

uint64_t rate_per_second(const struct rate *rate, uint64_t now_ns)
{
    struct rate current = *rate;
    rate_add(&current, now_ns, 0);
    uint64_t ms = (now_ns - current.older.at_ns) / NS_PER_MS;
    return (current.total - current.older.total) * 1000 / (ms < 1000 ? 1000 : ms);
}
