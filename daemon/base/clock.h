/* clock.h - a monotonic clock for timers, and the wall clock for logs and tokens. */
#ifndef WEFT_DAEMON_BASE_CLOCK_H
#define WEFT_DAEMON_BASE_CLOCK_H

#include <stdint.h>

enum { CLOCK_TEXT_BYTES = 32 };

#define CLOCK_MS_NS UINT64_C(1000000)
#define CLOCK_S_NS UINT64_C(1000000000)

/* Returns nanoseconds since boot, including suspension. Never decreases within a thread. */
uint64_t clock_now_ns(void);

/* Returns the CPU time of the calling thread. Unlike the other clocks, it costs a system call. */
uint64_t clock_thread_cpu_ns(void);

/* Returns milliseconds since the Unix epoch. */
uint64_t clock_wall_ms(void);

/* Formats a wall time as 2026-11-22T08:40:01.002Z. */
void clock_format(uint64_t wall_ms, char text[CLOCK_TEXT_BYTES]);

static inline uint64_t clock_earlier(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

#endif
