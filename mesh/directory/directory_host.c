/* directory_host.c - states of a host:
 *
 *   LIVE --directory_host_failed--> LOST --directory_host_joined--> LIVE (the log resumes)
 *                                     \--drop due--> destroyed; sooner if it left or was replaced
 *
 * (O1) `staged` is set exactly while replica.in_snapshot
 * (O2) a run of entries is decoded to its end before the first one changes anything
 * (O3) ring.head = replica.have */
#include "mesh/directory/directory_host.h"

#include <string.h>

#include "mesh/directory/directory_takeovers.h"
#include "mesh/queue/outbox.h"
#include "mesh/replication/replica_set.h"

/* Per unit of outbox_charge: a registration of 60 bytes takes some 2 us in a large directory. */
enum { BYTES_PER_WORK = 3 };

/* A lost node that is back within this time needs no transfer. Twice as long doubles the memory
 * that dead instances take during a rolling restart. */
static const uint64_t drop_after_ns = UINT64_C(600) * 1000 * 1000 * 1000;

/* If the log of a node that is back is not complete by then, what is here counts. */
static const uint64_t late_log_ns = UINT64_C(5) * 1000 * 1000 * 1000;

static deadline_fn end_grace;

static void drop_host(struct deadline *due)
{
    struct host *host = CONTAINER_OF(due, struct host, drop);
    struct replica_set *replicas = due->owner;
    const struct context *context = replicas->log->context;
    if (host->is_kept)
        context_set_timer(context, due, late_log_ns);
    else
        directory_host_destroy(&host, replicas);
}

struct host *directory_host_new(struct directory_index *directory, struct replica_set *replicas,
                                uint64_t instance)
{
    struct host *host = memory_new(directory->memory, MEMORY_DIRECTORY, sizeof *host);
    if (host == NULL)
        return NULL;
    host->shard = directory_shard_new(directory, instance);
    if (host->shard == NULL || !replica_set_add(replicas, &host->replica, instance)) {
        directory_shard_destroy(&host->shard);
        memory_free(directory->memory, MEMORY_DIRECTORY, host, sizeof *host);
        return NULL;
    }
    directory_shard_show(host->shard, SHARD_LOST);
    host->drop = deadline_make(drop_host, replicas);
    host->grace = deadline_make(end_grace, host);
    ring_init(&host->ring, directory->memory, HOST_RING_BLOCKS);
    host->replica.recent = &host->ring;
    return host;
}

void directory_host_destroy(struct host **holder, struct replica_set *replicas)
{
    struct host *host = *holder;
    *holder = NULL;
    if (host == NULL)
        return;
    replica_set_remove(replicas, &host->replica);
    timer_wheel_cancel(replicas->log->context->deadlines, &host->drop);
    timer_wheel_cancel(replicas->log->context->deadlines, &host->grace);
    struct memory *memory = host->shard->directory->memory;
    ring_clear(&host->ring);
    directory_shard_destroy(&host->staged);
    directory_shard_destroy(&host->shard);
    memory_free(memory, MEMORY_DIRECTORY, host, sizeof *host);
}

/* Removes a host's sessions from their rooms, or restores them. */
static void set_present(struct host *host, bool is_present)
{
    if (host->shard->is_present == is_present)
        return;
    host->shard->is_present = is_present;
    presence_entries_shard_changed(&host->shard->directory->entries, host->shard);
}

void directory_host_joined(struct host *host, struct log *log)
{
    struct timer_wheel *deadlines = log->context->deadlines;
    timer_wheel_cancel(deadlines, &host->drop);
    timer_wheel_cancel(deadlines, &host->grace);
    if (!host->shard->is_present)
        timer_wheel_set(deadlines, &host->grace, log->context->now_ns + late_log_ns);
    directory_shard_show(host->shard, SHARD_LIVE);
    directory_takeovers_shard_shown(host->shard);
    replica_follow(&host->replica, log);
}

/* Removes the host's sessions from their rooms, or returns them. */
static void end_grace(struct deadline *due)
{
    struct host *host = due->owner;
    set_present(host, host->shard->visibility == SHARD_LIVE);
}

/* Restores a returning host's sessions to their rooms once its log is complete, so that those who
 * left meanwhile do not reappear. */
static void restore_if_complete(struct host *host)
{
    if (host != NULL && !host->shard->is_present && host->shard->visibility == SHARD_LIVE &&
        host->replica.writer_can_reply && host->replica.state == REPLICA_CURRENT)
        set_present(host, true);
}

/* Starts the grace period for which a lost host's sessions stay in their rooms. A running one is
 * never extended. */
static void grace_begin(struct host *host, struct log *log, uint64_t grace_ms)
{
    uint64_t at_ns = log->context->now_ns + grace_ms * MS_NS;
    bool was_lost = host->shard->visibility == SHARD_LOST && timer_wheel_is_set(&host->grace);
    if (!was_lost || host->grace.at_ns > at_ns)
        timer_wheel_set(log->context->deadlines, &host->grace, at_ns);
}

static void mark_lost(struct host *host, struct log *log, uint64_t keep_ns)
{
    if (host->replica.state != REPLICA_UNFOLLOWED)
        replica_unfollow(&host->replica, log);
    directory_shard_destroy(&host->staged);
    if (host->shard->visibility == SHARD_LIVE)
        host->shard->lost_ns = log->context->now_ns;
    directory_shard_show(host->shard, SHARD_LOST);
    /* Its sessions must have left their rooms before it is forgotten. */
    uint64_t least_ns = host->grace.at_ns + late_log_ns, drop_ns = log->context->now_ns + keep_ns;
    timer_wheel_set(log->context->deadlines, &host->drop, drop_ns > least_ns ? drop_ns : least_ns);
}

void directory_host_failed(struct host *host, struct log *log)
{
    const struct mesh_config *config = log->context->config;
    grace_begin(host, log, host->is_broken ? config->rooms_grace_ms : config->rooms_node_grace_ms);
    mark_lost(host, log, drop_after_ns);
}

void directory_host_gone(struct host *host, struct log *log)
{
    const struct mesh_config *config = log->context->config;
    grace_begin(host, log, config->rooms_grace_ms);
    mark_lost(host, log, config->session_reconnect_ms * MS_NS);
    host->shard->is_gone = true;
}

/* Returns whether the body consists of exactly that many well-formed entries. */
static bool is_well_formed(struct span body, uint64_t writer, uint64_t versions)
{
    struct directory_entry entry;
    enum error error;
    uint64_t found = 0;
    while (directory_entry_next(&body, writer, &entry, &error))
        found++;
    return error == ERROR_OK && found == versions;
}

static void keep_recent(struct ring *ring, struct span entry)
{
    if (!ring_append(ring, entry))
        ring_skip(ring);
}

/* Applies the new entries and returns how many. Stops early if out of memory. */
static uint64_t apply_new(struct host *host, struct span body, uint64_t skip)
{
    struct directory_entry entry;
    enum error error;
    uint64_t applied = 0;
    struct span before = body;
    while (directory_entry_next(&body, host->replica.writer, &entry, &error)) {
        struct span encoded = span_of(before.data, before.bytes - body.bytes);
        before = body;
        if (skip > 0) {
            skip--;
            continue;
        }
        if (directory_shard_apply(host->shard, &entry) != ERROR_OK)
            break;
        directory_takeovers_entry_applied(host->shard->directory, entry.session);
        keep_recent(&host->ring, encoded);
        applied++;
    }
    return applied;
}

static void note_unstored(struct host *host)
{
    const struct replica *replica = &host->replica;
    host->unstored_version = replica->known_head + (replica->known_head == replica->have);
    host->shard->directory->may_be_incomplete = true;
}

/* Applies well-formed entries that follow those that are here. */
static void entries_apply(struct host *host, struct log *log, const struct message *message,
                          const struct log_entries *entries, uint64_t skip)
{
    struct log_entries done = *entries;
    uint64_t applied = apply_new(host, message->body, skip);
    outbox_charge(log->context->outbox, (uint32_t)(message->body.bytes / BYTES_PER_WORK));
    done.last = host->replica.have + applied;
    if (applied > 0)
        replica_applied(&host->replica, log, &done);
    if (done.last < entries->last) {
        note_unstored(host);
        replica_not_applied(&host->replica, log); /* out of memory: pulled again */
        count(log->context, COUNTER_log_rejected);
    }
}

/* Frees the staged shard if the replica has abandoned the snapshot. */
static void drop_stale_staged(struct host *host)
{
    if (!host->replica.in_snapshot)
        directory_shard_destroy(&host->staged);
}

enum error directory_host_entries_received(struct host *host, struct log *log, uint64_t peer,
                                           const struct message *message,
                                           const struct log_entries *entries)
{
    uint64_t skip = 0;
    enum replica_verdict verdict =
        replica_check_entries(host == NULL ? NULL : &host->replica, log, peer, message->correlation,
                              entries, message->body.bytes, &skip);
    enum error error = verdict == REPLICA_REFUSE ? ERROR_INVALID_MESSAGE : ERROR_OK;
    if (verdict != REPLICA_APPLY) {
        restore_if_complete(host);
        return error;
    }
    require(host != NULL); /* an unknown writer's entries are never applied */
    if (is_well_formed(message->body, entries->writer, entries->last - entries->first + 1)) {
        entries_apply(host, log, message, entries, skip);
    } else {
        replica_not_applied(&host->replica, log);
        error = ERROR_INVALID_MESSAGE;
    }
    drop_stale_staged(host);
    restore_if_complete(host);
    return error;
}

/* Replaces the host's shard by the staged one: the snapshot is complete. */
static void install_snapshot(struct host *host)
{
    enum shard_visibility visibility = host->shard->visibility;
    bool is_present = host->shard->is_present;
    directory_shard_destroy(&host->shard);
    host->shard = host->staged;
    host->staged = NULL;
    host->shard->is_present = is_present;
    presence_entries_shard_changed(&host->shard->directory->entries, host->shard);
    directory_shard_show(host->shard, visibility);
    directory_takeovers_shard_shown(host->shard);
}

static enum error stage_chunk(struct host *host, struct span body, struct span *cursor)
{
    struct directory_entry below;
    bool is_continued = host->replica.in_snapshot;
    if (!is_continued) {
        directory_shard_destroy(&host->staged);
        host->staged = directory_shard_new(host->shard->directory, host->replica.writer);
    } else if (!directory_shard_snapshot_cursor(host->replica.cursor, host->replica.writer,
                                                &below)) {
        return ERROR_INTERNAL;
    }
    if (host->staged == NULL)
        return ERROR_LIMIT_REACHED;
    struct span last;
    enum error error =
        directory_shard_snapshot_read(host->staged, body, is_continued ? &below : NULL, &last);
    if (error == ERROR_OK && last.bytes > 0) {
        require(last.bytes <= sizeof host->cursor);
        memcpy(host->cursor, last.data, last.bytes);
    }
    *cursor = span_of(host->cursor, last.bytes);
    return error;
}

enum error directory_host_chunk_received(struct host *host, struct log *log, uint64_t peer,
                                         const struct message *message,
                                         const struct log_snapshot *snapshot)
{
    enum replica_verdict verdict =
        replica_check_chunk(host == NULL ? NULL : &host->replica, log, peer, message->correlation,
                            snapshot, message->body.bytes);
    enum error error = verdict == REPLICA_REFUSE ? ERROR_INVALID_MESSAGE : ERROR_OK;
    if (verdict == REPLICA_APPLY) {
        require(host != NULL);
        struct span cursor;
        error = stage_chunk(host, message->body, &cursor);
        outbox_charge(log->context->outbox, (uint32_t)(message->body.bytes / BYTES_PER_WORK));
        if (error == ERROR_OK && snapshot->is_last && !directory_shard_settle(host->staged))
            error = ERROR_LIMIT_REACHED;
        if (error == ERROR_LIMIT_REACHED)
            note_unstored(host);
        if (error != ERROR_OK) {
            replica_not_applied(&host->replica, log);
            count(log->context, COUNTER_log_rejected);
        } else {
            if (snapshot->is_last)
                install_snapshot(host);
            replica_chunk_applied(&host->replica, log, snapshot, cursor, false);
            if (snapshot->is_last)
                ring_restart(&host->ring, host->replica.have);
        }
    }
    if (host != NULL)
        drop_stale_staged(host);
    restore_if_complete(host);
    return error == ERROR_LIMIT_REACHED ? ERROR_OK : error;
}
