/* log.c - push pacing. Every node pushes to N - 1 peers, so a fixed interval would make traffic
 * grow with N squared. An interval of N/2 ms limits each node to about 2,000 incoming pushes a
 * second. With twice that, half of the updates among 100 busy nodes would take over 60 ms. The
 * first entry after an idle period is pushed at once. Overload stretches the interval.
 *
 * Topics are pushed after each loop iteration. Among many nodes, each sequencer gets so few updates
 * that each would become a frame to every node, so they are paced too unless they fill a push. A
 * node whose client waits for a SET receives the entries at once, in the frame with the result. */
#include "mesh/replication/log.h"

#include "mesh/queue/frame_builder.h"
#include "mesh/replication/followers.h"
#include "mesh/replication/pull_timeout.h"
#include "mesh/write_timeouts.h"
#include "proto/kind.h"

enum {
    /* Size of a topic push: about 50 short updates. A peer serves others between messages, and each
     * update may go to thousands of its sessions. At half the size, overhead would dominate. */
    PUSH_BYTES = 2048,
    /* Up to this many nodes, 10,000 updates a second reach each sequencer every millisecond and
     * batch naturally when it is busy. With twice as many they do not. */
    NODES_FEW = 10,
    TOPICS_WAIT_MS_MAX = 50, /* people notice 100 ms; the way to a browser takes some, too */
    NS_PER_MS = 1000000,
    COPIED_BYTES_PER_WORK = 100, /* into fresh pages, per unit of outbox_charge */
    /* After a change every node compares heads this many times, which misses a lagging node with
     * probability e^-4. Afterwards only one comparison in this many runs: all of them would add a
     * tenth to the traffic of an idle cluster of 10. */
    COMPARES = 4,
};

/* A joiner replays a log from its start if the ring still has that. Without a limit on their age,
 * it would receive the entries about every node and session that has come and gone meanwhile. A
 * peer that is further behind than this gets a snapshot. */
static const uint64_t RETENTION_NS = 300 * UINT64_C(1000000000);

static deadline_fn notify_followers;

void log_init(struct log *log, struct context *context, enum log_stream stream,
              struct deadline push, struct deadline compare, uint32_t ring_blocks)
{
    *log = (struct log){.context = context,
                        .stream = stream,
                        .push = push,
                        .notice = deadline_make(notify_followers, log),
                        .compare = compare,
                        .is_paced = stream == LOG_OWNERSHIP};
    ring_init(&log->ring, &context->memory, ring_blocks);
    log_schedule_compare(log);
}

void log_clear(struct log *log)
{
    timer_wheel_cancel(log->context->deadlines, &log->push);
    timer_wheel_cancel(log->context->deadlines, &log->notice);
    timer_wheel_cancel(log->context->deadlines, &log->compare);
    ring_clear(&log->ring);
}

uint64_t log_head(const struct log *log)
{
    return log->ring.head;
}

void log_move_horizon(struct log *log, uint64_t at_ns)
{
    log->horizon_position = log_head(log) + 1;
    log->horizon_ns = at_ns > log->horizon_ns ? at_ns : log->horizon_ns;
}

void log_schedule_compare(struct log *log)
{
    struct context *context = log->context;
    uint64_t about_ns = (uint64_t)context->config->gossip.sync_ms * NS_PER_MS;
    uint64_t at_ns = context->now_ns + about_ns / 2 + random_below(&context->random, about_ns + 1);
    timer_wheel_set_flexible(context->deadlines, &log->compare, at_ns);
    ring_expire(&log->ring, context->now_ns, RETENTION_NS);
}

bool log_should_compare(struct log *log, uint64_t hash)
{
    log->unchanged = hash == log->compared ? log->unchanged + 1 : 0;
    log->compared = hash;
    return log->unchanged < COMPARES || log->unchanged % COMPARES == 0;
}

/* Returns how much may be queued on a link. Topics stop at half, so that ownership still gets
 * through. */
static size_t backlog_max(const struct log *log)
{
    return log->stream == LOG_OWNERSHIP ? LOG_BACKLOG_BYTES_MAX : LOG_BACKLOG_BYTES_MAX / 2;
}

static bool link_accepts(const struct log *log, const struct link *link)
{
    return link != NULL && link->forward_up && link->instance != 0 &&
           link->forward.bytes <= backlog_max(log);
}

uint64_t log_any_peer(struct log *log, uint64_t except)
{
    struct links *links = log->context->links;
    uint64_t chosen = 0;
    uint64_t seen = 0;
    const struct link *link = NULL;
    while ((link = links_next(links, link)) != NULL) {
        if (link->instance == except || !link_accepts(log, link))
            continue;
        if (random_below(&log->context->random, ++seen) == 0)
            chosen = link->instance;
    }
    return chosen;
}

void log_hold(struct log *log, bool is_held)
{
    log->is_held = is_held;
}

uint64_t log_push_interval_ns(const struct log *log)
{
    uint64_t nodes = 1;
    const struct link *link = NULL;
    while ((link = links_next(log->context->links, link)) != NULL)
        nodes += link->forward_up ? 1 : 0;
    return nodes * NS_PER_MS / 2;
}

/* Returns when topics may be pushed: now, or later if they are few among many nodes. */
static uint64_t topics_push_at_ns(const struct log *log)
{
    uint64_t interval_ns = log_push_interval_ns(log);
    uint64_t last = 0;
    if (interval_ns <= NODES_FEW * NS_PER_MS / 2 || log->pushed < ring_floor(&log->ring))
        return 0;
    (void)ring_measure(&log->ring, log->pushed, PUSH_BYTES, &last);
    if (last < log_head(log))
        return 0;
    return log->pushed_at_ns + (interval_ns < TOPICS_WAIT_MS_MAX * NS_PER_MS
                                    ? interval_ns
                                    : TOPICS_WAIT_MS_MAX * NS_PER_MS);
}

void log_append(struct log *log, struct span entry)
{
    if (!ring_append(&log->ring, entry))
        ring_skip(&log->ring);
    rate_add(&log->written, log->context->now_ns, entry.bytes);
    if (log->is_paced && !timer_wheel_is_set(&log->push)) {
        uint64_t now_ns = log->context->now_ns;
        uint64_t interval_ns = log_push_interval_ns(log) * context_stretch(log->context);
        uint64_t at_ns = log->pushed == 0 ? now_ns : log->pushed_at_ns + interval_ns;
        if (at_ns <= now_ns)
            log_push(log); /* a deadline would come up to a tick later */
        else
            timer_wheel_set(log->context->deadlines, &log->push, at_ns);
    }
}

void log_push_soon(struct log *log)
{
    if (!timer_wheel_is_set(&log->push))
        timer_wheel_set(log->context->deadlines, &log->push, log->context->now_ns);
}

bool log_send(struct log *log, uint64_t peer, const struct outgoing *message)
{
    struct link *link = links_of_instance(log->context->links, peer);
    return link_accepts(log, link) && send_queue_send(&link->forward, message) == ERROR_OK;
}

bool log_can_respond(const struct log *log, uint64_t peer)
{
    return link_accepts(log, links_of_instance(log->context->links, peer));
}

/* Copies up to bytes_max of the entries after `after` into the scratch arena. Returns false without
 * memory; peers then pull them later. */
static bool entries_gather(struct log *log, const struct ring *ring, uint64_t writer,
                           uint64_t after, size_t bytes_max, struct log_entries *entries,
                           struct span *body)
{
    *entries = (struct log_entries){
        .writer = writer, .stream = (uint8_t)log->stream, .first = after + 1, .head = ring->head};
    if (after < log->horizon_position)
        entries->horizon_ms = 1 + (log->context->now_ns - log->horizon_ns) / NS_PER_MS;
    size_t bytes = ring_measure(ring, after, bytes_max, &entries->last);
    if (entries->last == after) { /* a larger entry is sent alone */
        entries->last = after + 1;
        bytes = ring_entry_bytes(ring, after + 1);
    }
    uint8_t *copy = arena_new(&log->context->scratch, bytes);
    if (copy == NULL)
        return false;
    ring_copy(ring, after, entries->last, copy);
    if (bytes > CLIENT_MESSAGE_BYTES_MAX) /* further pulls wait for the next iteration */
        outbox_charge(log->context->outbox, (uint32_t)(bytes / COPIED_BYTES_PER_WORK));
    *body = span_of(copy, bytes);
    return true;
}

static struct outgoing entries_message(const struct log_entries *entries, uint64_t correlation,
                                       struct span body)
{
    return (struct outgoing){.kind = KIND_LOG_ENTRIES,
                             .correlation = correlation,
                             .schema = &log_entries_schema,
                             .fields = entries,
                             .body = body};
}

static uint32_t write_rate(const struct log *log)
{
    uint64_t rate = rate_per_second(&log->written, log->context->now_ns);
    return rate < UINT32_MAX ? (uint32_t)rate : UINT32_MAX;
}

static struct log_entries head_only(const struct log *log, uint64_t writer, uint64_t head)
{
    return (struct log_entries){.writer = writer,
                                .stream = (uint8_t)log->stream,
                                .first = head + 1,
                                .last = head,
                                .head = head,
                                .has_orphans = log->has_orphans,
                                .write_rate =
                                    writer == log->context->instance ? write_rate(log) : 0};
}

/* Queues the head, even on a congested link. */
static void send_notice(struct log *log, uint64_t peer, uint64_t head, size_t coming_bytes)
{
    struct log_entries entries = head_only(log, log->context->instance, head);
    struct outgoing message = entries_message(&entries, LOG_NOTICE, (struct span){0});
    entries.coming_bytes = (uint32_t)coming_bytes;
    (void)links_send(log->context->links, peer, &message);
}

/* Sends the head in place of the entries, at most once per SET_SKIPPED_MS. The peer may not know
 * that it lags, or may have caught up through another node. */
static void notify_follower(struct log *log, struct link *link)
{
    struct link_follower *follower = followers_at(log, link);
    uint64_t due_ns = follower->notified_ns + SET_SKIPPED_MS * MS_NS;
    if (!link->forward_up || !follower->is_pulling || follower->notified_head == log_head(log))
        return;
    if (follower->notified_head == 0 || log->context->now_ns >= due_ns) {
        follower->notified_head = log_head(log);
        follower->notified_ns = log->context->now_ns;
        send_notice(log, link->instance, log_head(log), 0);
    } else if (!timer_wheel_is_set(&log->notice) || log->notice.at_ns > due_ns) {
        timer_wheel_set(log->context->deadlines, &log->notice, due_ns);
    }
}

static void notify_followers(struct deadline *due)
{
    struct log *log = due->owner;
    struct link *link = NULL;
    while ((link = links_next(log->context->links, link)) != NULL)
        notify_follower(log, link);
}

/* Leaves it to the peer to pull the entries that are being pushed. */
static void skip_follower(struct log *log, struct link *link)
{
    if (!link->forward_up || link->instance == 0)
        return;
    followers_set_pulling(log, link->instance, true);
    uint64_t lagging_bytes = log->written.total - followers_at(log, link)->written_at_suspension;
    if (lagging_bytes > log->lagging_bytes)
        log->lagging_bytes = lagging_bytes;
    notify_follower(log, link);
}

static void push_to_all(struct log *log, const struct log_entries *entries, struct span body)
{
    struct outgoing message = entries_message(entries, 0, body);
    size_t pushed_bytes = 0;
    struct link *link = NULL;
    log->lagging_bytes = 0;
    while ((link = links_next(log->context->links, link)) != NULL) {
        /* Copying a large value for all peers at once would delay probes, so the rest pull it. */
        bool is_due =
            body.bytes <= CLIENT_MESSAGE_BYTES_MAX || pushed_bytes < LARGE_MESSAGE_BYTES_MAX;
        is_due = is_due && !followers_at(log, link)->is_pulling && link_accepts(log, link);
        if (is_due && body.bytes > FORWARD_FRAME_BYTES_AIM)
            send_notice(log, link->instance, entries->first - 1, body.bytes);
        if (is_due && send_queue_send(&link->forward, &message) == ERROR_OK) {
            log->context->counters[COUNTER_log_entries_out] += entries->last - entries->first + 1;
            pushed_bytes += body.bytes;
        } else {
            skip_follower(log, link);
        }
    }
}

void log_flush(struct log *log)
{
    if (log->pushed == log_head(log))
        return;
    uint64_t at_ns = topics_push_at_ns(log);
    if (at_ns <= log->context->now_ns) {
        timer_wheel_cancel(log->context->deadlines, &log->push);
        log_push(log);
    } else if (!timer_wheel_is_set(&log->push) || log->push.at_ns > at_ns) {
        timer_wheel_set(log->context->deadlines, &log->push, at_ns);
    }
}

void log_empty_ring(struct log *log)
{
    if (log->pushed < log_head(log)) {
        timer_wheel_cancel(log->context->deadlines, &log->push);
        log_push(log);
    }
    ring_restart(&log->ring, log_head(log));
}

void log_push_to(struct log *log, uint64_t peer)
{
    struct log_entries entries;
    struct span body;
    uint64_t after = log->pushed;
    if (peer == log->direct_peer && log->direct_head > after)
        after = log->direct_head;
    if (after == log_head(log) || topics_push_at_ns(log) <= log->context->now_ns ||
        followers_is_pulling(log, peer) ||
        !entries_gather(log, &log->ring, log->context->instance, after, PUSH_BYTES, &entries,
                        &body))
        return; /* the next flush brings them */
    struct outgoing message = entries_message(&entries, 0, body);
    if (!log_send(log, peer, &message))
        return;
    log->context->counters[COUNTER_log_entries_out] += entries.last - entries.first + 1;
    log->direct_peer = peer;
    log->direct_head = entries.last;
}

void log_push(struct log *log)
{
    while (log->pushed < log_head(log) && log->pushed >= ring_floor(&log->ring)) {
        struct log_entries entries;
        struct span body;
        size_t bytes_max = log->is_paced ? LOG_CHUNK_BYTES : PUSH_BYTES;
        if (!entries_gather(log, &log->ring, log->context->instance, log->pushed, bytes_max,
                            &entries, &body))
            break;
        entries.head = entries.last; /* the next message has the rest, so no pull is needed */
        push_to_all(log, &entries, body);
        log->pushed = entries.last;
    }
    /* The ring has dropped the rest already, or memory has run out. */
    struct link *link = NULL;
    while (log->pushed < log_head(log) && (link = links_next(log->context->links, link)) != NULL)
        skip_follower(log, link);
    log->pushed = log_head(log);
    log->pushed_at_ns = log->context->now_ns;
}

void log_respond_head(struct log *log, uint64_t peer, uint64_t correlation, uint64_t writer,
                      uint64_t head)
{
    struct log_entries entries = head_only(log, writer, head);
    struct outgoing message = entries_message(&entries, correlation, (struct span){0});
    if (writer == peer) /* a confirmation, which must not wait for a congested link to drain */
        disk_sync_send(log->context, peer, &message);
    else
        log_send(log, peer, &message);
}

void log_announce_head(struct log *log, uint64_t peer)
{
    log_respond_head(log, peer, 0, log->context->instance, log_head(log));
}

bool log_request_head(struct log *log, uint64_t peer, uint64_t correlation, bool suspends)
{
    const struct log_pull pull = {.writer = peer,
                                  .stream = (uint8_t)log->stream,
                                  .have = UINT64_MAX,
                                  .reads = log->reads,
                                  .suspends = suspends};
    const struct outgoing message = {.kind = KIND_LOG_PULL,
                                     .correlation = correlation,
                                     .schema = &log_pull_schema,
                                     .fields = &pull};
    return log_send(log, peer, &message);
}

bool log_claim_copies(struct log *log)
{
    if (log->whole_pulls == 0)
        return log->has_copies;
    log->whole_pulls--;
    return false;
}

void log_count_received(struct log *log, size_t bytes, bool is_pulled)
{
    rate_add(&log->received, log->context->now_ns, bytes);
    log->context->counters[COUNTER_log_pulled_bytes] += is_pulled ? bytes : 0;
}

/* Announces an answer that may take long. The announcement must not share its frame. */
static bool send_answer(struct log *log, uint64_t peer, const struct outgoing *message,
                        bool is_last)
{
    struct link *link = links_of_instance(log->context->links, peer);
    if (link == NULL || !link->forward_up)
        return false;
    if (message->body.bytes >= (followers_at(log, link)->is_quick ? (size_t)FORWARD_FRAME_BYTES_AIM
                                                                  : ANNOUNCED_BYTES_MIN)) {
        send_notice(log, peer, log_head(log), message->body.bytes);
        frame_builder_end_frame(&link->forward);
    }
    if (is_last)
        followers_end_transfer(log, peer);
    return links_send(log->context->links, peer, message);
}

bool log_serve_pull(struct log *log, const struct ring *ring, uint64_t peer, uint64_t correlation,
                    const struct log_pull *pull)
{
    bool is_own = ring == &log->ring;
    if (pull->have >= ring->head) {
        if (is_own && (pull->suspends || pull->have == ring->head))
            followers_set_pulling(log, peer, pull->suspends);
        log_respond_head(log, peer, correlation, pull->writer, ring->head);
        return true;
    }
    if (pull->have < ring_floor(ring) || pull->cursor.bytes > 0)
        return false;
    struct log_entries entries;
    struct span body;
    size_t bytes_max = followers_begin_answer(log, peer, false);
    if (bytes_max == 0 ||
        !entries_gather(log, ring, pull->writer, pull->have, bytes_max, &entries, &body))
        return true;
    entries.write_rate = write_rate(log);
    entries.has_orphans = log->has_orphans;
    struct outgoing message = entries_message(&entries, correlation, body);
    if (send_answer(log, peer, &message, entries.last == entries.head))
        log->context->counters[COUNTER_log_entries_out] += entries.last - entries.first + 1;
    if (is_own)
        followers_set_pulling(log, peer, entries.last < entries.head);
    return true;
}

/* After a snapshot of the directory, the peer pulls the entries that were written meanwhile. */
static bool must_replay(const struct log *log, uint64_t peer)
{
    const struct link_follower *follower = followers_find(log, peer);
    return log->stream == LOG_OWNERSHIP && follower != NULL && follower->is_pulling &&
           follower->written_at_suspension != log->written.total;
}

void log_respond_chunk(struct log *log, uint64_t peer, uint64_t correlation,
                       const struct log_snapshot *snapshot, struct span body)
{
    struct log_snapshot fields = *snapshot;
    struct outgoing message = {.kind = KIND_LOG_SNAPSHOT,
                               .correlation = correlation,
                               .schema = &log_snapshot_schema,
                               .fields = &fields,
                               .body = body};
    fields.write_rate = write_rate(log);
    fields.has_orphans = log->has_orphans;
    if (send_answer(log, peer, &message, snapshot->is_last) && snapshot->is_last)
        count(log->context, COUNTER_log_snapshots_out);
    if (snapshot->writer == log->context->instance)
        followers_set_pulling(log, peer, !snapshot->is_last || must_replay(log, peer));
}
