/* filter_pacer.c - limits the share of time that a node spends on scans. */
#include "mesh/filter/filter_pacer.h"

enum {
    PAUSE_PER_SCAN = 2, /* a pause of twice a scan's time leaves scans a third */
    /* Slow cores take five times the estimate. Beyond this factor the time has gone into other work
     * of the same iteration, or the process was suspended. */
    ESTIMATE_FACTOR_MAX = 8,
    /* More than a scan of a large node leaves, so listeners go on beside queued scans. */
    OVERDRAWN_NS = 50 * 1000 * 1000,
    DEBT_MAX_NS = 1000 * 1000 * 1000, /* more than the most expensive filter takes */
};

void filter_pacer_init(struct filter_pacer *pacer)
{
    *pacer = (struct filter_pacer){.credit_ns = FILTER_PACER_BURST_NS};
}

static uint64_t smaller(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

void filter_pacer_settle(struct filter_pacer *pacer, uint64_t now_ns)
{
    uint64_t passed_ns = now_ns - pacer->at_ns;
    uint64_t took_ns = pacer->estimate_ns < FILTER_PACER_FREE_NS
                           ? 0
                           : smaller(passed_ns, pacer->estimate_ns * ESTIMATE_FACTOR_MAX);
    int64_t credit_ns = pacer->credit_ns - (int64_t)took_ns;
    if (credit_ns < -DEBT_MAX_NS)
        credit_ns = -DEBT_MAX_NS;
    uint64_t missing_ns = (uint64_t)(FILTER_PACER_BURST_NS - credit_ns);
    pacer->credit_ns =
        credit_ns + (int64_t)smaller((passed_ns - took_ns) / PAUSE_PER_SCAN, missing_ns);
    pacer->charged_ns += took_ns;
    pacer->estimate_ns = 0;
}

static uint64_t debt_ns(const struct filter_pacer *pacer)
{
    int64_t left_ns = pacer->credit_ns - (int64_t)pacer->estimate_ns;
    return left_ns < 0 ? (uint64_t)-left_ns : 0;
}

bool filter_pacer_is_overdrawn(const struct filter_pacer *pacer)
{
    return debt_ns(pacer) > OVERDRAWN_NS;
}

uint64_t filter_pacer_wait_ns(const struct filter_pacer *pacer)
{
    return smaller(debt_ns(pacer), DEBT_MAX_NS) * PAUSE_PER_SCAN;
}
