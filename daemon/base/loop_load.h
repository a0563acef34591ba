/* loop_load.h - decides whether the main loop is under load, from the share of time that it is
 * awake. That includes waiting for a core, so a node on a saturated machine counts as loaded.
 * Memory: the caller's, zeroed at first. */
#ifndef WEFT_DAEMON_BASE_LOOP_LOAD_H
#define WEFT_DAEMON_BASE_LOOP_LOAD_H

#include <stdint.h>

#define LOOP_LOAD_PERIOD_NS UINT64_C(100000000)

/* libzmq's thread needs about as much again. Pacing itself lowers the load, hence the wide gap. */
enum { LOOP_LOAD_HIGH_PERCENT = 40, LOOP_LOAD_LOW_PERCENT = 15 };

struct loop_load {
    uint64_t since_ns;
    uint64_t busy_ns; /* since then; the caller adds to it */
    bool is_high;
};

/* Ends the period if it is over. Returns whether is_high has changed. */
static inline bool loop_load_update(struct loop_load *load, uint64_t now_ns)
{
    uint64_t period_ns = now_ns - load->since_ns;
    bool was_high = load->is_high;
    if (period_ns < LOOP_LOAD_PERIOD_NS)
        return false;
    uint64_t percent = 100 * load->busy_ns / period_ns;
    load->is_high = percent >= (was_high ? LOOP_LOAD_LOW_PERCENT : LOOP_LOAD_HIGH_PERCENT);
    load->since_ns = now_ns;
    load->busy_ns = 0;
    return load->is_high != was_high;
}

#endif
