/* fleet_ledger.h - accounts for one stream of numbered QoS 1 messages. The sender repeats a number
 * until it is acknowledged, so a number can arrive several times, and before its acknowledgement.
 * Memory: 16 bytes, because a fleet has millions of streams. */
#ifndef WEFT_BENCH_FLEET_LEDGER_H
#define WEFT_BENCH_FLEET_LEDGER_H

#include <stdint.h>

struct fleet_ledger {
    uint32_t acknowledged; /* the numbers from 1 to this one */
    uint32_t highest;      /* received */
    uint32_t recent;       /* bit i: highest - i was received */
    uint32_t received;     /* different numbers */
};

/* Records a number from 1 to acknowledged + 1, and returns whether it is new. One that arrives 32
 * or more places late counts as a duplicate. */
static inline bool fleet_ledger_admit(struct fleet_ledger *ledger, uint32_t number)
{
    if (number > ledger->highest) {
        uint32_t ahead = number - ledger->highest;
        ledger->recent = ahead < 32 ? ledger->recent << ahead : 0;
        ledger->highest = number;
    }
    uint32_t behind = ledger->highest - number;
    if (behind >= 32 || (ledger->recent >> behind & 1) != 0)
        return false;
    ledger->recent |= UINT32_C(1) << behind;
    ledger->received++;
    return true;
}

/* Returns how many acknowledged messages have not arrived. */
static inline uint32_t fleet_ledger_missing(const struct fleet_ledger *ledger)
{
    return ledger->acknowledged + (ledger->highest > ledger->acknowledged) - ledger->received;
}

#endif
