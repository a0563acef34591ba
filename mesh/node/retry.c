/* retry.c - paces repeated requests to peers with exponential backoff. It needs no jitter, because
 * each node measures its own lateness. */
#include "mesh/node/retry.h"

enum {
    /* A node that waits for all members then repeats at most 250 requests a second. */
    PAUSE_PER_MEMBER_MS = 4,
    DOUBLINGS_MAX = 3,
    /* Without overload, a lost request is repeated several times within a client's timeout. */
    PAUSE_MS_MAX = 1000,
};

static uint32_t usual_pause_ms(const struct context *context, uint32_t first_ms, uint32_t attempts)
{
    uint64_t pause_ms = (uint64_t)context->peers * PAUSE_PER_MEMBER_MS;
    uint64_t max_ms = first_ms > PAUSE_MS_MAX ? first_ms : PAUSE_MS_MAX;
    if (pause_ms < first_ms)
        pause_ms = first_ms;
    pause_ms <<= attempts < DOUBLINGS_MAX ? attempts : DOUBLINGS_MAX;
    return (uint32_t)(pause_ms < max_ms ? pause_ms : max_ms);
}

uint64_t retry_pause_ns(const struct context *context, uint32_t first_ms, uint32_t attempts)
{
    return context_stretch_ns(context, usual_pause_ms(context, first_ms, attempts));
}

void retry_sent(struct retry *retry, const struct context *context, uint32_t first_ms)
{
    retry->sent_ns = context->now_ns;
    retry->pause_ms = usual_pause_ms(context, first_ms, retry->attempts++);
}
