#include "mesh/emit/delivery/slow_start.h"

enum {
    STALLS_MAX = 6, /* each quadruples the lowest limit, which then exceeds any window */
    GROWTH_MAX = 4, /* per round trip, because the first messages may only have filled a queue */
    WORKING_MS_MAX = 30000, /* half of the usual keepalive; longer ones would delay batches more */
};

static uint32_t ms_of(uint64_t ns)
{
    return (uint32_t)(ns / 1000000);
}

uint32_t slow_start_limit(const struct slow_start *start)
{
    uint32_t lowest = (uint32_t)SLOW_START_MESSAGES << 2 * start->stalls;
    return start->measured > lowest ? start->measured : lowest;
}

void slow_start_note_sent(struct slow_start *start, uint64_t position, uint32_t in_flight,
                          uint64_t now_ns)
{
    if (start->position != 0)
        return;
    start->position = position;
    start->in_flight = (uint16_t)in_flight;
    start->sent_ms = ms_of(now_ns);
}

void slow_start_note_acknowledged(struct slow_start *start, uint64_t position, uint16_t keepalive_s,
                                  uint64_t now_ns)
{
    if (start->position == 0 || position < start->position)
        return;
    uint64_t took_ms = (uint64_t)(ms_of(now_ns) - start->sent_ms) + 1;
    uint64_t measured = (uint64_t)start->in_flight * keepalive_s * 1000 / 3 / took_ms;
    uint64_t highest = (uint64_t)GROWTH_MAX * slow_start_limit(start);
    start->is_slow = measured < highest;
    measured = start->is_slow ? measured : highest;
    start->measured = measured < UINT16_MAX ? (uint16_t)measured : UINT16_MAX;
    start->position = 0;
}

bool slow_start_note_silence(struct slow_start *start, uint64_t silent_ms, uint16_t keepalive_s,
                             bool may_be_working)
{
    uint64_t working_ms = may_be_working ? (uint64_t)keepalive_s * 1000 / 2 : 0;
    if (silent_ms < SLOW_START_STALL_MS || (silent_ms < working_ms && silent_ms < WORKING_MS_MAX))
        return false;
    start->stalls = may_be_working || start->stalls == STALLS_MAX ? STALLS_MAX : start->stalls + 1;
    return true;
}
