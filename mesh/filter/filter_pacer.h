/* filter_pacer.h - limits the scans of a node to a third of its time (a token bucket with debt).
 *
 * The core reads no clock, so a scan is first charged by estimate. The next input shows how much
 * time has really passed, and that replaces the estimate. Only the time between scans earns credit.
 * Nothing is interrupted or refused here: mesh/loop/scan_queue.h delays scans while there is debt.
 * Memory: fixed size, the caller's. */
#ifndef WEFT_MESH_FILTER_FILTER_PACER_H
#define WEFT_MESH_FILTER_FILTER_PACER_H

#include <stdint.h>

enum {
    /* The estimates. Among many sessions, a visit costs a few cache misses. */
    FILTER_PACER_VISIT_NS = 120,
    FILTER_PACER_TEST_NS = 4,
    FILTER_PACER_STEP_NS = 12, /* of a regular expression */
    /* An input that scans less is not charged, because its handling costs about as much anyway. A
     * node with up to 190 sessions therefore never delays a plain filter on its own account. */
    FILTER_PACER_FREE_NS = 25 * 1000,
    /* The most credit: two scans of 100,000 sessions may follow each other without a pause. */
    FILTER_PACER_BURST_NS = 25 * 1000 * 1000,
};

struct filter_pacer {
    int64_t credit_ns;    /* at at_ns, before the estimate; negative: debt */
    uint64_t at_ns;       /* the time of the current input */
    uint64_t estimate_ns; /* of the scans at that time */
    uint64_t charged_ns;  /* the total so far, for a metric */
};

void filter_pacer_init(struct filter_pacer *pacer);

/* Replaces the estimate with the time that has passed, and adds the credit for the rest of it. */
void filter_pacer_settle(struct filter_pacer *pacer, uint64_t now_ns);

/* Sets the time of the current input, which must be monotonic. */
static inline void filter_pacer_advance(struct filter_pacer *pacer, uint64_t now_ns)
{
    if (now_ns > pacer->at_ns &&
        (pacer->estimate_ns > 0 || pacer->credit_ns < FILTER_PACER_BURST_NS))
        filter_pacer_settle(pacer, now_ns);
    pacer->at_ns = now_ns;
}

/* Charges work that the current input has caused, whatever the debt. */
static inline void filter_pacer_charge(struct filter_pacer *pacer, uint64_t estimate_ns)
{
    pacer->estimate_ns += estimate_ns;
}

static inline bool filter_pacer_has_credit(const struct filter_pacer *pacer)
{
    return pacer->credit_ns > (int64_t)pacer->estimate_ns;
}

/* Returns whether the debt is so high that work which is not queued should pause, too. */
bool filter_pacer_is_overdrawn(const struct filter_pacer *pacer);

/* Returns how long it takes to repay the debt; 0: there is none. */
uint64_t filter_pacer_wait_ns(const struct filter_pacer *pacer);

/* Returns when the pacer needs an input, or UINT64_MAX. Without one right after a scan, it would
 * take the loop's sleep for the scan's time. */
static inline uint64_t filter_pacer_deadline_ns(const struct filter_pacer *pacer)
{
    return pacer->estimate_ns >= FILTER_PACER_FREE_NS ? pacer->at_ns + 1000 : UINT64_MAX;
}

#endif
