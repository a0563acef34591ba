#include "daemon/storage/topics_file.h"

#include <errno.h>
#include <fcntl.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "daemon/base/clock.h"
#include "daemon/storage/block_file.h"
#include "daemon/storage/sparse_memory.h"

/* An acknowledged change is on disk after this interval plus one write. */
#define TOPICS_FILE_ROUND_NS CLOCK_S_NS

/* Compaction writes 16 MiB a second beside the changes: 4% of the loop's time. */
#define TOPICS_FILE_PART_NS (4 * CLOCK_MS_NS)

#define TOPICS_FILE_RETRY_NS CLOCK_S_NS             /* after a failed write */
#define TOPICS_FILE_LOG_NS (60 * CLOCK_S_NS)        /* between log lines about it */
#define TOPICS_FILE_REWRITE_NS (60 * CLOCK_S_NS)    /* when FILE.new could not be written */
#define TOPICS_FILE_IDLE_CHECK_NS (10 * CLOCK_S_NS) /* for a missing file */
#define TOPICS_FILE_LOCK_NS (5 * CLOCK_S_NS)        /* a stopping node may still hold the lock */

/* A disk that is less far behind is slow, not failing. */
#define TOPICS_FILE_SLOW_NS (10 * CLOCK_S_NS)

/* Outdated bytes allowed beyond half of the file. They are read within a second. */
#define TOPICS_FILE_OUTDATED (UINT64_C(64) * 1024 * 1024)

enum { TOPICS_FILE_STEP_MS = 2000 }; /* a smaller step of the wall clock is not worth a rewrite */

enum { TOPICS_FILE_SHUTDOWN_MS = 3000 }; /* a slower disk does not delay shutdown */

/* What differs between the topics file and the sessions file. */
struct topics_content {
    enum block_file_kind kind;
    const char *noun, *suffix, *secrets, *read_event;
    enum poller_source source;
    enum mesh_file file;
    size_t (*persist_changes)(struct mesh *mesh, uint8_t *block);
    size_t (*persist_all)(struct mesh *mesh, uint8_t *block, uint32_t *cursor);
    bool (*restore)(struct mesh *mesh, const struct mesh_input *clocks, struct span block);
};

static size_t persist_all_topics(struct mesh *mesh, uint8_t *block, uint32_t *cursor)
{
    return mesh_persist_all(mesh, block, cursor);
}

static const struct topics_content topics_content = {
    .kind = BLOCK_FILE_TOPICS,
    .noun = "topics",
    .suffix = "",
    .secrets = "all topic values",
    .read_event = "topics-read",
    .source = POLLER_TOPICS_FILE,
    .file = MESH_FILE_TOPICS,
    .persist_changes = mesh_persist_changes,
    .persist_all = persist_all_topics,
    .restore = mesh_restore,
};

static const struct topics_content sessions_content = {
    .kind = BLOCK_FILE_SESSIONS,
    .noun = "sessions",
    .suffix = TOPICS_FILE_SESSIONS_SUFFIX,
    .secrets = "queued messages",
    .read_event = "sessions-read",
    .source = POLLER_SESSIONS_FILE,
    .file = MESH_FILE_SESSIONS,
    .persist_changes = mesh_persist_session_changes,
    .persist_all = mesh_persist_all_sessions,
    .restore = mesh_restore_sessions,
};

/* One of the two files. */
struct topics_copy {
    int fd;           /* -1: none */
    bool is_upgraded; /* this run has set version 2 in its header */
    uint64_t bytes;
};

struct topics_job {
    const struct topics_content *content;
    char name[DISK_PATH_BYTES]; /* as configured; `path` follows its links */
    char path[DISK_PATH_BYTES], fresh_path[DISK_PATH_BYTES + 8];
    struct block_reader reader; /* from opening until the topics are restored */
    uint64_t mark;
    struct topics_copy now, fresh; /* FILE and FILE.new */
    bool needs_folder_sync;        /* FILE's name may not be on disk */
    /* The task: */
    bool is_part;  /* compaction, for FILE.new only; otherwise changes, for both */
    bool is_first; /* the first part: FILE.new starts over */
    bool is_last;  /* then FILE.new replaces FILE */
    bool syncs;
    bool is_awaited; /* by the core, which must not rely on a file whose name may be lost */
    enum quarantine_reason quarantine; /* with is_last: why the old file is kept */
    uint32_t bytes;                    /* in the block, as the core wrote them; 0: none */
    /* The result: */
    int reason;           /* errno; 0: it is done */
    int lost;             /* errno if FILE was changed externally; set until FILE.new replaces it */
    bool has_sync_failed; /* earlier writes may be lost */
    bool has_lost_fresh;  /* FILE.new was abandoned */
    uint32_t copies;      /* as quarantine_count last returned */
    uint8_t block[BLOCK_FILE_BLOCK_MAX];
};

/* ---- opening ---- */

static bool validate_owner(const struct topics_job *job, const struct stat *status, bool is_run,
                           char errmsg[DISK_ERRMSG_BYTES])
{
    const char *path = job->path;
    if (!S_ISREG(status->st_mode))
        return disk_fail(errmsg, "%.400s is not a regular file", path);
    if (status->st_uid != geteuid() && (is_run || geteuid() != 0))
        return disk_fail(errmsg,
                         "%.400s belongs to user %u, and this node runs as user %u; chown it, or "
                         "give the node a file of its own",
                         path, (unsigned)status->st_uid, (unsigned)geteuid());
    if ((status->st_mode & 077) != 0)
        return disk_fail(errmsg,
                         "%.400s contains %s and is accessible by others (mode "
                         "%04o); chmod 600 it",
                         path, job->content->secrets, (unsigned)status->st_mode & 0777);
    return true;
}

static bool validate_header(struct topics_job *job, char errmsg[DISK_ERRMSG_BYTES])
{
    enum block_file_kind kind = block_file_open(&job->reader, job->now.fd, job->block);
    job->mark = job->reader.mark;
    job->now.bytes = job->reader.bytes;
    if (kind == BLOCK_FILE_UNREADABLE)
        return disk_fail(errmsg, "cannot read %.400s: %s", job->path, strerror(errno));
    if (kind == BLOCK_FILE_BACKUP)
        return disk_fail(errmsg, "%.400s is a backup; move it away, and use weftd --restore",
                         job->path);
    if (kind == BLOCK_FILE_LATER)
        return disk_fail(errmsg,
                         "%.400s was written by a later version of weftd, or its header is "
                         "damaged; start that version, or move it away, and the node fetches the "
                         "%s from the other nodes",
                         job->path, job->content->noun);
    bool is_nameless = kind == BLOCK_FILE_TOPICS && job->now.bytes < BLOCK_FILE_HEADER_BYTES;
    return kind == job->content->kind || is_nameless ||
           disk_fail(errmsg,
                     "%.400s is not a %s file, or its header is destroyed; give topics.file "
                     "its own path",
                     job->path, job->content->noun);
}

/* Locks the file. Returns false with errno; EAGAIN: it has been replaced meanwhile. */
static bool topics_file_lock(const struct topics_job *job, struct stat *status)
{
    struct stat named;
    if (flock(job->now.fd, LOCK_EX | LOCK_NB) != 0)
        return false;
    errno = EAGAIN;
    return fstat(job->now.fd, status) == 0 && stat(job->path, &named) == 0 &&
           named.st_ino == status->st_ino && named.st_dev == status->st_dev;
}

/* Opens the file, and locks it if is_run. Otherwise a missing file leaves fd at -1. */
static bool open_and_lock(struct topics_job *job, bool is_run, char errmsg[DISK_ERRMSG_BYTES])
{
    struct stat status;
    uint64_t end_ns = clock_now_ns() + TOPICS_FILE_LOCK_NS;
    int flags = is_run ? O_RDWR | O_CREAT | O_APPEND : O_RDONLY;
    for (;;) {
        job->now.fd = open(job->path, flags | O_CLOEXEC | O_NOCTTY | O_NONBLOCK, 0600);
        if (job->now.fd < 0 && errno == ENOENT && !is_run)
            return true;
        if (job->now.fd < 0)
            return disk_fail(errmsg, "cannot open %.400s: %s", job->path, strerror(errno));
        if (!is_run ? fstat(job->now.fd, &status) == 0 : topics_file_lock(job, &status))
            break;
        if (clock_now_ns() >= end_ns)
            return disk_fail(
                errmsg, "%.400s is in use by another node; give each node its own file", job->path);
        close(job->now.fd);
        usleep(50 * 1000);
    }
    return validate_owner(job, &status, is_run, errmsg) && validate_header(job, errmsg);
}

static bool open_content(struct topics_file *file, const struct topics_content *content,
                         struct config *config, bool is_run, struct config_error *error)
{
    char errmsg[DISK_ERRMSG_BYTES];
    *file = (struct topics_file){.wake_ns = UINT64_MAX};
    if (config->topics_file[0] == '\0')
        return true;
    file->job = sparse_memory_new(sizeof(*file->job));
    if (file->job == NULL)
        return config_fail(error, "topics.file: no memory");
    struct topics_job *job = file->job;
    job->content = content;
    snprintf(job->name, sizeof(job->name), "%s%s", config->topics_file, content->suffix);
    file->path = job->name;
    job->now.fd = job->fresh.fd = -1;
    file->sync_delay_ms = config->topics_fsync_delay_ms;
    file->purge_ms = config->topics_purge_ms;
    file->syncs_always = config->mesh.syncs_always;
    errno = 0;
    bool has_folder =
        disk_follow_links(file->path, job->path)
            ? disk_has_folder(job->path, errmsg)
            : disk_fail(errmsg, "cannot open %.400s: %s", file->path, strerror(errno));
    snprintf(job->fresh_path, sizeof(job->fresh_path), "%s.new", job->path);
    bool is_missing = !has_folder && errno == ENOENT && !is_run; /* systemd makes it at the start */
    if (is_missing && content == &topics_content)
        config_warn(config, "topics.file: %s", errmsg);
    bool is_valid = is_missing || (has_folder && open_and_lock(job, is_run, errmsg));
    if (is_valid && is_run)
        return true;
    if (job->now.fd >= 0)
        close(job->now.fd);
    sparse_memory_free(job, sizeof(*job));
    *file = (struct topics_file){.wake_ns = UINT64_MAX};
    return is_valid ||
           config_fail_key(config, CONFIG_TOPICS_FILE, error, "topics.file: %s", errmsg);
}

bool topics_file_open(struct topics_file *file, struct config *config, bool is_run,
                      struct config_error *error)
{
    return open_content(file, &topics_content, config, is_run, error);
}

bool topics_file_open_sessions(struct topics_file *file, struct config *config, bool is_run,
                               struct config_error *error)
{
    return open_content(file, &sessions_content, config, is_run, error);
}

/* ---- reading ---- */

static void log_damage(const struct topics_file *file, struct logger *logger, const char *event,
                       uint64_t bytes, const char *why)
{
    struct logger_line line;
    logger_begin(logger, &line, LOGGER_WARN, event, clock_wall_ms());
    logger_text(&line, "file", file->path);
    logger_number(&line, "bytes", bytes);
    logger_text(&line, "why", why);
    logger_end(&line);
}

/* Moves a torn tail into a copy. If that fails, the tail stays and is treated like other damage. */
static void cut_torn_tail(struct topics_file *file, struct logger *logger)
{
    struct topics_job *job = file->job;
    char name[DISK_PATH_BYTES], why[DISK_PATH_BYTES + 128];
    uint64_t bytes = job->reader.damage.torn_bytes, at = job->now.bytes - bytes;
    bool is_cut = quarantine_keep(job->path, at, QUARANTINE_CUT, name) &&
                  ftruncate(job->now.fd, (off_t)at) == 0;
    if (is_cut)
        job->now.bytes = at;
    else
        file->quarantine = QUARANTINE_DAMAGED;
    snprintf(why, sizeof(why),
             "its last block is incomplete, as after a power failure; all others are used, and "
             "it is kept in %s",
             is_cut ? name : "a copy of the file");
    log_damage(file, logger, "topics-cut", bytes, why);
}

static void handle_damage(struct topics_file *file, struct logger *logger)
{
    const struct block_damage *damage = &file->job->reader.damage;
    char found[BLOCK_FILE_DESCRIPTION_BYTES], why[BLOCK_FILE_DESCRIPTION_BYTES + 80];
    if (damage->torn_bytes > 0)
        cut_torn_tail(file, logger);
    if (damage->bytes > 0)
        file->quarantine = QUARANTINE_DAMAGED;
    if (!block_file_describe(damage, found))
        return;
    snprintf(why, sizeof(why), "%s%s", found,
             damage->bytes > 0 ? "; the rest is used, and a copy of the file is kept next to it"
                               : "");
    log_damage(file, logger, "topics-damaged", damage->bytes, why);
}

struct restoration {
    const struct topics_content *content;
    const struct core_input *core;
    const struct block_damage *damage;
    uint64_t damaged_bytes; /* as far as the core knows */
};

static bool restore_block(void *restoration_in, struct span content)
{
    struct restoration *restoration = restoration_in;
    const struct core_input *core = restoration->core;
    const struct mesh_input clocks = {.now_ns = core->now_ns, .wall_ms = core->wall_ms};
    if (restoration->damaged_bytes != restoration->damage->bytes)
        (void)restoration->content->restore(core->mesh, &clocks, (struct span){0});
    restoration->damaged_bytes = restoration->damage->bytes;
    return restoration->content->restore(core->mesh, &clocks, content);
}

static struct topics_file_end end_of(const struct topics_job *job)
{
    return (struct topics_file_end){job->now.bytes > 0 ? job->mark : 0, job->now.bytes};
}

static int64_t wall_offset_ms(void)
{
    return (int64_t)clock_wall_ms() - (int64_t)(clock_now_ns() / CLOCK_MS_NS);
}

void topics_file_restore(struct topics_file *file, struct core_input *core, struct logger *logger)
{
    struct topics_job *job = file->job;
    struct logger_line line;
    uint64_t began_ns = clock_now_ns();
    if (file->path == NULL)
        return;
    file->wall_offset_ms = wall_offset_ms();
    if (job->now.bytes < BLOCK_FILE_HEADER_BYTES) /* new, or torn within the header */
        randombytes_buf(&job->mark, sizeof(job->mark));
    /* A run that was killed may have left blocks, or the file's name, only in the page cache. */
    file->is_unsynced = job->needs_folder_sync = true;
    core_input_read_both_clocks(core);
    block_file_scan(&job->reader, restore_block,
                    &(struct restoration){job->content, core, &job->reader.damage, 0});
    handle_damage(file, logger);
    file->end = end_of(job);
    file->is_complete = job->reader.damage.bytes == 0 && job->reader.damage.torn_bytes == 0;
    file->must_rewrite = file->quarantine != QUARANTINE_NONE;
    file->copies = job->copies = quarantine_count(job->path);
    /* The previous run may have stopped before a purge. */
    file->purge_ns = file->purge_ms > 0 && job->now.bytes > 0 ? 0 : UINT64_MAX;
    file->saved_ns = clock_now_ns();
    file->is_restored = true;
    file->wake_ns = 0;
    logger_begin(logger, &line, LOGGER_INFO, job->content->read_event, clock_wall_ms());
    logger_text(&line, "file", file->path);
    logger_number(&line, "bytes", job->now.bytes);
    logger_number(&line, "took_ms", (clock_now_ns() - began_ns) / CLOCK_MS_NS);
    logger_end(&line);
}

/* ---- the thread ---- */

static bool topics_copy_begin(const struct topics_job *job, struct topics_copy *copy)
{
    if (!block_file_write_header(copy->fd, job->content->kind, job->mark))
        return false;
    copy->bytes = BLOCK_FILE_HEADER_BYTES;
    copy->is_upgraded = false;
    return true;
}

/* Raises the format version if the block needs that. Returns false with errno. */
static bool topics_copy_upgrade(const struct topics_job *job, struct topics_copy *copy)
{
    const struct span content = span_of(job->block + BLOCK_FILE_CONTENT_AT, job->bytes);
    if (copy->is_upgraded || !block_file_needs_upgrade(job->content->kind, content))
        return true;
    copy->is_upgraded = block_file_upgrade(copy->fd);
    return copy->is_upgraded;
}

/* Appends the block. On failure, truncates the partial write and returns false with errno. */
static bool topics_copy_append(const struct topics_job *job, struct topics_copy *copy, size_t bytes)
{
    uint64_t before = copy->bytes;
    if ((before > 0 || topics_copy_begin(job, copy)) && topics_copy_upgrade(job, copy) &&
        disk_write(copy->fd, job->block, bytes)) {
        copy->bytes += bytes;
        return true;
    }
    int reason = errno == 0 ? EIO : errno;
    copy->bytes = before;
    (void)!ftruncate(copy->fd, (off_t)before); /* if this fails, readers skip the partial block */
    errno = reason;
    return false;
}

static void topics_fresh_drop(struct topics_job *job)
{
    if (job->fresh.fd < 0)
        return;
    (void)unlink(job->fresh_path);
    close(job->fresh.fd);
    job->fresh.fd = -1;
    job->has_lost_fresh = true;
}

static bool topics_fresh_open(struct topics_job *job)
{
    (void)unlink(job->fresh_path); /* left by a node that ended while it wrote */
    job->fresh = (struct topics_copy){
        .fd = open(job->fresh_path, O_RDWR | O_CREAT | O_EXCL | O_APPEND | O_CLOEXEC, 0600)};
    return job->fresh.fd >= 0 && flock(job->fresh.fd, LOCK_EX | LOCK_NB) == 0;
}

/* Returns 0 if the file is still as this node wrote it; otherwise an errno. Changes appended to an
 * unlinked file, or after foreign data, could not be restored. */
static int topics_file_find_loss(const struct topics_job *job)
{
    struct stat named, own;
    if (stat(job->path, &named) != 0 || fstat(job->now.fd, &own) != 0)
        return errno;
    bool is_same = named.st_ino == own.st_ino && named.st_dev == own.st_dev &&
                   own.st_size == (off_t)job->now.bytes;
    return is_same ? 0 : ESTALE;
}

/* Renames FILE.new to FILE, unless that would destroy data that only FILE has. */
static bool replace_file(struct topics_job *job)
{
    char name[DISK_PATH_BYTES];
    int loss = topics_file_find_loss(job);
    enum quarantine_reason reason = job->quarantine;
    if (loss != 0 || job->lost != 0)
        reason = loss == ENOENT ? QUARANTINE_NONE : QUARANTINE_CHANGED;
    if (reason == QUARANTINE_NONE)
        return rename(job->fresh_path, job->path) == 0;
    if (!quarantine_keep(job->path, 0, reason, name))
        return false;
    bool is_replaced = rename(job->fresh_path, job->path) == 0;
    int saved_errno = errno;
    if (!is_replaced)
        (void)unlink(name); /* each attempt would add a copy */
    job->copies = quarantine_count(job->path);
    errno = saved_errno;
    return is_replaced;
}

/* Writes a part of the compacted file. After the last one, FILE.new replaces FILE. */
static bool topics_job_part(struct topics_job *job, size_t bytes)
{
    if (job->is_first) {
        topics_fresh_drop(job);
        job->has_lost_fresh = false;
    }
    if (job->fresh.fd < 0 && !topics_fresh_open(job))
        return false;
    if (bytes > 0 && !topics_copy_append(job, &job->fresh, bytes))
        return false;
    if (!job->is_last) { /* starts the writeback, since changes must wait for the last fsync */
        (void)sync_file_range(job->fresh.fd, 0, 0, SYNC_FILE_RANGE_WRITE);
        return true;
    }
    if (job->fresh.bytes == 0 && !topics_copy_begin(job, &job->fresh))
        return false;
    if (fsync(job->fresh.fd) != 0 || !replace_file(job))
        return false;
    close(job->now.fd);
    job->now = job->fresh;
    job->fresh.fd = -1;
    job->lost = 0;
    job->needs_folder_sync = !disk_sync_folder(job->path);
    return !job->needs_folder_sync;
}

static bool topics_job_changes(struct topics_job *job, size_t bytes)
{
    if (bytes > 0 && !topics_copy_append(job, &job->now, bytes))
        return false;
    if (bytes > 0 && job->fresh.fd >= 0 && !topics_copy_append(job, &job->fresh, bytes))
        topics_fresh_drop(job);
    job->has_sync_failed = job->syncs && fdatasync(job->now.fd) != 0;
    if (!job->syncs || job->has_sync_failed)
        return !job->has_sync_failed;
    if (job->lost == 0)
        job->lost = topics_file_find_loss(job);
    if (job->needs_folder_sync)
        job->needs_folder_sync = !disk_sync_folder(job->path);
    if (job->needs_folder_sync && job->is_awaited)
        return false;
    if (job->copies > 0)
        job->copies = quarantine_count(job->path); /* the operator may have removed some */
    return true;
}

static void topics_job_work(void *job_in)
{
    struct topics_job *job = job_in;
    size_t bytes = job->bytes > 0 ? block_file_seal(job->block, job->mark, job->bytes) : 0;
    job->has_lost_fresh = job->has_sync_failed = false;
    errno = 0;
    bool is_done = job->is_part ? topics_job_part(job, bytes) : topics_job_changes(job, bytes);
    job->reason = is_done ? 0 : errno != 0 ? errno : EIO;
    if (job->is_part && !is_done)
        topics_fresh_drop(job);
}

/* ---- the loop's side ---- */

bool topics_file_start(struct topics_file *file, struct poller *poller)
{
    file->worker = (struct worker){.work = topics_job_work,
                                   .jobs = (uint8_t *)file->job,
                                   .bytes = sizeof(*file->job),
                                   .count = 1};
    return file->path == NULL || worker_open(&file->worker, poller, file->job->content->source);
}

static void log_unsaved(const struct topics_file *file, struct logger *logger, int reason,
                        const char *then)
{
    LOGGER_LOG(logger, LOGGER_ERROR, "topics-not-kept", "file", file->path, "why",
               reason == ESTALE   ? "another program has changed or replaced it"
               : reason == EMLINK ? "it cannot be replaced until copies next to it are removed"
               : reason == ETIME  ? "the disk hangs, or has fallen 10 s behind"
                                  : strerror(reason),
               "then", then);
}

static void log_if_due(struct topics_file *file, struct logger *logger, int reason, uint64_t now_ns)
{
    if (now_ns < file->next_log_ns)
        return;
    file->next_log_ns = now_ns + TOPICS_FILE_LOG_NS;
    log_unsaved(file, logger, reason,
                file->syncs_always && topics_file_unsaved_s(file, now_ns) > 0
                    ? "the node is not ready, and acknowledges no writes until the file is complete"
                    : "the node keeps serving, and writes everything as soon as it can; "
                      "meanwhile it acknowledges only what a peer confirms, unless topics.fsync "
                      "is interval");
}

static void topics_file_log_failure(struct topics_file *file, struct logger *logger,
                                    uint64_t now_ns)
{
    if (file->failed_ns == 0)
        file->failed_ns = file->next_log_ns = now_ns;
    log_if_due(file, logger, file->job->reason != 0 ? file->job->reason : file->job->lost, now_ns);
}

void topics_file_log_stall(struct topics_file *file, struct logger *logger, uint64_t now_ns)
{
    if (!file->is_failing && topics_file_unsaved_s(file, now_ns) > 0)
        log_if_due(file, logger, ETIME, now_ns);
}

static void topics_file_log_success(struct topics_file *file, struct logger *logger,
                                    uint64_t now_ns)
{
    struct logger_line line;
    if (file->failed_ns == 0)
        return;
    logger_begin(logger, &line, LOGGER_INFO, "topics-kept", clock_wall_ms());
    logger_text(&line, "file", file->path);
    logger_number(&line, "after_s", (now_ns - file->failed_ns) / CLOCK_S_NS);
    logger_end(&line);
    file->failed_ns = file->next_log_ns = 0;
    if (!file->job->is_last) /* removals may have been forgotten while appending failed */
        file->must_rewrite = true;
}

/* Schedules the compaction for topics.purge if anything has changed. A change in memory use also
 * counts, because a rule of the shared configuration trims messages without a new entry. */
static void schedule_purge(struct topics_file *file, const struct mesh *mesh, bool has_changes,
                           uint64_t now_ns)
{
    const uint64_t early_ns = 2 * TOPICS_FILE_ROUND_NS; /* to notice the change, and the deadline */
    uint64_t delay_ns = file->purge_ms * CLOCK_MS_NS;
    uint64_t bytes =
        file->job->content != &topics_content
            ? 0
            : mesh_counter(mesh, COUNTER_topic_bytes) + mesh_counter(mesh, COUNTER_history_bytes);
    if (file->purge_ns == UINT64_MAX && (has_changes || bytes != file->content_bytes))
        file->purge_ns = now_ns + (delay_ns > early_ns ? delay_ns - early_ns : 0);
    file->content_bytes = bytes;
}

/* Fills in the changes of this second. Returns false if there are none. */
static bool topics_file_fill_changes(struct topics_file *file, struct mesh *mesh, uint64_t now_ns)
{
    struct topics_job *job = file->job;
    size_t bytes = job->content->persist_changes(mesh, job->block + BLOCK_FILE_CONTENT_AT);
    bool is_over = bytes < MESH_PERSIST_PART_BYTES;
    if (!file->is_batch_open)
        file->batch_ns = now_ns;
    file->is_batch_open = !is_over;
    if (file->purge_ms > 0)
        schedule_purge(file, mesh, bytes > 0, now_ns);
    if (bytes == 0 && !file->is_unsynced && !file->is_failing)
        file->saved_ns = now_ns;
    if (is_over) {
        file->round_ns = now_ns + TOPICS_FILE_ROUND_NS;
        file->sealed = mesh_persist_seal(mesh, job->content->file);
    }
    if (bytes == 0 && !file->is_unsynced && now_ns < file->synced_ns + TOPICS_FILE_IDLE_CHECK_NS)
        return false;
    job->is_part = job->is_last = false;
    job->is_awaited = file->syncs_always || file->sealed > file->reported;
    job->syncs = is_over || now_ns >= file->synced_ns + TOPICS_FILE_ROUND_NS;
    if (job->syncs)
        file->synced_ns = now_ns;
    job->bytes = (uint32_t)bytes;
    file->is_unsynced = !job->syncs;
    return true;
}

/* Fills in the next part of a compaction. A round of changes precedes the last part, because the
 * dump alone can lack what FILE has: a session whose dump spanned blocks must be written again. */
static void topics_file_fill_part(struct topics_file *file, struct mesh *mesh, uint64_t now_ns)
{
    struct topics_job *job = file->job;
    uint8_t *content = job->block + BLOCK_FILE_CONTENT_AT;
    job->is_last = file->is_dumped;
    job->is_first = file->cursor == 0 && !job->is_last;
    job->quarantine = file->quarantine;
    job->bytes =
        job->is_last ? 0 : (uint32_t)job->content->persist_all(mesh, content, &file->cursor);
    job->is_part = true;
    file->is_dumped = job->bytes == 0;
    if (file->is_dumped)
        file->round_ns = 0;
    job->syncs = false;
    file->part_ns = now_ns + TOPICS_FILE_PART_NS;
}

/* The file dates TTLs by the wall clock, so the next start would count a step of that clock as
 * downtime. A compaction dates them again. */
static void detect_clock_step(struct topics_file *file)
{
    int64_t offset_ms = wall_offset_ms();
    if (llabs(offset_ms - file->wall_offset_ms) < TOPICS_FILE_STEP_MS)
        return;
    file->wall_offset_ms = offset_ms;
    file->has_stale_times = true;
    file->is_rewriting = false;
}

static void start_compaction_if_due(struct topics_file *file, uint64_t now_ns)
{
    detect_clock_step(file);
    bool is_outdated = file->job->now.bytes > 2 * file->whole_bytes + TOPICS_FILE_OUTDATED;
    bool is_due =
        file->must_rewrite || file->has_stale_times || is_outdated || now_ns >= file->purge_ns;
    if (file->is_rewriting || now_ns < file->part_ns || !is_due)
        return;
    file->purge_ns = UINT64_MAX;
    file->is_rewriting = true;
    file->must_rewrite = file->is_dumped = false;
    file->cursor = 0;
}

static bool topics_file_fill(struct topics_file *file, struct mesh *mesh, uint64_t now_ns)
{
    if (file->job->reason != 0 && !file->job->is_part)
        return true; /* retry the same block */
    /* First, because every round may have changes. */
    start_compaction_if_due(file, now_ns);
    /* Rounds and parts take turns, or continuous writes would keep a compaction from ending. */
    bool is_part_due = file->is_rewriting && now_ns >= file->part_ns;
    bool is_part_first = is_part_due && !file->job->is_part && !file->is_batch_open;
    if (!is_part_first && now_ns >= file->round_ns && topics_file_fill_changes(file, mesh, now_ns))
        return true;
    if (!is_part_due)
        return false;
    topics_file_fill_part(file, mesh, now_ns);
    return true;
}

static void schedule_next_job(struct topics_file *file)
{
    bool is_part_next = file->is_rewriting && file->part_ns < file->round_ns;
    file->wake_ns = is_part_next ? file->part_ns : file->round_ns;
}

static void report_synced(struct topics_file *file, struct core_input *core)
{
    if (file->reported == file->sealed || file->is_unsynced || file->is_failing)
        return;
    file->reported = file->sealed;
    mesh_receive(core->mesh, &(struct mesh_input){.type = MESH_FILE_SYNCED,
                                                  .now_ns = core->now_ns,
                                                  .wall_ms = core->wall_ms,
                                                  .amount = file->job->content->file,
                                                  .number = file->sealed});
}

void topics_file_after_pull(struct topics_file *file, const struct mesh *mesh)
{
    if (file->path == NULL || !mesh_persist_is_awaited(mesh, file->job->content->file))
        return;
    uint64_t due_ns = file->synced_ns + file->sync_delay_ms * CLOCK_MS_NS;
    file->round_ns = clock_earlier(file->round_ns, due_ns);
    if (!file->is_in_progress && !file->is_failing)
        file->wake_ns = clock_earlier(file->wake_ns, due_ns);
}

void topics_file_persist(struct topics_file *file, struct core_input *core, struct logger *logger)
{
    if (core->now_ns < file->wake_ns)
        return;
    if (topics_file_fill(file, core->mesh, core->now_ns)) {
        file->is_in_progress = worker_submit(&file->worker, file->job);
        file->wake_ns = UINT64_MAX;
        topics_file_on_complete(file, core, logger); /* the send may have consumed a wakeup */
    } else {
        schedule_next_job(file);
        report_synced(file, core);
    }
}

/* Records what the finished job has put on disk. */
static void record_result(struct topics_file *file)
{
    const struct topics_job *job = file->job;
    bool is_replaced = job->is_last && job->reason == 0;
    if (is_replaced) {
        file->is_rewriting = file->has_sync_failed = file->has_stale_times = false;
        file->whole_bytes = job->now.bytes;
    }
    if (is_replaced && file->quarantine == job->quarantine)
        file->quarantine = QUARANTINE_NONE;
    file->copies = job->copies;
    file->syncs += job->syncs;
    file->has_sync_failed = file->has_sync_failed || job->has_sync_failed;
    file->is_failing =
        file->has_sync_failed || job->lost != 0 || (job->reason != 0 && !job->is_part);
    if (job->syncs && !file->is_batch_open && !file->is_failing)
        file->saved_ns = file->batch_ns;
}

static void finish_job(struct topics_file *file, struct logger *logger, uint64_t now_ns)
{
    const struct topics_job *job = file->job;
    file->is_in_progress = false;
    record_result(file);
    if (job->has_lost_fresh || (job->is_part && job->reason != 0)) {
        file->is_rewriting = false;
        file->must_rewrite = true;
        file->part_ns = now_ns + TOPICS_FILE_REWRITE_NS;
    }
    if (job->has_sync_failed || (job->reason != 0 && file->is_rewriting))
        file->must_rewrite = true;
    if (job->lost != 0 && !file->is_rewriting)
        file->must_rewrite = true;
    if (job->reason != 0 || job->lost != 0)
        topics_file_log_failure(file, logger, now_ns);
    else if (!job->is_part || job->is_last)
        topics_file_log_success(file, logger, now_ns);
    schedule_next_job(file);
    if (job->reason != 0)
        file->wake_ns = now_ns + TOPICS_FILE_RETRY_NS;
}

void topics_file_on_complete(struct topics_file *file, struct core_input *core,
                             struct logger *logger)
{
    while (file->is_in_progress && worker_next_done(&file->worker) != NULL) {
        finish_job(file, logger, core->now_ns);
        report_synced(file, core);
    }
}

void topics_file_on_notice(struct topics_file *file, const struct mesh_notice *notice)
{
    if (notice->code != NOTICE_TOPICS_OUTDATED || file->path == NULL ||
        (file->job->content != &topics_content && file->end.bytes == 0))
        return;
    file->must_rewrite = true;
    file->is_rewriting = false;
    file->quarantine = QUARANTINE_OLD;
}

uint64_t topics_file_unsaved_s(const struct topics_file *file, uint64_t now_ns)
{
    uint64_t age_ns = now_ns > file->saved_ns ? now_ns - file->saved_ns : 0;
    bool is_busy = file->is_in_progress || file->is_batch_open;
    if (!file->is_failing && (!is_busy || age_ns < TOPICS_FILE_SLOW_NS))
        return 0;
    return age_ns < CLOCK_S_NS ? 1 : age_ns / CLOCK_S_NS;
}

uint32_t topics_file_copies(const struct topics_file *file)
{
    return file->copies + (file->quarantine != QUARANTINE_NONE);
}

/* Waits for the thread. Returns false if it hangs. */
static bool topics_file_await(struct topics_file *file, struct logger *logger)
{
    if (file->is_in_progress && worker_await(&file->worker, TOPICS_FILE_SHUTDOWN_MS) != NULL)
        finish_job(file, logger, clock_now_ns());
    return !file->is_in_progress;
}

/* Runs the job without the thread. Returns whether it succeeded. */
static bool run_job(struct topics_file *file)
{
    topics_job_work(file->job);
    record_result(file);
    return file->job->reason == 0;
}

/* Appends all remaining changes. Returns false if a write fails. */
static bool save_changes(struct topics_file *file, struct mesh *mesh)
{
    bool is_written = file->job->reason == 0 || file->job->is_part || run_job(file);
    file->is_unsynced = true; /* forces a last check that the file exists */
    while (is_written && topics_file_fill_changes(file, mesh, clock_now_ns()))
        is_written = run_job(file);
    return is_written;
}

/* Rewrites the whole file, because appending has not saved all changes. */
static bool save_all(struct topics_file *file, struct mesh *mesh)
{
    uint64_t end_ns = clock_now_ns() + TOPICS_FILE_SHUTDOWN_MS * CLOCK_MS_NS;
    file->cursor = 0;
    file->is_dumped = false;
    do {
        topics_file_fill_part(file, mesh, 0);
        if (!run_job(file))
            return false;
    } while (!file->job->is_last && clock_now_ns() < end_ns);
    return file->job->is_last;
}

bool topics_file_flush(struct topics_file *file, struct mesh *mesh, struct logger *logger)
{
    static const char then[] = "the node stops without saving its latest changes";
    struct topics_job *job = file->job;
    if (file->path == NULL)
        return true;
    if (!topics_file_await(file, logger)) {
        file->is_unsaved = true;
        log_unsaved(file, logger, ETIME, then);
        return false;
    }
    worker_clear(&file->worker);
    if (mesh != NULL && file->is_restored) {
        detect_clock_step(file);
        if (!save_changes(file, mesh) || file->is_failing)
            file->is_unsaved = !save_all(file, mesh);
        else if (file->has_stale_times)
            (void)save_all(file, mesh); /* if this fails, the old file is still complete */
    }
    if (file->is_unsaved)
        log_unsaved(file, logger, job->reason != 0 ? job->reason : ETIME, then);
    topics_fresh_drop(job);
    file->end = end_of(job);
    file->is_complete =
        !file->is_unsaved && !file->must_rewrite && file->quarantine == QUARANTINE_NONE;
    return true;
}

void topics_file_close(struct topics_file *file)
{
    if (file->path == NULL)
        return;
    close(file->job->now.fd);
    sparse_memory_free(file->job, sizeof(*file->job));
    file->job = NULL;
    file->path = NULL;
}
