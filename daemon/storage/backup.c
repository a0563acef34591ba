/* backup.c - all three actions are one pass over a source, which counts and validates its blocks
 * and passes them to an optional output.
 *
 * A backup needs no cooperation from the node: a topics file only grows, compaction replaces it by
 * renaming, and any sequence of whole blocks is a valid state. */
#include "daemon/storage/backup.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "daemon/config/config_check.h"
#include "daemon/config/state_folder.h"
#include "daemon/storage/backup_file.h"
#include "daemon/storage/backup_shard.h"
#include "daemon/storage/shared_file.h"
#include "daemon/storage/sparse_memory.h"
#include "daemon/storage/stale_lock.h"
#include "daemon/storage/state_file.h"
#include "daemon/storage/topics_file.h"
#include "mesh/shared_config/shared_text.h"
#include "proto/durable.h"
#include "proto/topic_entry.h"

enum {
    TOPICS_HEAD_BYTES = 16, /* the terms that precede the entries of a block */
    SAVE_DELAY_S = 2,       /* after which a running node has written an acknowledged change */
    TEMPORARY_PATH_BYTES = DISK_PATH_BYTES + 16,
};

struct pass {
    char *report;
    const char *path; /* of the source */
    char sessions_path[TEMPORARY_PATH_BYTES];
    int fd;
    enum block_file_kind kind;
    bool is_live; /* a node is writing the source, so a torn tail is a write in progress */
    struct block_reader reader;
    uint64_t blocks, entries, session_blocks;
    uint64_t taken_ms; /* from END */
    uint64_t term;     /* the highest of the topic blocks */
    bool has_end, is_count_wrong;
    struct backup_shard shard; /* of a restore; count 0: all sessions */
    uint8_t filtered[MESH_PERSIST_BYTES_MAX];
    struct shared_file shared;
    struct backup_file output;
    struct backup_file sessions; /* of a restore; a backup has them in `output` */
    uint8_t block[BLOCK_FILE_BLOCK_MAX];
    bool accepts_stale; /* --stale */
};

static void add_report(struct pass *pass, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

static void add_report(struct pass *pass, const char *format, ...)
{
    size_t used = strlen(pass->report);
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(pass->report + used, BACKUP_REPORT_BYTES - used, format, arguments);
    va_end(arguments);
}

static enum backup_result fail_with_errno(struct pass *pass, const char *verb, const char *path)
{
    add_report(pass, "cannot %s %.400s: %s", verb, path, strerror(errno));
    return BACKUP_FAILED;
}

static enum backup_result refuse(struct pass *pass, const char *path, const char *why)
{
    add_report(pass, "%.400s %s", path, why);
    return BACKUP_REFUSED;
}

/* ---- the source ---- */

static bool visit_topics(void *pass_in, struct span content)
{
    struct pass *pass = pass_in;
    struct topic_entry entry;
    enum error error;
    uint64_t count = 0;
    if (content.bytes < TOPICS_HEAD_BYTES || content.bytes > MESH_PERSIST_BYTES_MAX)
        return false;
    struct span rest = span_of(content.data + TOPICS_HEAD_BYTES, content.bytes - TOPICS_HEAD_BYTES);
    while (topic_entry_next(&rest, &entry, &error))
        count += entry.type != TOPIC_ENTRY_RECEIPT;
    if (error != ERROR_OK)
        return false;
    struct reader reader;
    reader_init(&reader, content);
    uint64_t term = reader_u64(&reader);
    pass->term = term > pass->term ? term : pass->term;
    pass->entries += count;
    backup_file_write(&pass->output, BACKUP_RECORD_TOPICS, content);
    return true;
}

static bool visit_sessions(void *pass_in, struct span content)
{
    struct pass *pass = pass_in;
    struct durable_block head;
    if (content.bytes > MESH_PERSIST_BYTES_MAX || !durable_block_decode(content, &head))
        return false;
    if (pass->shard.count > 0) {
        struct writer writer;
        writer_init(&writer, pass->filtered, sizeof(pass->filtered));
        backup_shard_filter(&pass->shard, &head, &writer);
        content = span_of(pass->filtered, sizeof(pass->filtered) - writer.left);
    }
    pass->session_blocks++;
    backup_file_write(pass->output.kind == BLOCK_FILE_BACKUP ? &pass->output : &pass->sessions,
                      BACKUP_RECORD_SESSIONS, content);
    return true;
}

static bool visit_shared(struct shared_file *shared, struct span piece)
{
    if (shared->block == NULL)
        shared->block = malloc(SHARED_FILE_BYTES_MAX);
    if (shared->block == NULL || piece.bytes > SHARED_FILE_BYTES_MAX - shared->bytes)
        return false;
    memcpy(shared->block + shared->bytes, piece.data, piece.bytes);
    shared->bytes += piece.bytes;
    return true;
}

static bool visit_record(void *pass_in, struct span content)
{
    struct pass *pass = pass_in;
    struct reader reader;
    if (content.bytes == 0 || pass->has_end)
        return false;
    uint8_t type = content.data[0];
    struct span rest = span_of(content.data + 1, content.bytes - 1);
    uint64_t before = pass->blocks++;
    if (type == BACKUP_RECORD_TOPICS)
        return visit_topics(pass, rest);
    if (type == BACKUP_RECORD_SESSIONS)
        return visit_sessions(pass, rest);
    if (type == BACKUP_RECORD_SHARED)
        return visit_shared(&pass->shared, rest);
    if (type != BACKUP_RECORD_END || rest.bytes != BACKUP_FILE_END_BYTES)
        return false;
    reader_init(&reader, rest);
    pass->is_count_wrong = reader_u64(&reader) != before;
    pass->taken_ms = reader_u64(&reader);
    pass->has_end = true;
    return true;
}

static int open_to_read(const char *path)
{
    return open(path, O_RDONLY | O_CLOEXEC | O_NOCTTY | O_NONBLOCK);
}

/* Opens a file and identifies it. The caller handles BLOCK_FILE_FOREIGN. */
static enum backup_result open_source(struct pass *pass, const char *path)
{
    struct stat status;
    pass->path = path;
    pass->fd = open_to_read(path);
    if (pass->fd < 0 || fstat(pass->fd, &status) != 0)
        return fail_with_errno(pass, "open", path);
    if (!S_ISREG(status.st_mode))
        return refuse(pass, path, "is not a regular file");
    pass->is_live = backup_file_is_in_use(pass->fd);
    pass->kind = block_file_open(&pass->reader, pass->fd, pass->block);
    if (pass->kind == BLOCK_FILE_UNREADABLE)
        return fail_with_errno(pass, "read", path);
    if (pass->kind != BLOCK_FILE_LATER)
        return BACKUP_OK;
    add_report(pass, "%.400s was written by a later version of weftd, or its header is damaged",
               path);
    return BACKUP_FAILED;
}

static bool has_valid_shared(struct pass *pass)
{
    char errmsg[DISK_ERRMSG_BYTES];
    return pass->shared.bytes > 0 && shared_file_validate(&pass->shared, pass->path, errmsg);
}

/* Reads the whole source. Returns false, and reports why, if any of it is unreadable or missing. */
static bool scan_source(struct pass *pass, bool allows_torn_tail)
{
    const struct block_damage *damage = &pass->reader.damage;
    char found[BLOCK_FILE_DESCRIPTION_BYTES];
    bool is_backup = pass->kind == BLOCK_FILE_BACKUP;
    static block_file_visit_fn *const visitors[] = {
        [BLOCK_FILE_TOPICS] = visit_topics,
        [BLOCK_FILE_SESSIONS] = visit_sessions,
        [BLOCK_FILE_BACKUP] = visit_record,
    };
    block_file_scan(&pass->reader, visitors[pass->kind], pass);
    if (damage->bytes > 0 && block_file_describe(damage, found))
        add_report(pass, "%.400s is damaged: %s", pass->path, found);
    else if (damage->torn_bytes > 0 && !allows_torn_tail)
        add_report(pass, "%.400s is truncated: the block at offset %" PRIu64 " is incomplete",
                   pass->path, pass->reader.bytes - damage->torn_bytes);
    else if (is_backup && !pass->has_end)
        add_report(pass, "%.400s is truncated: its end record is missing", pass->path);
    else if (is_backup &&
             (pass->is_count_wrong || (pass->shared.bytes > 0 && !has_valid_shared(pass))))
        add_report(pass, "%.400s is damaged: blocks are missing or repeated", pass->path);
    else
        return true;
    return false;
}

static void report_contents(struct pass *pass)
{
    char found[BLOCK_FILE_DESCRIPTION_BYTES], taken[32];
    struct tm parts;
    time_t taken_s = (time_t)(pass->taken_ms / 1000);
    add_report(pass, "%" PRIu64 " topic entries, %s shared configuration", pass->entries,
               pass->shared.bytes > 0 ? "with the" : "no");
    if (pass->session_blocks > 0)
        add_report(pass, ", with named sessions");
    if (pass->session_blocks > 0 && pass->shard.count > 0)
        add_report(pass, " of shard %u/%u only (restore each other shard on another node)",
                   pass->shard.index, pass->shard.count);
    if (pass->has_end && gmtime_r(&taken_s, &parts) != NULL &&
        strftime(taken, sizeof(taken), "%Y-%m-%dT%H:%M:%SZ", &parts) > 0)
        add_report(pass, ", taken %s", taken);
    if (block_file_describe(&pass->reader.damage, found))
        add_report(pass, "; %s", found);
}

/* Returns NULL, with the report written, if there is no memory. */
static struct pass *new_pass(char report[BACKUP_REPORT_BYTES])
{
    struct pass *pass = sparse_memory_new(sizeof(*pass));
    snprintf(report, BACKUP_REPORT_BYTES, "%s", pass == NULL ? "no memory" : "");
    if (pass == NULL)
        return NULL;
    pass->report = report;
    pass->fd = pass->output.fd = pass->sessions.fd = -1;
    return pass;
}

static enum backup_result end_pass(struct pass *pass, enum backup_result result)
{
    if (pass->fd >= 0)
        close(pass->fd);
    shared_file_clear(&pass->shared);
    backup_shard_clear(&pass->shard);
    sparse_memory_free(pass, sizeof(*pass));
    return result;
}

/* ---- verify ---- */

static enum backup_result verify_shared(struct pass *pass)
{
    static const char name[] = "WEFTSHD";
    char errmsg[DISK_ERRMSG_BYTES];
    if (!shared_file_load(pass->fd, &pass->shared))
        return fail_with_errno(pass, "read", pass->path);
    if (memcmp(pass->shared.block, name, strlen(name)) != 0) {
        add_report(
            pass,
            "%.400s is not a backup, a topics file or a shared file, or its header is destroyed",
            pass->path);
        return BACKUP_FAILED;
    }
    if (!shared_file_validate(&pass->shared, pass->path, errmsg)) {
        add_report(pass, "%s", errmsg);
        return BACKUP_FAILED;
    }
    add_report(pass, "%.400s is an intact shared file", pass->path);
    return BACKUP_OK;
}

static enum backup_result verify_source(struct pass *pass)
{
    if (pass->kind == BLOCK_FILE_FOREIGN)
        return verify_shared(pass);
    if (pass->reader.bytes == 0 && !pass->is_live) {
        add_report(pass, "%.400s is empty", pass->path);
        return BACKUP_FAILED;
    }
    if (!scan_source(pass, pass->is_live))
        return BACKUP_FAILED;
    if (pass->kind == BLOCK_FILE_SESSIONS) {
        add_report(pass, "%.400s is an intact sessions file", pass->path);
        return BACKUP_OK;
    }
    add_report(pass, "%.400s is an intact %s: ", pass->path,
               pass->kind == BLOCK_FILE_BACKUP ? "backup" : "topics file");
    report_contents(pass);
    return BACKUP_OK;
}

enum backup_result backup_verify(const char *path, char report[BACKUP_REPORT_BYTES])
{
    struct pass *pass = new_pass(report);
    if (pass == NULL)
        return BACKUP_FAILED;
    enum backup_result result = open_source(pass, path);
    return end_pass(pass, result == BACKUP_OK ? verify_source(pass) : result);
}

/* ---- backup ---- */

static bool is_file_in_use(const char *path)
{
    int fd = open_to_read(path);
    bool is_used = fd >= 0 && backup_file_is_in_use(fd);
    if (fd >= 0)
        close(fd);
    return is_used;
}

/* The file is missing until a configuration is pushed, but its directory is not. */
static enum backup_result load_shared(struct pass *pass, const char *path)
{
    char errmsg[DISK_ERRMSG_BYTES], folder[DISK_PATH_BYTES];
    int fd = open_to_read(path);
    disk_folder(path, folder);
    if (fd < 0 && errno == ENOENT && access(folder, X_OK) == 0)
        return BACKUP_OK;
    if (fd < 0)
        return fail_with_errno(pass, "open", path);
    enum backup_result result =
        shared_file_load(fd, &pass->shared) ? BACKUP_OK : fail_with_errno(pass, "read", path);
    close(fd);
    if (result != BACKUP_OK || shared_file_validate(&pass->shared, path, errmsg))
        return result;
    add_report(pass, "%s", errmsg);
    return BACKUP_FAILED;
}

static enum backup_result open_node_files(struct pass *pass, const struct config *config)
{
    enum backup_result result = BACKUP_OK;
    if (config->topics_file[0] != '\0') {
        if (is_file_in_use(config->topics_file))
            sleep(SAVE_DELAY_S);
        result = open_source(pass, config->topics_file);
        if (result == BACKUP_OK && pass->kind != BLOCK_FILE_TOPICS)
            result = refuse(pass, pass->path, "is not a topics file, or its header is destroyed");
    }
    if (result == BACKUP_OK && config->shared_file[0] != '\0')
        result = load_shared(pass, config->shared_file);
    return result;
}

/* Continues the pass with the sessions file of the topics file. Earlier versions have none. */
static bool scan_sessions_file(struct pass *pass)
{
    char *path = pass->sessions_path;
    struct stat status;
    snprintf(path, sizeof(pass->sessions_path), "%s" TOPICS_FILE_SESSIONS_SUFFIX, pass->path);
    if (stat(path, &status) == 0 ? status.st_size < BLOCK_FILE_HEADER_BYTES : errno == ENOENT)
        return true;
    close(pass->fd);
    if (open_source(pass, path) != BACKUP_OK)
        return false;
    if (pass->kind == BLOCK_FILE_SESSIONS)
        return scan_source(pass, true);
    add_report(pass, "%.400s is not a sessions file, or its header is destroyed", path);
    return false;
}

/* Returns the highest term of the backup at that path, or 0 if there is no intact one. */
static uint64_t read_term(const char *path)
{
    char report[BACKUP_REPORT_BYTES];
    struct pass *pass = new_pass(report);
    if (pass == NULL)
        return 0;
    bool is_intact = open_source(pass, path) == BACKUP_OK && pass->kind == BLOCK_FILE_BACKUP &&
                     scan_source(pass, false);
    uint64_t term = is_intact ? pass->term : 0;
    (void)end_pass(pass, BACKUP_OK);
    return term;
}

/* Returns false, and reports why, if the files lack recent changes and the user has not allowed
 * that. */
static bool is_current_enough(struct pass *pass, const struct config *config)
{
    static const char *const reasons[STALE_CAUSES] = {
        [STALE_UNSAVED] = "the node's files are stale, because it cannot write them; see its log, "
                          "and use `weftctl cluster backup`, which reads the nodes' memory",
        [STALE_CUT_OFF] = "the node's files may be stale, because it has lost most of its cluster; "
                          "back up one of the other nodes, or if they are gone for good, run "
                          "`weftctl node remove` for each",
    };
    enum stale_cause cause = pass->accepts_stale ? STALE_CAUSES : stale_lock_find_cause(config);
    if (cause != STALE_CAUSES)
        add_report(pass, "%s. To copy the files as they are, add --stale", reasons[cause]);
    return cause == STALE_CAUSES;
}

/* Copies the node's files. Returns false, and reports why, if they are damaged or stale. */
static bool copy_node_files(struct pass *pass, const struct config *config, const char *path)
{
    bool is_stopped = pass->fd >= 0 && !pass->is_live;
    if (!is_current_enough(pass, config))
        return false;
    backup_file_write_shared(&pass->output, span_of(pass->shared.block, pass->shared.bytes));
    if (pass->fd >= 0 && !(scan_source(pass, true) && scan_sessions_file(pass)))
        add_report(pass, "; back up another node, or restart this one, which rewrites the file");
    else if (is_stopped && strcmp(path, "-") != 0 && read_term(path) > pass->term)
        add_report(pass, "%.400s has newer data than this stopped node; choose another name", path);
    else
        return is_current_enough(pass, config);
    return false;
}

static enum backup_result write_backup(struct pass *pass, const struct config *config,
                                       const char *path)
{
    if (!backup_file_create(&pass->output, path))
        return fail_with_errno(pass, "create", path);
    if (!copy_node_files(pass, config, path)) {
        backup_file_discard(&pass->output);
        return BACKUP_FAILED;
    }
    if (backup_file_commit(&pass->output))
        return BACKUP_OK;
    return fail_with_errno(pass, "write", strcmp(path, "-") == 0 ? "to standard output" : path);
}

static enum backup_result create_backup(struct pass *pass, const struct config *config,
                                        const char *path)
{
    if (config->topics_file[0] == '\0' && config->shared_file[0] == '\0')
        return refuse(pass, "--backup",
                      "needs topics.file or shared.file; pass the node's configuration with -c");
    if (state_folder_is_missing(config))
        return refuse(pass, config->state_folder,
                      "does not exist; pass the node's configuration with -c, and run this as the "
                      "node's user, with its STATE_DIRECTORY if it has one");
    const char *refusal = backup_file_check_path(&pass->output, path);
    if (refusal != NULL)
        return refuse(pass, strcmp(path, "-") == 0 ? "standard output" : path, refusal);
    enum backup_result result = open_node_files(pass, config);
    if (result == BACKUP_OK)
        result = write_backup(pass, config, path);
    if (result != BACKUP_OK)
        return result;
    add_report(pass, "backed up ");
    report_contents(pass);
    if (config->topics_file[0] == '\0' || config->shared_file[0] == '\0')
        add_report(pass, "; %s is not set",
                   config->topics_file[0] == '\0' ? "topics.file" : "shared.file");
    return BACKUP_OK;
}

enum backup_result backup_create(const struct config *config, const char *path, bool accepts_stale,
                                 char report[BACKUP_REPORT_BYTES])
{
    struct pass *pass = new_pass(report);
    if (pass == NULL)
        return BACKUP_FAILED;
    pass->accepts_stale = accepts_stale;
    return end_pass(pass, create_backup(pass, config, path));
}

/* ---- restore ---- */

/* A file that is being restored. */
struct target {
    char path[DISK_PATH_BYTES]; /* empty: the setting is not set */
    char partial[TEMPORARY_PATH_BYTES];
    int fd; /* of `partial`; -1: not created */
};

static enum backup_result init_target(struct pass *pass, struct target *target, const char *path)
{
    struct stat status;
    if (path[0] == '\0')
        return BACKUP_OK;
    if (!disk_follow_links(path, target->path))
        return fail_with_errno(pass, "open", path);
    snprintf(target->partial, sizeof(target->partial), "%.*s.partial", DISK_PATH_BYTES,
             target->path);
    if (is_file_in_use(path))
        return refuse(pass, path, "is in use; stop the node, and move the file away");
    if (stat(path, &status) == 0 && (status.st_size > 0 || !S_ISREG(status.st_mode)))
        return refuse(pass, path, "exists, and a restore never overwrites data; move it away");
    return BACKUP_OK;
}

/* Creates an empty file with mode 600. For root, it gets the owner of its directory, because a node
 * refuses the files of other users. Returns -1 with errno. */
static int create_for_node(const char *path)
{
    char folder[DISK_PATH_BYTES];
    struct stat status;
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    disk_folder(path, folder);
    if (fd >= 0 && geteuid() == 0 && stat(folder, &status) == 0)
        (void)!fchown(fd, status.st_uid, status.st_gid);
    return fd;
}

static bool create_partial(struct target *target)
{
    (void)unlink(target->partial); /* of an earlier attempt */
    target->fd = create_for_node(target->partial);
    return target->fd >= 0;
}

/* Makes the first start count as one after a crash, so that the numbers of messages published after
 * the backup are not reused, and begins a new lineage (mesh/membership/known_peers.h). */
static enum backup_result record_unclean_stop(struct pass *pass, const struct config *config)
{
    const struct node_state unclean = {
        .topics = {.mark = pass->shard.index,
                   .bytes = pass->session_blocks > 0 ? pass->shard.count : 0},
        .peers = "1",
        .peers_bytes = 1};
    char path[DISK_PATH_BYTES];
    uint8_t bytes[STATE_FILE_BYTES_MAX];
    if (!state_file_path(config, path))
        return BACKUP_OK;
    state_file_remove(path);
    int fd = create_for_node(path);
    if (fd < 0)
        return errno == EEXIST ? BACKUP_OK : fail_with_errno(pass, "create", path);
    bool is_written = disk_write(fd, bytes, state_file_encode(&unclean, bytes)) && fsync(fd) == 0 &&
                      disk_sync_folder(path);
    enum backup_result result = is_written ? BACKUP_OK : fail_with_errno(pass, "write", path);
    close(fd);
    return result;
}

static void close_target(const struct target *target, bool keeps_partial)
{
    if (target->fd < 0)
        return;
    close(target->fd);
    if (!keeps_partial)
        (void)unlink(target->partial);
}

enum { TARGET_TOPICS, TARGET_SESSIONS, TARGET_SHARED, TARGETS };

static bool begin_target(struct target *target, struct backup_file *output,
                         enum block_file_kind kind)
{
    if (target->path[0] == '\0')
        return true;
    if (!create_partial(target))
        return false;
    backup_file_begin(output, target->fd, kind);
    return true;
}

static bool sync_output(const struct backup_file *output)
{
    errno = output->reason;
    return output->fd < 0 || (output->reason == 0 && fsync(output->fd) == 0);
}

/* Writes all that is readable into the partial files. *is_intact: that is the whole source. */
static enum backup_result extract_source(struct pass *pass, struct target targets[TARGETS],
                                         bool *is_intact)
{
    struct target *topics = &targets[TARGET_TOPICS], *sessions = &targets[TARGET_SESSIONS];
    struct target *shared = &targets[TARGET_SHARED];
    if (!begin_target(topics, &pass->output, BLOCK_FILE_TOPICS))
        return fail_with_errno(pass, "create", topics->partial);
    if (!begin_target(sessions, &pass->sessions, BLOCK_FILE_SESSIONS))
        return fail_with_errno(pass, "create", sessions->partial);
    *is_intact = scan_source(pass, false);
    if (!*is_intact)
        add_report(pass, "; ");
    if (pass->entries + pass->session_blocks > 0 && topics->fd < 0)
        return refuse(pass, pass->path, "contains topics; set topics.file");
    if (pass->shared.bytes > 0 && shared->path[0] == '\0')
        return refuse(pass, pass->path, "contains a shared configuration; set shared.file");
    if (!sync_output(&pass->output))
        return fail_with_errno(pass, "write", topics->partial);
    if (!sync_output(&pass->sessions))
        return fail_with_errno(pass, "write", sessions->partial);
    if (pass->session_blocks == 0) {
        close_target(sessions, false);
        sessions->fd = -1;
    }
    if (has_valid_shared(pass) &&
        (!create_partial(shared) ||
         !disk_write(shared->fd, pass->shared.block, pass->shared.bytes) || fsync(shared->fd) != 0))
        return fail_with_errno(pass, "write", shared->partial);
    return BACKUP_OK;
}

static enum backup_result commit_target(struct pass *pass, const struct target *target)
{
    if (target->fd < 0 ||
        (rename(target->partial, target->path) == 0 && disk_sync_folder(target->path)))
        return BACKUP_OK;
    return fail_with_errno(pass, "create", target->path);
}

/* Names the file in full, because a relative setting depends on the working directory. */
static void report_target(struct pass *pass, const struct target *target, const char *path)
{
    char *full = target->fd < 0 ? NULL : realpath(path, NULL);
    if (full != NULL)
        add_report(pass, "\n  %.400s", full);
    free(full);
}

static enum backup_result init_targets(struct pass *pass, const struct config *config,
                                       struct target targets[TARGETS])
{
    if (config->topics_file[0] != '\0')
        snprintf(pass->sessions_path, sizeof(pass->sessions_path), "%s" TOPICS_FILE_SESSIONS_SUFFIX,
                 config->topics_file);
    const char *paths[TARGETS] = {config->topics_file, pass->sessions_path, config->shared_file};
    enum backup_result result = BACKUP_OK;
    for (int i = 0; i < TARGETS && result == BACKUP_OK; i++)
        result = init_target(pass, &targets[i], paths[i]);
    return result;
}

static bool collect_record(void *shard, struct span content)
{
    struct durable_block block;
    if (content.bytes > 0 && content.data[0] == BACKUP_RECORD_SESSIONS &&
        durable_block_decode(span_of(content.data + 1, content.bytes - 1), &block))
        backup_shard_collect(shard, &block);
    return true;
}

/* With too low a value, the restored cluster would serve before all shards are present. */
static void report_shared_expect(struct pass *pass)
{
    uint32_t expect = shared_text_highest_expect(pass->shared.documents);
    if (expect > 0 && expect != pass->shard.count)
        add_report(pass,
                   ". Its shared configuration expects %u nodes; for another number N, start all "
                   "of them with --expect N, and run `weftctl cluster expect N`",
                   expect);
}

/* Makes the first pass of a shard. The second one reports any damage. */
static enum backup_result collect_shard(struct pass *pass)
{
    struct block_reader reader = pass->reader;
    if (pass->shard.count > 0 && pass->kind == BLOCK_FILE_BACKUP)
        block_file_scan(&reader, collect_record, &pass->shard);
    if (backup_shard_rewind(&pass->shard))
        return BACKUP_OK;
    add_report(pass, "no memory for the index of the shard's messages");
    return BACKUP_FAILED;
}

static enum backup_result restore_source(struct pass *pass, const struct config *config)
{
    struct target targets[TARGETS] = {{.fd = -1}, {.fd = -1}, {.fd = -1}};
    bool is_intact = false;
    if (pass->kind == BLOCK_FILE_FOREIGN || pass->kind == BLOCK_FILE_SESSIONS ||
        pass->reader.bytes == 0)
        return refuse(pass, pass->path, "is not a backup or a topics file");
    struct config_error error;
    if (!state_folder_create(config, &error)) {
        add_report(pass, "%s", error.text);
        return BACKUP_REFUSED;
    }
    enum backup_result result = init_targets(pass, config, targets);
    if (result == BACKUP_OK)
        result = collect_shard(pass);
    if (result == BACKUP_OK)
        result = extract_source(pass, targets, &is_intact);
    if (result == BACKUP_OK)
        result = record_unclean_stop(pass, config);
    bool is_salvaged = result == BACKUP_OK && !is_intact;
    if (is_salvaged) {
        pass->shared.bytes = targets[TARGET_SHARED].fd >= 0 ? pass->shared.bytes : 0;
        pass->reader.damage = (struct block_damage){0};
        add_report(pass, "the readable part has ");
        report_contents(pass);
        add_report(pass, ". To accept the loss, rename these files without .partial:");
        for (int i = 0; i < TARGETS; i++)
            report_target(pass, &targets[i], targets[i].partial);
        result = BACKUP_FAILED;
    }
    for (int i = TARGETS - 1; i >= 0 && result == BACKUP_OK; i--)
        result = commit_target(pass, &targets[i]);
    for (int i = 0; i < TARGETS; i++)
        close_target(&targets[i], is_salvaged);
    if (result == BACKUP_OK) {
        add_report(pass, "restored ");
        report_contents(pass);
        add_report(pass, ", into:");
        for (int i = 0; i < TARGETS; i++)
            report_target(pass, &targets[i], targets[i].path);
        report_shared_expect(pass);
    }
    return result;
}

enum backup_result backup_restore(const struct config *config, const char *path, const char *shard,
                                  char report[BACKUP_REPORT_BYTES])
{
    struct pass *pass = new_pass(report);
    if (pass == NULL)
        return BACKUP_FAILED;
    if (shard != NULL && !backup_shard_init(&pass->shard, shard))
        return end_pass(pass, refuse(pass, "--shard", "takes I/N with I from 0 to N-1, as in 0/3"));
    enum backup_result result = open_source(pass, path);
    return end_pass(pass, result == BACKUP_OK ? restore_source(pass, config) : result);
}

/* ---- the command line ---- */

int backup_run(const struct options *options, struct config *config)
{
    char report[BACKUP_REPORT_BYTES];
    struct config_error error;
    const char *path = options->backup_path;
    enum backup_result result = BACKUP_REFUSED;
    if (strlen(path) >= CONFIG_TEXT_BYTES)
        snprintf(report, sizeof(report), "the path is longer than %d bytes", CONFIG_TEXT_BYTES - 1);
    else if (options->action == OPTIONS_VERIFY)
        result = backup_verify(path, report);
    else if (!options_merge(options, config, &error) || !config_check_files(config, &error))
        snprintf(report, sizeof(report), "%.1400s", error.text);
    else if (options->action == OPTIONS_BACKUP)
        result = backup_create(config, path, options->accepts_stale, report);
    else
        result = backup_restore(config, path, options->shard, report);
    if (result != BACKUP_OK || strcmp(path, "-") == 0)
        fprintf(stderr, "weftd: %s\n", report);
    else
        puts(report);
    return (int)result;
}
