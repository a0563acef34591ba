/* link_progress.c - tracks which frames of a forward link the peer has confirmed. Frame numbers
 * wrap around, so they are compared by their distance from `sent`. */
#include "mesh/node/link_progress.h"

#include "mesh/base/timer_wheel.h"
#include "mesh/queue/frame_builder.h"
#include "proto/kind.h"

enum {
    SILENCE_MS = 2000, /* TCP retransmits a segment three times in less */
    /* A frame is confirmed only as a whole. A link above 128 kbit/s is never taken for stalled, and
     * a slower one until the doublings have made up for it. */
    SLOWEST_BYTES_PER_MS = 16,
    DOUBLINGS_MAX = 6,
    STALLED_DOUBLINGS_MAX = 3, /* a link that is repaired should work again within half a minute */
    DOUBLING_KEPT_MS = 60000,
    TEST_BYTES = 9216, /* more than a jumbo frame holds */
};

static const uint8_t padding[TEST_BYTES];

void link_progress_sent(struct link_progress *progress, uint32_t sequence, size_t bytes,
                        uint64_t now_ns)
{
    if (progress->waiting_ns == 0) {
        progress->waiting_ns = now_ns;
        progress->mark = sequence;
        progress->marked_bytes = (uint32_t)bytes;
        progress->later_bytes = 0;
    } else if (bytes > progress->later_bytes) {
        progress->later_bytes = (uint32_t)bytes;
    }
}

void link_progress_confirm(struct link_progress *progress, uint32_t sent, uint32_t confirmed,
                           uint64_t now_ns)
{
    if (sent - confirmed >= sent - progress->confirmed)
        return;
    progress->confirmed = confirmed;
    progress->waiting_ns = confirmed == sent ? 0 : now_ns;
    progress->denied_ns = 0;
    progress->is_stalled = false;
    if (sent - confirmed <= sent - progress->mark) {
        progress->mark = sent;
        progress->marked_bytes = progress->later_bytes;
        progress->later_bytes = 0;
    }
    if (progress->doublings > 0 && confirmed == sent &&
        now_ns - progress->stalled_ns >= DOUBLING_KEPT_MS * MS_NS) {
        progress->doublings--;
        progress->stalled_ns = now_ns;
    }
}

bool link_progress_received(struct link_progress *progress, uint32_t connection, uint32_t sequence)
{
    bool has_gap = connection != progress->connection && progress->received != 0 &&
                   sequence != progress->received + 1;
    progress->connection = connection;
    progress->received = sequence;
    return has_gap && progress->is_enabled;
}

/* It makes no difference whether this node or TCP has given up on a stalled connection first. */
void link_progress_lost(struct link_progress *progress, uint32_t sent, uint64_t now_ns)
{
    if (progress->denied_ns != 0) {
        if (progress->doublings < (progress->is_stalled ? STALLED_DOUBLINGS_MAX : DOUBLINGS_MAX))
            progress->doublings++;
        progress->is_stalled = true;
        progress->stalled_ns = now_ns;
    }
    progress->confirmed = sent;
    progress->waiting_ns = progress->denied_ns = 0;
}

uint64_t link_progress_allowance_ms(const struct link_progress *progress)
{
    return (uint64_t)(SILENCE_MS + progress->marked_bytes / SLOWEST_BYTES_PER_MS)
           << progress->doublings;
}

void link_progress_send_test(struct send_queue *forward, uint64_t correlation, bool wants_echo)
{
    const struct outgoing test = {.kind = KIND_LINK_TEST,
                                  .flags = wants_echo ? MESSAGE_WANTS_ANSWER : 0,
                                  .correlation = correlation,
                                  .body = span_of(padding, sizeof padding)};
    (void)send_queue_send(forward, &test); /* a full queue fails the test */
}

void link_progress_lead_with_test(struct send_queue *forward)
{
    const struct outgoing test = {
        .kind = KIND_LINK_TEST, .body = span_of(padding, sizeof padding), .is_urgent = true};
    if (send_queue_send(forward, &test) == ERROR_OK)
        frame_builder_end_after_urgent(forward);
}
