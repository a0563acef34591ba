/* state_file.c - the state file is written at startup, when the peers change, and at shutdown.
 *
 * (S1) The file records a running node before the core can acknowledge a write.
 * (S2) Doubt counts as a crash: it costs readers one MISSED, while a wrong clean stop hides lost
 *      messages. Only a missing file counts as clean, because older releases wrote none.
 * (S3) A crash is remembered until a run has become ready, and so has marked the gap. */
#include "daemon/storage/state_file.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "daemon/base/clock.h"
#include "proto/hash.h"
#include "proto/reader.h"
#include "proto/writer.h"

#define STATE_FILE_RETRY_NS (60 * CLOCK_S_NS) /* after a failed write, which is logged each time */

enum {
    STATE_FILE_BYTES_MIN = STATE_FILE_BYTES_MAX - MESH_PEERS_BYTES_MAX,
    STATE_FILE_SHUTDOWN_MS = 3000, /* a slower disk does not delay shutdown */
};

static const char state_file_magic[] = "WEFTSTA1";

/* ---- the format ---- */

size_t state_file_encode(const struct node_state *state, uint8_t bytes[STATE_FILE_BYTES_MAX])
{
    struct writer writer;
    const size_t capacity = STATE_FILE_BYTES_MAX - DISK_SEAL_BYTES;
    writer_init(&writer, bytes + DISK_MAGIC_BYTES, capacity);
    writer_u64(&writer, state->identity);
    writer_u8(&writer, state->is_clean);
    writer_u64(&writer, state->topics.mark);
    writer_u64(&writer, state->topics.bytes);
    writer_span(&writer, span_of(state->peers, state->peers_bytes));
    return disk_seal(bytes, state_file_magic, capacity - writer.left);
}

enum state_file_status state_file_decode(struct span bytes, struct node_state *state)
{
    struct span body = {0};
    struct reader reader;
    enum disk_seal seal = disk_unseal(bytes, state_file_magic, &body);
    *state = (struct node_state){0};
    if (seal != DISK_SEAL_VALID || bytes.bytes < STATE_FILE_BYTES_MIN ||
        bytes.bytes > STATE_FILE_BYTES_MAX)
        return seal == DISK_SEAL_FOREIGN ? STATE_FILE_FOREIGN : STATE_FILE_DAMAGED;
    reader_init(&reader, body);
    state->identity = reader_u64(&reader);
    state->is_clean = reader_u8(&reader) == 1;
    state->topics.mark = reader_u64(&reader);
    state->topics.bytes = reader_u64(&reader);
    state->peers_bytes = reader.left;
    memcpy(state->peers, body.data + body.bytes - reader.left, reader.left);
    return STATE_FILE_VALID;
}

/* ---- writing ---- */

static void write_state(void *job_in)
{
    struct state_job *job = job_in;
    uint8_t bytes[STATE_FILE_BYTES_MAX];
    size_t count = state_file_encode(&job->state, bytes);
    errno = 0;
    bool is_written = disk_replace(job->path, bytes, count);
    job->reason = is_written ? 0 : errno != 0 ? errno : EIO;
}

static void log_problem(const struct state_file *file, struct logger *logger, const char *why)
{
    LOGGER_LOG(logger, LOGGER_WARN, "state-file", "file", file->job.path, "why", why);
}

static void finish_write(struct state_file *file, uint64_t now_ns, struct logger *logger)
{
    char why[DISK_ERRMSG_BYTES];
    file->is_in_progress = false;
    if (file->job.reason == 0)
        return;
    file->next_ns = now_ns + STATE_FILE_RETRY_NS;
    snprintf(why, sizeof(why), "cannot write it: %s; the next start may count as a crash",
             strerror(file->job.reason));
    log_problem(file, logger, why);
}

/* Fills in the core's current peers. Returns whether they have changed. */
static bool update_peers(struct node_state *state, const struct mesh *mesh)
{
    char peers[MESH_PEERS_BYTES_MAX];
    size_t bytes = mesh_persist_peers(mesh, peers);
    if (span_equal(span_of(peers, bytes), span_of(state->peers, state->peers_bytes)))
        return false;
    memcpy(state->peers, peers, bytes);
    state->peers_bytes = bytes;
    return true;
}

void state_file_persist(struct state_file *file, struct core_input *core, struct logger *logger)
{
    if (!file->is_restored || file->is_in_progress || core->now_ns < file->next_ns)
        return;
    if (!update_peers(&file->job.state, core->mesh) && file->job.reason == 0)
        return;
    file->job.reason = EAGAIN; /* until the thread has run */
    file->is_in_progress = worker_submit(&file->worker, &file->job);
    state_file_on_complete(file, core->now_ns, logger); /* the send may have consumed a wakeup */
}

void state_file_on_complete(struct state_file *file, uint64_t now_ns, struct logger *logger)
{
    while (file->is_in_progress && worker_next_done(&file->worker) != NULL)
        finish_write(file, now_ns, logger);
}

void state_file_on_notice(struct state_file *file, const struct mesh_notice *notice)
{
    if (notice->code == NOTICE_READY)
        file->is_gap_pending = false; /* (S3) */
}

/* ---- startup and shutdown ---- */

bool state_file_path(const struct config *config, char path[DISK_PATH_BYTES])
{
    const char *beside = config->topics_file[0] != '\0' ? config->topics_file : config->shared_file;
    if (beside[0] != '\0')
        snprintf(path, DISK_PATH_BYTES, "%s.state", beside);
    return beside[0] != '\0';
}

bool state_file_start(struct state_file *file, const struct config *config, struct poller *poller)
{
    *file = (struct state_file){0};
    if (!state_file_path(config, file->job.path))
        return true;
    file->worker = (struct worker){
        .work = write_state, .jobs = (uint8_t *)&file->job, .bytes = sizeof(file->job), .count = 1};
    return worker_open(&file->worker, poller, POLLER_STATE_FILE);
}

static uint64_t hash_identity(const struct config *config)
{
    const char *const texts[] = {config->cluster, config->mesh.gossip_address, config->seeds};
    uint64_t hash = HASH_FNV1A_SEED;
    for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++)
        hash = hash_fnv1a(hash, span_of(texts[i], strlen(texts[i]) + 1));
    return hash;
}

/* Reads the previous run's state. Without a file, that run left the topics file as it was found. */
static enum state_file_status read_state(struct state_file *file, struct topics_file_end found)
{
    uint8_t bytes[STATE_FILE_BYTES_MAX + 1]; /* one more, to detect a file that is too long */
    struct stat status;
    int fd = open(file->job.path, O_RDONLY | O_CLOEXEC | O_NOCTTY | O_NONBLOCK);
    if (fd < 0 && errno != ENOENT)
        return STATE_FILE_DAMAGED;
    if (fd < 0) {
        file->previous = (struct node_state){.is_clean = true, .topics = found};
        return STATE_FILE_VALID;
    }
    bool is_regular = fstat(fd, &status) == 0 && S_ISREG(status.st_mode);
    ssize_t got = is_regular ? TEMP_FAILURE_RETRY(read(fd, bytes, sizeof(bytes))) : 0;
    close(fd);
    if (!is_regular)
        return STATE_FILE_FOREIGN;
    return state_file_decode(span_of(bytes, got > 0 ? (size_t)got : 0), &file->previous);
}

void state_file_remove(const char *path)
{
    struct state_file file = {0};
    snprintf(file.job.path, sizeof(file.job.path), "%s", path);
    if (read_state(&file, (struct topics_file_end){0}) != STATE_FILE_FOREIGN)
        (void)unlink(path);
}

/* (S1) On a full disk, an empty file has the same effect. */
static void record_start(struct state_file *file, struct logger *logger)
{
    write_state(&file->job);
    finish_write(file, clock_now_ns(), logger);
    if (file->job.reason == 0)
        return;
    int fd = open(file->job.path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC | O_NOFOLLOW, 0600);
    if (fd < 0)
        return;
    (void)fsync(fd);
    close(fd);
}

void state_file_restore(struct state_file *file, struct config *config,
                        const struct topics_file *topics, struct mesh *mesh, struct logger *logger)
{
    const struct node_state *previous = &file->previous;
    if (file->job.path[0] == '\0')
        return;
    enum state_file_status status = strcmp(file->job.path, config->shared_file) == 0
                                        ? STATE_FILE_FOREIGN
                                        : read_state(file, topics->end);
    bool is_complete = previous->is_clean && topics->is_complete &&
                       previous->topics.mark == topics->end.mark &&
                       previous->topics.bytes == topics->end.bytes;
    config->mesh.has_crashed = file->is_gap_pending = topics->path != NULL && !is_complete;
    config->mesh.has_lost_peers = status != STATE_FILE_VALID;
    if (status == STATE_FILE_FOREIGN) {
        log_problem(file, logger,
                    "not a state file; until it is moved away, every start counts as a crash");
        return;
    }
    if (status == STATE_FILE_DAMAGED)
        log_problem(file, logger, "unreadable, so it is replaced; this start counts as a crash");
    file->job.state.identity = hash_identity(config);
    struct span peers = span_of(previous->peers, previous->peers_bytes);
    /* With other settings, only the lineage after the last address remains valid. */
    while (previous->identity != file->job.state.identity &&
           memchr(peers.data, '\n', peers.bytes) != NULL)
        (void)span_split(&peers, '\n');
    mesh_restore_peers(mesh, peers);
    (void)update_peers(&file->job.state, mesh);
    file->is_restored = true;
    record_start(file, logger);
}

/* Waits for the thread. Returns false if it hangs. */
static bool await_write(struct state_file *file, struct logger *logger)
{
    if (file->is_in_progress && worker_await(&file->worker, STATE_FILE_SHUTDOWN_MS) != NULL)
        finish_write(file, clock_now_ns(), logger);
    return !file->is_in_progress;
}

bool state_file_close(struct state_file *file, const struct topics_file *topics,
                      const struct mesh *mesh, struct logger *logger)
{
    struct node_state *state = &file->job.state;
    if (!await_write(file, logger))
        return false;
    if (file->is_restored) {
        (void)update_peers(state, mesh);
        state->is_clean = topics->is_complete && !file->is_gap_pending;
        state->topics = topics->end;
        file->is_in_progress = worker_submit(&file->worker, &file->job);
    }
    if (!await_write(file, logger))
        return false;
    worker_clear(&file->worker);
    return true;
}
