/* counters.c - counter names and histogram buckets. */
#include "mesh/counters.h"

#include <stddef.h>

const char *counters_name(enum counter counter)
{
    static const char *const names[] = {
#define COUNTER_NAME(name, help) #name,
        COUNTER_LIST(COUNTER_NAME)
#undef COUNTER_NAME
    };
    return (size_t)counter < sizeof names / sizeof names[0] ? names[counter] : "unknown_counter";
}

const char *counters_help(enum counter counter)
{
    static const char *const helps[] = {
#define COUNTER_HELP(name, help) (help),
        COUNTER_LIST(COUNTER_HELP)
#undef COUNTER_HELP
    };
    return helps[counter];
}

#define US UINT64_C(1000)
#define MS (1000 * US)
#define S (1000 * MS)

const uint64_t histogram_bounds_ns[HISTOGRAM_BOUNDS] = {
    50 * US,  100 * US, 200 * US, 500 * US, 1 * MS, 2 * MS, 5 * MS, 10 * MS, 20 * MS, 50 * MS,
    100 * MS, 200 * MS, 500 * MS, 1 * S,    2 * S,  5 * S,  10 * S, 20 * S,  50 * S,  100 * S,
};

void counters_histogram_add(struct histogram *histogram, uint64_t took_ns, uint64_t count)
{
    unsigned bucket = 0;
    while (bucket < HISTOGRAM_BOUNDS && took_ns > histogram_bounds_ns[bucket])
        bucket++;
    histogram->counts[bucket] += count;
    histogram->sum_ns += took_ns * count;
}
