/* timer_heap.h - binary min-heap with the timers of all clients of a context. A timer is embedded
 * in its owner. Setting one cannot fail, because its heap entry is reserved in advance. */
#ifndef WEFT_CLIENT_LIB_CORE_TIMER_HEAP_H
#define WEFT_CLIENT_LIB_CORE_TIMER_HEAP_H

#include <stddef.h>
#include <stdint.h>

/* All zero is a timer that is not set. */
struct timer {
    void (*fire)(struct timer *timer, uint64_t now_ns);
    uint64_t due_ns;
    bool is_set;
    size_t position; /* in the heap, from 1; 0: none */
};

struct timer_heap_entry {
    uint64_t check_ns; /* sort key: never later than the timer is due */
    struct timer *timer;
};

struct timer_heap {
    struct timer_heap_entry *heap;
    size_t count;
    size_t reserved; /* how many timers may be set at once */
    size_t capacity; /* of the allocation, >= reserved */
};

void timer_heap_clear(struct timer_heap *timers);

/* Reserves entries for more timers. Returns false, with nothing changed, without memory. */
bool timer_heap_reserve(struct timer_heap *timers, size_t count);

/* Releases reserved entries. Call timer_heap_remove for their timers first. */
void timer_heap_release(struct timer_heap *timers, size_t count);

/* Sets the timer, or moves it. O(1) if it is moved to a later time, else O(log count). */
void timer_heap_set(struct timer_heap *timers, struct timer *timer, uint64_t due_ns);

/* Cancels the timer but leaves its entry in the heap for reuse. O(1). */
static inline void timer_heap_cancel(struct timer *timer)
{
    timer->is_set = false;
}

/* Cancels the timer and removes it from the heap, so that its memory can be freed. O(log count). */
void timer_heap_remove(struct timer_heap *timers, struct timer *timer);

/* Returns when to call timer_heap_pop_due next, or UINT64_MAX. This may be early if a timer was
 * moved or cancelled. */
static inline uint64_t timer_heap_next_ns(const struct timer_heap *timers)
{
    return timers->count == 0 ? UINT64_MAX : timers->heap[0].check_ns;
}

/* Returns a timer that is due and removes it from the heap; NULL if none is due. */
struct timer *timer_heap_pop_due(struct timer_heap *timers, uint64_t now_ns);

#endif
