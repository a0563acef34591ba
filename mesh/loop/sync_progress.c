/* sync_progress.c - reports the progress of a node that joins or catches up. */
#include "mesh/loop/sync_progress.h"

#include "mesh/loop/core.h"
#include "mesh/replication/replica_set.h"

#define LOG_INTERVAL_NS (5000 * MS_NS)
#define WARN_INTERVAL_NS (30000 * MS_NS)
#define BEHIND_NS (12000 * MS_NS) /* longer than a burst of writes stays in the rates */

/* Any link carries this. A node that receives less is waiting for something else, such as CPU. */
enum { WRITE_RATE_MIN = 8000 };

static void log_progress(struct sync_progress *progress, const struct context *context)
{
    const struct mesh_sync_stats *stats = &progress->stats;
    const uint64_t values[4] = {stats->received_bytes, stats->receive_rate, stats->write_rate};
    const uint64_t rates[4] = {stats->receive_rate, stats->write_rate};
    if (context->now_ns >= progress->log_ns) {
        progress->log_ns = context->now_ns + LOG_INTERVAL_NS;
        outbox_notice(context->outbox, NOTICE_SYNCING, values, NULL);
    }
    if (stats->is_behind && context->now_ns >= progress->warn_ns) {
        progress->warn_ns = context->now_ns + WARN_INTERVAL_NS;
        outbox_notice(context->outbox, NOTICE_SYNC_BEHIND, rates, NULL);
    }
}

/* A value counts only when all of it has arrived, so the measured rate misses one that has been
 * under way for long. Returns the highest rate at which such values can be arriving. */
static uint64_t unmeasured_rate(const struct context *context)
{
    enum { MEASURED_MS = 5000 }; /* the shortest window of rate.h */
    uint64_t rate = 0;
    for (const struct link *link = NULL; (link = links_next(context->links, link)) != NULL;) {
        uint64_t ms = (context->now_ns - link->source.announced_ns) / MS_NS;
        if (link->source.expected_ns > context->now_ns && ms >= MEASURED_MS)
            rate += link->source.announced_bytes * 1000 / ms;
    }
    return rate;
}

static void measure_progress(struct mesh *mesh)
{
    struct sync_progress *progress = &mesh->sync;
    struct mesh_sync_stats stats = {.is_active = mesh->stage == MESH_SYNCING};
    uint64_t now_ns = mesh->context.now_ns;
    replica_set_add_progress(directory_replicas(mesh->directory), &stats);
    replica_set_add_progress(topics_replicas(mesh->topics), &stats);
    if (!stats.is_active || progress->began_ns == 0)
        *progress =
            (struct sync_progress){.received_before = stats.is_active ? 0 : stats.received_bytes,
                                   .began_ns = now_ns,
                                   .gained_ns = now_ns,
                                   .log_ns = now_ns + LOG_INTERVAL_NS};
    if (!stats.is_active)
        return;
    stats.received_bytes -= progress->received_before;
    /* The first of a few large values would otherwise seem to have arrived at once. */
    uint64_t ms = (now_ns - progress->began_ns) / MS_NS;
    if (ms >= 1000 && ms < BEHIND_NS / MS_NS)
        stats.receive_rate = stats.received_bytes * 1000 / ms;
    if (stats.receive_rate >= stats.write_rate || stats.write_rate < WRITE_RATE_MIN)
        progress->gained_ns = now_ns;
    stats.is_behind = now_ns - progress->gained_ns >= BEHIND_NS &&
                      unmeasured_rate(&mesh->context) < stats.write_rate;
    progress->stats = stats;
    log_progress(progress, &mesh->context);
}

void sync_progress_update(struct mesh *mesh)
{
    const struct mesh_sync_stats *stats = &mesh->sync.stats;
    uint64_t *counters = mesh->context.counters;
    measure_progress(mesh);
    counters[COUNTER_sync_active] = stats->is_active;
    counters[COUNTER_sync_behind] = stats->is_behind;
    counters[COUNTER_sync_received_bytes] = stats->received_bytes;
    counters[COUNTER_sync_receive_rate] = stats->receive_rate;
    counters[COUNTER_sync_write_rate] = stats->write_rate;
}
