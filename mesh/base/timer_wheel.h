/* timer_wheel.h - hierarchical timer wheel with intrusive entries; set and cancel are O(1).
 * Each entry carries its handler, which mesh.c calls when it pops the entry. Entries expire in
 * tick order, and within a tick in the order in which they were set. A tick is about 1 ms (2^20
 * ns). No entry expires early.
 * Memory: the caller's; an entry must not move while it is set. */
#ifndef WEFT_MESH_BASE_TIMER_WHEEL_H
#define WEFT_MESH_BASE_TIMER_WHEEL_H

#include "common/list.h"
#include "proto/span.h"

#define MS_NS UINT64_C(1000000) /* nanoseconds per millisecond */

struct deadline;

/* Handles an expired entry, which is no longer set. If the entry is part of a record, CONTAINER_OF
 * returns that record. */
typedef void deadline_fn(struct deadline *due);

struct deadline {
    struct deadline *next, *previous; /* NULL: not set */
    uint64_t at_ns;
    deadline_fn *expire;
    void *owner; /* the module, for `expire` */
    bool is_bulk;
};

/* Returns an entry that is not set. */
static inline struct deadline deadline_make(deadline_fn *expire, void *owner)
{
    return (struct deadline){.expire = expire, .owner = owner};
}

/* Returns an entry of which there may be one per session. Once expired, it waits for all expired
 * entries that are not bulk, so that a backlog of them delays neither probes nor log pushes. */
static inline struct deadline deadline_make_bulk(deadline_fn *expire, void *owner)
{
    return (struct deadline){.expire = expire, .owner = owner, .is_bulk = true};
}

struct timer_wheel;

/* Returns the size of a wheel. The owner allocates it zeroed and calls timer_wheel_init. */
size_t timer_wheel_bytes(void);
void timer_wheel_init(struct timer_wheel *wheel, uint64_t now_ns);

/* Sets or moves an entry whose handler is filled in. A past time means the next
 * tick, so a loop over expired entries terminates even if it keeps setting them to "now". */
void timer_wheel_set(struct timer_wheel *wheel, struct deadline *entry, uint64_t at_ns);

/* Sets a recurring entry with slack, because on an idle node a wakeup costs more than the work. It
 * expires up to half a second early if the owner is awake anyway, and forces a wakeup only a
 * quarter of a second after its time. An entry less than a second away has no slack. Use it for a
 * handful of entries only: each poll may visit them all. */
#define TIMER_WHEEL_EARLY_NS (UINT64_C(500) * 1000000)
#define TIMER_WHEEL_LATE_NS (UINT64_C(250) * 1000000)
void timer_wheel_set_flexible(struct timer_wheel *wheel, struct deadline *entry, uint64_t at_ns);

void timer_wheel_cancel(struct timer_wheel *wheel, struct deadline *entry); /* accepts unset ones */
bool timer_wheel_is_set(const struct deadline *entry);

/* Pops the next entry that has expired at now_ns, or returns NULL. It also returns NULL after
 * moving this many entries between slots, which takes up to 4 ms. timer_wheel_earliest_ns then lies
 * in the past, and an entry that is set meanwhile may precede older ones of its tick. */
enum { TIMER_WHEEL_CASCADE_MAX = 16384 };
struct deadline *timer_wheel_next_due(struct timer_wheel *wheel, uint64_t now_ns);

/* Returns when to call timer_wheel_next_due next, or UINT64_MAX if nothing is set. O(1). The result
 * is at most one tick after the earliest entry. It may be earlier if that entry is distant and
 * shares its slot with many others; the entry then cascades to a lower level. */
uint64_t timer_wheel_earliest_ns(const struct timer_wheel *wheel);

#endif
