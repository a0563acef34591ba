/* cluster_backup.c - the client reads no member before all have begun.
 *
 * (B1) Topics are read only after a complete barrier, which brings this node every write that any
 *      member had acknowledged when the backup began.
 * (B2) Every step fails once the members have changed, or while a session has no host. Such a
 *      session would be in no member's part. */
#include "mesh/loop/cluster_backup.h"

#include "mesh/commands/command_coverage.h"
#include "mesh/durable/named_control.h"
#include "mesh/durable/storage/session_backup.h"
#include "mesh/emit/publish/retained.h"
#include "mesh/emit/subscriptions/barrier.h"
#include "mesh/loop/core.h"
#include "mesh/loop/services.h"
#include "mesh/shared_config/shared_config.h"
#include "mesh/topics/retained_values.h"
#include "mesh/topics/store/persist.h"
#include "proto/backup.h"
#include "proto/log.h"

enum {
    HEADS_BYTES = 32 * 1024, /* for the logs of over 1,000 members */
    RENEWAL_MS = 100,
};

static_assert((int)BACKUP_RECORD_BYTES_MAX >= (int)MESH_PERSIST_BYTES_MAX, "a block is a record");

enum backup_part { PART_BARRIER, PART_TOPICS, PART_TAILS, PART_SESSIONS, PART_DONE };

struct cluster_backup {
    uint64_t id, members;
    struct deadline idle, renewal;
    enum backup_part part;
    uint64_t barrier; /* 0: none has been requested */
    uint32_t cursor;  /* of persist_all */
    uint32_t pages;
    struct span heads;        /* of the logs when the walk began, without those that are done */
    struct persist_tail tail; /* of the log that is being read */
    struct session_backup sessions;
    enum backup_record type;
    struct span unsent; /* of `record` */
    uint8_t encoded_heads[HEADS_BYTES];
    uint8_t record[BACKUP_RECORD_BYTES_MAX];
};

void cluster_backup_clear(struct mesh *mesh)
{
    if (mesh->backup == NULL)
        return;
    session_backup_end(mesh->services->durable);
    durable_pause_migration(mesh->services->durable, 0);
    timer_wheel_cancel(mesh->context.deadlines, &mesh->backup->renewal);
    timer_wheel_cancel(mesh->context.deadlines, &mesh->backup->idle);
    memory_free(&mesh->context.memory, MEMORY_TABLES, mesh->backup, sizeof *mesh->backup);
    mesh->backup = NULL;
}

static void abandon_backup(struct mesh *mesh, const char *why)
{
    count(&mesh->context, COUNTER_backups_failed);
    outbox_notice(mesh->context.outbox, NOTICE_BACKUP_FAILED, NULL,
                  (struct span[3]){span_text(why)});
    cluster_backup_clear(mesh);
}

static void expire_backup(struct deadline *due)
{
    abandon_backup(due->owner, "its client has sent no request for 30 s");
}

/* An answer to a barrier has the heads of the topic logs only for some time after a retained write.
 * (B1) needs them throughout, so this extends that time, repeatedly since each write resets it. */
static void renew_heads(struct deadline *due)
{
    struct mesh *mesh = due->owner;
    uint64_t now_ns = mesh->context.now_ns;
    retained_stay_recent(mesh->services->emitter, now_ns + BACKUP_IDLE_MS * MS_NS);
    timer_wheel_set(mesh->context.deadlines, due, now_ns + RENEWAL_MS * MS_NS);
}

/* Returns why this node cannot supply a complete part, or NULL. */
static const char *find_obstacle(const struct mesh *mesh)
{
    const struct services *services = mesh->services;
    const struct cluster_backup *backup = mesh->backup;
    if (backup != NULL && backup->members != command_coverage_members(&services->commands))
        return "the members changed during the backup";
    if (backup != NULL && backup->sessions.has_overflowed)
        return "over 64 MiB of sessions left this node during the backup";
    if (!services->status.is_ready || !topics_has_min_members(mesh->topics) ||
        durable_holds_input(services->durable))
        return "the node is starting, stopping, synchronizing or below writes.min_members";
    if (!topics_are_synced(mesh->topics))
        return "the node is waiting for the topics of another member; `weftctl node ls` shows "
               "whether it cannot reach one";
    if (named_control_gaps(services->durable) != 0)
        return "sessions of a lost node have no host yet";
    return NULL;
}

static void begin_backup(struct mesh *mesh, const struct command *command)
{
    struct cluster_backup *backup =
        memory_new(&mesh->context.memory, MEMORY_TABLES, sizeof *backup);
    if (backup == NULL)
        return;
    mesh->backup = backup;
    backup->id = command->backup;
    backup->members = command_coverage_members(&mesh->services->commands);
    backup->idle = deadline_make(expire_backup, mesh);
    session_backup_begin(mesh->services->durable, &backup->sessions);
    backup->renewal = deadline_make(renew_heads, mesh);
    renew_heads(&backup->renewal);
}

/* ---- records ---- */

/* Returns whether (B1) holds. A barrier that has skipped a member is repeated. */
static bool pass_barrier(struct emitter *emitter, struct cluster_backup *backup)
{
    if (!barrier_has_passed(emitter, backup->barrier))
        return false;
    if (backup->barrier != 0 && emitter->barrier.passed > emitter->barrier.incomplete)
        return true;
    backup->barrier = barrier_request(emitter);
    return false;
}

static size_t encode_shared(const struct shared_documents *documents, uint8_t *record)
{
    struct writer writer;
    writer_init(&writer, record, BACKUP_RECORD_BYTES_MAX);
    for (uint32_t i = 0; i < documents->count; i++)
        writer_span(&writer, span_of(documents->held[i]->group, documents->held[i]->group_bytes));
    require(!writer.is_bad);
    return BACKUP_RECORD_BYTES_MAX - writer.left;
}

/* The walk misses entries that are added behind its cursor. That would leave holes in a history, so
 * what each log has gained meanwhile follows the walk. */
static size_t encode_tails(struct topics *topics, struct cluster_backup *backup)
{
    struct log_head head;
    enum error error;
    size_t bytes;
    while ((bytes = persist_tail(topics, backup->record, &backup->tail)) == 0 &&
           schema_group_next(&log_head_schema, &backup->heads, &head, &error))
        backup->tail = (struct persist_tail){.writer = head.writer, .after = head.have};
    return bytes;
}

/* Encodes the next record. Returns its size, or 0 at the end and while the barrier is running. */
static size_t encode_record(struct mesh *mesh, struct cluster_backup *backup)
{
    size_t bytes = 0;
    if (backup->part == PART_BARRIER) {
        if (!pass_barrier(mesh->services->emitter, backup))
            return 0;
        backup->part = PART_TOPICS;
        backup->heads = retained_values_heads(mesh->topics, backup->encoded_heads, HEADS_BYTES);
        backup->type = BACKUP_RECORD_SHARED;
        bytes = encode_shared(&mesh->shared->documents, backup->record);
    }
    while (bytes == 0 && backup->part != PART_DONE) {
        backup->type =
            backup->part == PART_SESSIONS ? BACKUP_RECORD_SESSIONS : BACKUP_RECORD_TOPICS;
        if (backup->part == PART_TOPICS)
            bytes = persist_all(mesh->topics, backup->record, &backup->cursor);
        else if (backup->part == PART_TAILS)
            bytes = encode_tails(mesh->topics, backup);
        else
            bytes = session_backup_next(mesh->services->durable, backup->record);
        if (bytes == 0)
            backup->part++;
    }
    return bytes;
}

static void read_page(struct mesh *mesh, const struct command *command, struct backup_page *page)
{
    struct cluster_backup *backup = mesh->backup;
    if (backup->pages == 0) {
        if (command->backup_step == BACKUP_STEP_READ_SESSIONS)
            backup->part = PART_SESSIONS;
        outbox_notice(mesh->context.outbox, NOTICE_BACKUP_STARTED, NULL,
                      (struct span[3]){command->principal});
    }
    if (backup->unsent.bytes == 0)
        backup->unsent = span_of(backup->record, encode_record(mesh, backup));
    size_t left = backup->unsent.bytes;
    size_t bytes = left < BACKUP_PAGE_BYTES_MAX ? left : BACKUP_PAGE_BYTES_MAX;
    page->data = span_of(backup->unsent.data, bytes);
    page->record = bytes > 0 && bytes == left ? (uint8_t)backup->type : 0;
    page->index = ++backup->pages;
    page->sessions = backup->sessions.sessions;
    page->is_last = backup->part == PART_DONE;
    backup->unsent = span_of(backup->unsent.data + bytes, left - bytes);
}

/* ---- steps ---- */

static void answer_step(struct mesh *mesh, const struct command *command,
                        struct command_result *reply)
{
    struct context *context = &mesh->context;
    struct backup_page page = {.members = mesh->backup->members,
                               .expect = context->config->expect,
                               .copies = context->config->copies_number,
                               .versions = mesh->services->status.shared_versions};
    struct writer writer;
    uint64_t idle_ns = context->now_ns + BACKUP_IDLE_MS * MS_NS;
    timer_wheel_set(context->deadlines, &mesh->backup->idle, idle_ns);
    durable_pause_migration(mesh->services->durable, idle_ns); /* it would fill the buffers */
    if (command->backup_step == BACKUP_STEP_READ_ALL ||
        command->backup_step == BACKUP_STEP_READ_SESSIONS)
        read_page(mesh, command, &page);
    size_t bytes = sizeof(uint32_t) + schema_measure(&backup_page_schema, &page);
    if (!command_result_start_rows(context, bytes, &writer, reply))
        return;
    reply->rows = span_of(writer.next, bytes);
    schema_group_encode(&backup_page_schema, &page, &writer);
}

static void handle_step(void *owner, const struct command *command, struct command_result *reply)
{
    struct mesh *mesh = owner;
    const char *obstacle = find_obstacle(mesh);
    if (command->backup_step < BACKUP_STEP_BEGIN || command->backup_step > BACKUP_STEP_END) {
        command_result_refuse(reply, ERROR_INVALID_ARGUMENT, "backup_step must be 1 to 5");
    } else if (mesh->backup != NULL && mesh->backup->id != command->backup) {
        command_result_refuse(reply, ERROR_LIMIT_REACHED,
                              "another backup is running; an abandoned one ends after 30 s");
    } else if (command->backup_step == BACKUP_STEP_END) {
        cluster_backup_clear(mesh);
    } else if (obstacle != NULL) {
        command_result_refuse(reply, ERROR_CLUSTER_REPARTITION, obstacle);
        if (mesh->backup != NULL)
            abandon_backup(mesh, obstacle);
    } else {
        if (mesh->backup == NULL && command->backup_step == BACKUP_STEP_BEGIN)
            begin_backup(mesh, command);
        if (mesh->backup != NULL)
            answer_step(mesh, command, reply);
        else
            command_result_refuse(reply, ERROR_CLUSTER_REPARTITION,
                                  "the node is not part of this backup: it has joined since, has "
                                  "abandoned it, or lacks memory");
    }
}

void cluster_backup_init(struct mesh *mesh)
{
    mesh->services->commands.on_backup = handle_step;
    mesh->services->commands.backup_owner = mesh;
}
