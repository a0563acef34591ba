/* followers.c - tracks how each peer follows a log, and sizes the answers to its pulls. The link
 * idles for one round trip per chunk, and other messages may have to wait for a whole chunk. The
 * size therefore adapts until a pull takes 4 to 10 round trips. In addition, an answer carries as
 * much as was written since the last one. Otherwise a peer with a fast link would fall behind just
 * because it is distant, or because either node is busy. */
#include "mesh/replication/followers.h"

enum {
    CHUNK_BYTES_MIN = 8 * 1024,    /* 33 ms at 2 Mbit/s */
    CHUNK_BYTES_MAX = 1024 * 1024, /* as the largest value by default */
    EXTRA_BYTES_MAX = 4 * CHUNK_BYTES_MAX,
    ROUND_TRIPS_MIN = 4,
    ROUND_TRIPS_MAX = 10,
    QUICK_MS = 50, /* a chunk of the usual size that takes less holds up nothing for long */
    SLOW_MS = 200, /* beyond the round trips, this shows that the link is the limit */
    ROUND_TRIP_MS_MAX = 125, /* chunks stay well within the timeout of a pull */
    /* A pull that is not answered costs a timeout, so only a link that has stalled refuses one. */
    BACKLOG_BYTES_MAX = 8 * 1024 * 1024,
};

struct link_follower *followers_find(const struct log *log, uint64_t peer)
{
    struct link *link = links_of_instance(log->context->links, peer);
    return link == NULL ? NULL : followers_at(log, link);
}

void followers_set_pulling(const struct log *log, uint64_t peer, bool is_pulling)
{
    struct link_follower *follower = followers_find(log, peer);
    if (follower == NULL || follower->is_pulling == is_pulling)
        return;
    follower->is_pulling = is_pulling;
    follower->written_at_suspension = log->written.total;
    follower->notified_head = follower->notified_ns = 0;
}

bool followers_is_pulling(const struct log *log, uint64_t peer)
{
    const struct link_follower *follower = followers_find(log, peer);
    return follower != NULL && follower->is_pulling;
}

static uint32_t adapt_chunk(uint32_t bytes, uint64_t took_ms, uint64_t rtt_ms)
{
    uint64_t counted_ms = rtt_ms < ROUND_TRIP_MS_MAX ? rtt_ms : ROUND_TRIP_MS_MAX;
    uint64_t low_ms = rtt_ms + (ROUND_TRIPS_MIN - 1) * counted_ms;
    uint64_t high_ms = rtt_ms + (ROUND_TRIPS_MAX - 1) * counted_ms;
    if (took_ms < low_ms || (bytes < LOG_CHUNK_BYTES && took_ms < QUICK_MS))
        return bytes < CHUNK_BYTES_MAX ? 2 * bytes : bytes;
    if (took_ms > high_ms && (bytes > LOG_CHUNK_BYTES || took_ms > SLOW_MS))
        return bytes > CHUNK_BYTES_MIN ? bytes / 2 : bytes;
    return bytes;
}

size_t followers_begin_answer(const struct log *log, uint64_t peer, bool is_of_all)
{
    struct link *link = links_of_instance(log->context->links, peer);
    if (link == NULL || !link->forward_up || link->forward.bytes > BACKLOG_BYTES_MAX)
        return 0;
    struct link_follower *follower = followers_at(log, link);
    uint64_t now_ns = log->context->now_ns, extra = 0;
    uint64_t written = log->written.total + (is_of_all ? log->received.total : 0);
    uint64_t took_ms = (now_ns - follower->answered_ns) / MS_NS, rtt_ms = link->clock.rtt_min_ms;
    follower->is_quick = follower->chunk_bytes != 0 && took_ms < QUICK_MS;
    if (follower->chunk_bytes == 0) {
        follower->chunk_bytes = LOG_CHUNK_BYTES;
    } else {
        follower->chunk_bytes = adapt_chunk(follower->chunk_bytes, took_ms, rtt_ms);
        if (took_ms < SLOW_MS + ROUND_TRIPS_MIN * rtt_ms && written > follower->written_at_answer)
            extra = written - follower->written_at_answer;
    }
    follower->answered_ns = now_ns;
    follower->written_at_answer = written;
    return follower->chunk_bytes + (extra < EXTRA_BYTES_MAX ? extra : EXTRA_BYTES_MAX);
}

void followers_end_transfer(const struct log *log, uint64_t peer)
{
    struct link_follower *follower = followers_find(log, peer);
    if (follower != NULL)
        follower->chunk_bytes = 0;
}
