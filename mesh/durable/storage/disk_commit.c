#include "mesh/durable/storage/disk_commit.h"

#include "mesh/durable/named.h"

void disk_commit_await(struct durable *durable, uint64_t ticket)
{
    if (durable->env.context->config->syncs_alone && ticket > durable->file.unreplicated &&
        ticket > durable->emitter->gate.committed)
        durable->file.unreplicated = ticket;
}

void disk_commit_track_tickets(struct durable *durable)
{
    struct context *context = durable->env.context;
    struct session_file *file = &durable->file;
    (void)disk_sync_track(context, MESH_FILE_SESSIONS, &file->tickets, durable->serials.ticket - 1);
    if (file->unreplicated > file->own.synced)
        (void)disk_sync_track_forced(context, MESH_FILE_SESSIONS, &file->own, file->unreplicated);
}

uint64_t disk_commit_last_saved(const struct durable *durable)
{
    const struct session_file *file = &durable->file;
    if (file->unreplicated <= file->own.synced)
        return file->tickets.synced;
    /* Tickets commit in order, so a full disk would also stop the sessions that have replicas. The
     * others are being copied to a new one. */
    if (durable->env.context->counters[COUNTER_topics_file_unsaved_seconds] > 0 &&
        durable->replicator.targets[0].count > 0)
        return file->tickets.synced;
    uint64_t committed = durable->emitter->gate.committed;
    return file->own.synced > committed ? file->own.synced : committed;
}
