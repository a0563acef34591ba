/* timers.c - keeps timers in a binary min-heap. */
#include "bench/timers.h"

#include <stdlib.h>

bool timers_init(struct timers *timers, size_t capacity)
{
    *timers = (struct timers){.entries = calloc(capacity, sizeof *timers->entries)};
    return timers->entries != NULL;
}

void timers_clear(struct timers *timers)
{
    free(timers->entries);
    *timers = (struct timers){0};
}

void timers_add(struct timers *timers, uint64_t at_ns, void *item)
{
    size_t at = timers->count++;
    for (; at > 0 && timers->entries[(at - 1) / 2].at_ns > at_ns; at = (at - 1) / 2)
        timers->entries[at] = timers->entries[(at - 1) / 2];
    timers->entries[at] = (struct timers_entry){at_ns, item};
}

uint64_t timers_next_ns(const struct timers *timers)
{
    return timers->count == 0 ? UINT64_MAX : timers->entries[0].at_ns;
}

void *timers_take(struct timers *timers)
{
    struct timers_entry *entries = timers->entries;
    void *item = entries[0].item;
    const struct timers_entry last = entries[--timers->count];
    size_t at = 0;
    for (size_t child = 1; child < timers->count; child = 2 * at + 1) {
        if (child + 1 < timers->count && entries[child + 1].at_ns < entries[child].at_ns)
            child++;
        if (entries[child].at_ns >= last.at_ns)
            break;
        entries[at] = entries[child];
        at = child;
    }
    entries[at] = last;
    return item;
}
