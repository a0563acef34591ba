#include "daemon/storage/shared_file.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "daemon/base/clock.h"
#include "daemon/storage/disk.h"

static const char shared_file_magic[] = "WEFTSHD1";

/* Advice for an unusable file. */
#define SHARED_FILE_MOVE                                                                           \
    "move it away, and the node fetches the shared configuration from the other nodes"

/* -- reading -- */

bool shared_file_validate(struct shared_file *file, const char *path,
                          char errmsg[DISK_ERRMSG_BYTES])
{
    enum disk_seal seal =
        disk_unseal(span_of(file->block, file->bytes), shared_file_magic, &file->documents);
    if (seal == DISK_SEAL_FOREIGN)
        return disk_fail(errmsg,
                         "%.400s is an unrelated file, which weftd would overwrite; give "
                         "shared.file its own path",
                         path);
    if (seal == DISK_SEAL_OTHER_VERSION)
        return disk_fail(errmsg,
                         "%.400s was written by a later version of weftd; start that "
                         "version, or " SHARED_FILE_MOVE,
                         path);
    if (seal == DISK_SEAL_DAMAGED)
        return disk_fail(errmsg, "%.400s is damaged or truncated; " SHARED_FILE_MOVE, path);
    return true;
}

bool shared_file_load(int fd, struct shared_file *file)
{
    *file = (struct shared_file){.block = calloc(1, SHARED_FILE_BYTES_MAX)};
    while (file->block != NULL) {
        ssize_t got = TEMP_FAILURE_RETRY(
            read(fd, file->block + file->bytes, SHARED_FILE_BYTES_MAX - file->bytes));
        if (got <= 0)
            return got == 0;
        file->bytes += (size_t)got;
    }
    return false;
}

static bool check_and_load(int fd, const char *path, struct shared_file *file,
                           char errmsg[DISK_ERRMSG_BYTES])
{
    struct stat status;
    if (fstat(fd, &status) != 0)
        return disk_fail(errmsg, "cannot read %.400s: %s", path, strerror(errno));
    if (!S_ISREG(status.st_mode))
        return disk_fail(errmsg, "%.400s is not a regular file", path);
    if ((status.st_mode & 077) != 0)
        return disk_fail(errmsg,
                         "%.400s contains password hashes and is accessible by others (mode %04o); "
                         "chmod 600 it, or " SHARED_FILE_MOVE,
                         path, (unsigned)status.st_mode & 0777);
    if (!shared_file_load(fd, file))
        return disk_fail(errmsg, "cannot read %.400s: %s", path, strerror(errno));
    return shared_file_validate(file, path, errmsg);
}

bool shared_file_read(const char *path, struct shared_file *file, char errmsg[DISK_ERRMSG_BYTES])
{
    *file = (struct shared_file){.block = NULL};
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOCTTY | O_NONBLOCK);
    if (fd < 0 && errno != ENOENT)
        return disk_fail(errmsg, "cannot read %.400s: %s", path, strerror(errno));
    if (!disk_has_folder(path, errmsg)) {
        if (fd >= 0)
            close(fd);
        return false;
    }
    if (fd < 0)
        return true;
    bool is_read = check_and_load(fd, path, file, errmsg);
    close(fd);
    if (!is_read)
        shared_file_clear(file);
    return is_read;
}

void shared_file_clear(struct shared_file *file)
{
    if (file->block != NULL)
        explicit_bzero(file->block, file->bytes);
    free(file->block);
    *file = (struct shared_file){.block = NULL};
}

/* -- writing -- */

bool shared_file_write(const char *path, struct span documents)
{
    char target[DISK_PATH_BYTES];
    size_t bytes = DISK_SEAL_BYTES + documents.bytes;
    uint8_t *block = calloc(1, bytes);
    if (block == NULL)
        return false;
    if (documents.bytes > 0)
        memcpy(block + DISK_MAGIC_BYTES, documents.data, documents.bytes);
    (void)disk_seal(block, shared_file_magic, documents.bytes);
    bool is_written = disk_follow_links(path, target) && disk_replace(target, block, bytes);
    int saved_errno = errno;
    explicit_bzero(block, bytes);
    free(block);
    errno = saved_errno;
    return is_written;
}

#define SHARED_WRITER_RETRY_NS (60 * CLOCK_S_NS)
#define SHARED_WRITER_SLOW_NS (10 * CLOCK_S_NS) /* as for the topics file */

enum { SHARED_WRITER_SHUTDOWN_MS = 3000 }; /* a slower disk does not delay shutdown */

/* The thread's while `is_in_progress`. */
struct shared_writer_job {
    const char *path;
    uint8_t *documents;
    size_t bytes;
    uint64_t number;
    int reason; /* errno; 0: persisted */
};

/* Runs in the thread. */
static void shared_writer_work(void *job_in)
{
    struct shared_writer_job *job = job_in;
    errno = 0;
    bool is_written = shared_file_write(job->path, span_of(job->documents, job->bytes));
    job->reason = is_written ? 0 : errno != 0 ? errno : EIO;
    explicit_bzero(job->documents, job->bytes);
    free(job->documents);
    job->documents = NULL;
}

/* -- the loop's side -- */

bool shared_file_writer_open(struct shared_writer *writer, struct poller *poller, const char *path)
{
    *writer = (struct shared_writer){.job = calloc(1, sizeof(*writer->job))};
    if (writer->job == NULL)
        return false;
    writer->job->path = path;
    writer->worker = (struct worker){.work = shared_writer_work,
                                     .jobs = (uint8_t *)writer->job,
                                     .bytes = sizeof(*writer->job),
                                     .count = 1};
    return worker_open(&writer->worker, poller, POLLER_SHARED_WRITER);
}

/* Submits the newest documents to the thread, if it is free and they are not persisted. */
static void shared_writer_begin(struct shared_writer *writer)
{
    struct shared_writer_job *job = writer->job;
    if (writer->is_in_progress || !writer->is_due)
        return;
    job->bytes = writer->newest.bytes;
    job->documents = malloc(job->bytes + 1);
    if (job->documents == NULL)
        return; /* shared_file_writer_retry tries again */
    if (job->bytes > 0)
        memcpy(job->documents, writer->newest.data, job->bytes);
    job->number = writer->number;
    writer->is_in_progress = worker_submit(&writer->worker, job);
    writer->is_due = !writer->is_in_progress;
}

void shared_file_writer_submit(struct shared_writer *writer, struct core_input *core,
                               struct input_batch *batch, uint64_t number, struct span documents)
{
    writer->newest = documents;
    writer->number = number;
    writer->is_due = true;
    writer->unsaved_ns = writer->unsaved_ns == 0 ? core->now_ns : writer->unsaved_ns;
    shared_writer_begin(writer);
    shared_file_writer_on_complete(writer, core, batch); /* the send may have consumed a wakeup */
}

/* Records the thread's result. A failed write is due again, unless newer documents are. */
static void shared_writer_ended(struct shared_writer *writer, uint64_t now_ns)
{
    bool has_failed = writer->job->reason != 0;
    writer->is_in_progress = false;
    writer->next_ns = has_failed && !writer->is_due ? now_ns + SHARED_WRITER_RETRY_NS : now_ns;
    writer->is_due = writer->is_due || has_failed;
    writer->is_failing = has_failed;
    if (!has_failed || writer->unsaved_ns == 0)
        writer->unsaved_ns = writer->is_due ? now_ns : 0;
}

static uint64_t shared_writer_unsaved_s(const struct shared_writer *writer, uint64_t now_ns)
{
    uint64_t age_ns = writer->unsaved_ns == 0 ? 0 : now_ns - writer->unsaved_ns;
    if (!writer->is_failing && age_ns < SHARED_WRITER_SLOW_NS)
        return 0;
    return age_ns < CLOCK_S_NS ? 1 : age_ns / CLOCK_S_NS;
}

void shared_file_writer_on_complete(struct shared_writer *writer, struct core_input *core,
                                    struct input_batch *batch)
{
    const struct shared_writer_job *job;
    while ((job = worker_next_done(&writer->worker)) != NULL) {
        struct span errmsg = {0};
        if (job->reason != 0)
            errmsg = core_input_batch_copy(batch, span_text(strerror(job->reason)));
        shared_writer_ended(writer, core->now_ns);
        core_input_shared(core, MESH_SHARED_PERSISTED, job->number, errmsg, 0);
        if (core->now_ns >= writer->next_ns)
            shared_writer_begin(writer);
    }
    core_input_count(core, COUNTER_shared_file_unsaved_seconds,
                     shared_writer_unsaved_s(writer, core->now_ns) -
                         mesh_counter(core->mesh, COUNTER_shared_file_unsaved_seconds));
}

/* A start without the file would readmit banned principals, so a deleted one is written again. */
static void shared_writer_check_file(struct shared_writer *writer)
{
    if (!writer->is_in_progress && writer->newest.bytes > 0 && access(writer->job->path, F_OK) != 0)
        writer->is_due = true;
}

void shared_file_writer_retry(struct shared_writer *writer, struct core_input *core,
                              struct input_batch *batch)
{
    if (writer->job == NULL)
        return;
    shared_writer_check_file(writer);
    if (core->now_ns >= writer->next_ns)
        shared_writer_begin(writer);
    shared_file_writer_on_complete(writer, core, batch);
}

bool shared_file_writer_clear(struct shared_writer *writer)
{
    if (writer->job == NULL)
        return true;
    if (writer->is_in_progress) {
        writer->is_unsaved = worker_await(&writer->worker, SHARED_WRITER_SHUTDOWN_MS) == NULL;
        if (writer->is_unsaved)
            return false;
        shared_writer_ended(writer, 0);
    }
    worker_clear(&writer->worker);
    shared_writer_check_file(writer);
    bool is_unsaved = writer->is_due && !shared_file_write(writer->job->path, writer->newest);
    free(writer->job);
    *writer = (struct shared_writer){.is_unsaved = is_unsaved};
    return true;
}
