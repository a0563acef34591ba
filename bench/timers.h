/* timers.h - a binary min-heap of times, each with an item.
 * Memory: timers_clear frees it. */
#ifndef WEFT_BENCH_TIMERS_H
#define WEFT_BENCH_TIMERS_H

#include <stddef.h>
#include <stdint.h>

struct timers {
    struct timers_entry {
        uint64_t at_ns;
        void *item;
    } * entries;
    size_t count;
};

/* Makes room for `capacity` timers, which the caller must not exceed. Returns false without
 * memory. */
bool timers_init(struct timers *timers, size_t capacity);
void timers_clear(struct timers *timers);

void timers_add(struct timers *timers, uint64_t at_ns, void *item);

/* Returns the earliest time, or UINT64_MAX if there is no timer. */
uint64_t timers_next_ns(const struct timers *timers);

/* Removes the earliest timer, which must exist, and returns its item. */
void *timers_take(struct timers *timers);

#endif
