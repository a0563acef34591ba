/* link_pacing.c - waiting helps only if more messages arrive meanwhile. A publisher that awaits a
 * reaction to each message sends none, so pacing pauses when it gathers nothing. */
#include "mesh/queue/link_pacing.h"

#include "mesh/base/timer_wheel.h"

enum {
    BUSY_MIN = 32,  /* sends before pacing begins */
    LONELY_MAX = 4, /* random arrivals rarely leave this many periods in a row with one message */
    PAUSE_MS = 200, /* so such a publisher loses 2% of its time */
};

void link_pacing_sent(struct link_pacing *pacing, uint64_t now_ns, uint32_t messages)
{
    /* The daemon's timers have a resolution of a millisecond. */
    uint64_t quick_ns = pacing->period_ns + (pacing->until_ns == 0 ? 0 : 2 * MS_NS);
    if (now_ns < pacing->until_ns)
        return; /* a link was full, or had other messages */
    pacing->busy =
        now_ns - pacing->sent_ns < quick_ns ? pacing->busy + (pacing->busy < BUSY_MIN) : 0;
    pacing->lonely = pacing->until_ns != 0 && messages == 1 ? pacing->lonely + 1 : 0;
    pacing->sent_ns = now_ns;
    if (pacing->lonely == LONELY_MAX)
        pacing->resume_ns = now_ns + PAUSE_MS * MS_NS;
    pacing->until_ns =
        pacing->busy == BUSY_MIN && now_ns >= pacing->resume_ns ? now_ns + pacing->period_ns : 0;
}
