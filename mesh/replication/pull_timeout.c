/* pull_timeout.c - decides when the answer to a pull is overdue. */
#include "mesh/replication/pull_timeout.h"

#include "mesh/node/retry.h"

enum {
    TIMEOUT_MS = 2000, /* a chunk takes 65 ms at 1 MB/s, and membership detects a crash sooner */
    DOUBLINGS_MAX = 4,
    COSTLY_BYTES = 4096,  /* a smaller duplicate costs less than a longer wait for a lost answer */
    BYTES_PER_MS_MIN = 8, /* thirty members that share 2 Mbit/s */
    ANNOUNCED_MS_MAX = 120000, /* a link can also fail in the middle of an answer */
};

static uint64_t first_timeout_ns(const struct context *context)
{
    return retry_pause_ns(context, TIMEOUT_MS + (uint32_t)context_large_delay_ms(context), 0);
}

uint64_t pull_timeout_check(struct context *context, uint64_t source, uint64_t sent_ns,
                            uint32_t repeats)
{
    struct link *link = links_of_instance(context->links, source);
    if (link == NULL)
        return 0;
    struct link_source *state = &link->source;
    uint64_t from_ns =
        link->forward_up && state->expected_ns > sent_ns ? state->expected_ns : sent_ns;
    uint32_t doublings = state->doublings + repeats;
    uint64_t due_ns = from_ns + (first_timeout_ns(context)
                                 << (doublings < DOUBLINGS_MAX ? doublings : DOUBLINGS_MAX));
    uint64_t next_ns = context->now_ns + TIMEOUT_MS * MS_NS; /* the timeout may shrink meanwhile */
    if (context->now_ns < due_ns)
        return due_ns < next_ns ? due_ns : next_ns;
    count(context, COUNTER_log_pulls_repeated);
    return 0;
}

void pull_timeout_was_short(struct context *context, uint64_t source, size_t bytes)
{
    if (bytes >= ANNOUNCED_BYTES_MIN)
        pull_timeout_arrived(context, source);
    struct link *link = links_of_instance(context->links, source);
    if (link != NULL && bytes >= COSTLY_BYTES && link->source.doublings < DOUBLINGS_MAX)
        link->source.doublings++;
}

void pull_timeout_announced(struct context *context, uint64_t source, uint64_t bytes)
{
    struct link *link = links_of_instance(context->links, source);
    uint64_t ms = bytes / BYTES_PER_MS_MIN;
    if (link == NULL)
        return;
    link->source.announced_ns = context->now_ns;
    link->source.announced_bytes = bytes;
    link->source.expected_ns =
        context->now_ns + (ms < ANNOUNCED_MS_MAX ? ms : ANNOUNCED_MS_MAX) * MS_NS;
}

bool pull_timeout_is_expected(const struct context *context, uint64_t source)
{
    const struct link *link = links_of_instance(context->links, source);
    return link != NULL && link->forward_up && link->source.expected_ns > context->now_ns;
}

void pull_timeout_arrived(struct context *context, uint64_t source)
{
    struct link *link = links_of_instance(context->links, source);
    if (link != NULL && link->source.expected_ns > context->now_ns)
        link->source.expected_ns = context->now_ns; /* answers may have waited behind it */
}

void pull_timeout_answered(struct context *context, uint64_t source, uint64_t sent_ns)
{
    struct link *link = links_of_instance(context->links, source);
    if (link == NULL)
        return;
    struct link_source *state = &link->source;
    pull_timeout_arrived(context, source);
    if (state->doublings > 0 && 4 * (context->now_ns - sent_ns) < first_timeout_ns(context)
                                                                      << state->doublings)
        state->doublings--;
}

void pull_timeout_reset(struct context *context, uint64_t source)
{
    struct link *link = links_of_instance(context->links, source);
    if (link != NULL)
        link->source = (struct link_source){0};
}
