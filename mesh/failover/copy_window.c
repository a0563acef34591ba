/* copy_window.c - paces the session records that are sent to a member in bulk. The window grows on
 * a fast link, so that its latency does not limit the rate. */
#include "mesh/failover/copy_window.h"

#include "mesh/node/links.h"
#include "mesh/node/retry.h"
#include "proto/kind.h"
#include "proto/session_record.h"

enum {
    WINDOW_BYTES_MIN = 64 * 1024,
    DOUBLINGS_MAX = 4,
    QUICK_MS =
        50, /* beyond the round trip; the window doubles below it, and halves above twice it */
    REPEAT_MS = 1000,
    IDLE_MS = 1000, /* after that, the link may have another rate */
};

static void send_empty_copy(const struct peers *peers, const struct node *node, uint8_t flags,
                            uint64_t correlation)
{
    const struct record_copy fields = {0};
    const struct outgoing message = {.kind = KIND_COPY,
                                     .flags = flags,
                                     .correlation = correlation,
                                     .schema = &record_copy_schema,
                                     .fields = &fields};
    (void)peers_send(peers, node, &message);
}

bool copy_window_admit(const struct peers *peers, uint64_t instance)
{
    const struct context *context = peers->context;
    struct node *node = peers_find(peers, instance);
    if (node == NULL)
        return true;
    struct copy_window *window = &node->copies;
    uint64_t silent_ns = context->now_ns - window->active_ns;
    if (window->closed_ns == 0) {
        if (silent_ns >= IDLE_MS * MS_NS)
            window->doublings = 0;
        if (window->bytes < (size_t)WINDOW_BYTES_MIN << window->doublings)
            return true;
        window->closed_ns = context->now_ns;
    } else if (silent_ns < retry_pause_ns(context, REPEAT_MS, 0)) {
        return false;
    }
    window->active_ns = context->now_ns;
    send_empty_copy(peers, node, MESSAGE_WANTS_ANSWER, window->closed_ns);
    return false;
}

void copy_window_charge(const struct peers *peers, uint64_t instance, size_t bytes)
{
    struct node *node = peers_find(peers, instance);
    if (node == NULL)
        return;
    node->copies.bytes += bytes;
    node->copies.active_ns = peers->context->now_ns;
}

bool copy_window_receive(const struct peers *peers, struct node *node,
                         const struct message *message)
{
    struct copy_window *window = &node->copies;
    if ((message->flags & MESSAGE_WANTS_ANSWER) != 0) {
        send_empty_copy(peers, node, 0, message->correlation);
        return false;
    }
    if (window->closed_ns == 0 || message->correlation != window->closed_ns)
        return false;
    const struct link *link = peers_link(peers, node);
    uint64_t now_ns = peers->context->now_ns, took_ms = (now_ns - window->closed_ns) / MS_NS;
    uint64_t quick_ms = QUICK_MS + (link == NULL ? 0 : link->clock.rtt_min_ms);
    if (took_ms < quick_ms && window->doublings < DOUBLINGS_MAX)
        window->doublings++;
    else if (took_ms > quick_ms + QUICK_MS && window->doublings > 0)
        window->doublings--;
    *window = (struct copy_window){.doublings = window->doublings, .active_ns = now_ns};
    return true;
}
