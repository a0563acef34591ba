/* test_topics_file.c - damaged topics files and backups, and failing disks. The core is a fake that
 * holds up to three topics, and jobs run in topics_file_flush instead of a thread. */
#include "daemon/storage/topics_file.h"

#include <criterion/criterion.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "daemon/base/clock.h"
#include "daemon/storage/backup.h"
#include "daemon/storage/block_file.h"
#include "daemon/storage/shared_file.h"
#include "proto/topic_entry.h"

enum { TOPICS = 3, ALL = (1 << TOPICS) - 1, PAGE = 4096, HEADER = BLOCK_FILE_HEADER_BYTES };

struct image {
    size_t bytes;
    uint8_t data[64 * 1024];
};

static struct config config;
static struct topics_file file;
static char folder[32], log_text[4096], report[BACKUP_REPORT_BYTES];
static struct image good, image;
static size_t starts[TOPICS + 1]; /* of the blocks of `good`, and its end */

/* ---- the core ---- */

static unsigned held, changed; /* one bit per topic */
static size_t holes;           /* the damaged places that were reported to the core */
static size_t value_bytes = 1;

static size_t encode_topics(uint8_t *block, unsigned topics)
{
    static const uint8_t value[3 * PAGE];
    struct writer writer;
    writer_init(&writer, block, MESH_PERSIST_BYTES_MAX);
    writer_u64(&writer, 1);
    writer_u64(&writer, 0);
    for (unsigned i = 0; i < TOPICS; i++) {
        const struct topic_entry entry = {.type = TOPIC_ENTRY_SET,
                                          .position = 2,
                                          .term = 1,
                                          .instance = 1,
                                          .n = 1,
                                          .path = span_of(&"abc"[i], 1),
                                          .value_type = 1,
                                          .value = span_of(value, value_bytes)};
        if (topics >> i & 1)
            topic_entry_encode(&entry, &writer);
    }
    return MESH_PERSIST_BYTES_MAX - writer.left;
}

bool mesh_persist_is_awaited(const struct mesh *mesh, enum mesh_file which)
{
    (void)mesh, (void)which;
    return false;
}

uint64_t mesh_persist_seal(struct mesh *mesh, enum mesh_file which)
{
    (void)mesh, (void)which;
    return 0;
}

size_t mesh_persist_session_changes(struct mesh *mesh, uint8_t *block)
{
    return mesh_persist_changes(mesh, block);
}

size_t mesh_persist_all_sessions(struct mesh *mesh, uint8_t *block, uint32_t *cursor)
{
    return mesh_persist_all(mesh, block, cursor);
}

bool mesh_restore_sessions(struct mesh *mesh, const struct mesh_input *clocks, struct span block)
{
    return mesh_restore(mesh, clocks, block);
}

bool mesh_restore(struct mesh *mesh, const struct mesh_input *clocks, struct span block)
{
    holes += block.bytes == 0;
    if (block.bytes == 0)
        return false;
    struct span rest = span_of(block.data + 16, block.bytes - 16);
    struct topic_entry entry;
    enum error error;
    (void)mesh;
    (void)clocks;
    while (topic_entry_next(&rest, &entry, &error))
        held |= 1U << (entry.path.data[0] - 'a');
    return error == ERROR_OK;
}

size_t mesh_persist_changes(struct mesh *mesh, uint8_t *block)
{
    size_t bytes = changed == 0 ? 0 : encode_topics(block, changed);
    (void)mesh;
    held |= changed;
    changed = 0;
    return bytes;
}

size_t mesh_persist_all(const struct mesh *mesh, uint8_t *block, uint32_t *cursor)
{
    (void)mesh;
    return (*cursor)++ == 0 ? encode_topics(block, held) : 0;
}

/* ---- the disk. The other suites of this program get the real system calls. ---- */

static struct {
    bool skips_syncs, has_no_links, fails_datasync;
    unsigned folder_syncs;
    off_t bad_at;      /* a page that cannot be read */
    unsigned failures; /* how often that still happens */
} disk;

int fsync(int fd)
{
    struct stat status;
    if (!disk.skips_syncs)
        return (int)syscall(SYS_fsync, fd);
    disk.folder_syncs += fstat(fd, &status) == 0 && S_ISDIR(status.st_mode);
    return 0;
}

int fdatasync(int fildes)
{
    errno = EIO;
    if (disk.fails_datasync)
        return -1;
    return disk.skips_syncs ? 0 : (int)syscall(SYS_fdatasync, fildes);
}

int link(const char *from, const char *to)
{
    errno = EPERM;
    return disk.has_no_links ? -1 : linkat(AT_FDCWD, from, AT_FDCWD, to, 0);
}

/* Like Linux, returns the bytes before the bad page first. */
static ssize_t faulty_pread(int fd, void *bytes, size_t count, off_t at)
{
    if (disk.failures == 0 || at >= disk.bad_at + PAGE || at + (off_t)count <= disk.bad_at)
        return pread(fd, bytes, count, at);
    if (at < disk.bad_at)
        return pread(fd, bytes, (size_t)(disk.bad_at - at), at);
    disk.failures--;
    errno = EIO;
    return -1;
}

/* ---- helpers ---- */

static void put_file(const char *name, const struct image *content)
{
    int fd = open(name, O_WRONLY | O_CREAT | O_EXCL, 0600);
    cr_assert(fd >= 0 && disk_write(fd, content->data, content->bytes));
    close(fd);
}

static void get_file(const char *name, struct image *content)
{
    int fd = open(name, O_RDONLY);
    cr_assert_geq(fd, 0, "%s exists", name);
    content->bytes = (size_t)read(fd, content->data, sizeof(content->data));
    close(fd);
}

static bool begins_with(const char *name, const uint8_t *data, size_t bytes)
{
    static struct image found;
    get_file(name, &found);
    return found.bytes >= bytes && memcmp(found.data, data, bytes) == 0;
}

static void remove_files(void)
{
    DIR *directory = opendir(".");
    cr_assert_not_null(directory);
    for (const struct dirent *entry; directory != NULL && (entry = readdir(directory)) != NULL;)
        (void)unlink(entry->d_name);
    if (directory != NULL)
        closedir(directory);
}

/* Starts and stops a node, and returns whether it started. With `compacts`, it rewrites the file if
 * it wants to. Leaves the log, or the error, in log_text. */
static bool run_node(bool compacts)
{
    struct core_input core = {.mesh = (struct mesh *)&config};
    struct config_error error;
    struct logger logger;
    held = 0;
    if (!topics_file_open(&file, &config, true, &error)) {
        snprintf(log_text, sizeof(log_text), "%s", error.text);
        return false;
    }
    int fd = memfd_create("log", 0);
    logger_open(&logger, fd);
    topics_file_restore(&file, &core, &logger);
    file.has_sync_failed = compacts && file.must_rewrite; /* makes the flush rewrite the file */
    cr_assert(topics_file_flush(&file, core.mesh, &logger));
    topics_file_close(&file);
    logger_close(&logger);
    ssize_t got = pread(fd, log_text, sizeof(log_text) - 1, 0);
    log_text[got < 0 ? 0 : got] = '\0';
    close(fd);
    return true;
}

/* Lets a node write one block per topic, and moves its file into `good`. */
static void make_good_file(void)
{
    starts[0] = HEADER;
    for (unsigned i = 0; i < TOPICS; i++) {
        changed = 1U << i;
        cr_assert(run_node(false));
        starts[i + 1] = file.end.bytes;
    }
    get_file("topics", &good);
    cr_assert_eq(backup_verify("topics", report), BACKUP_OK, "%s", report);
    remove_files();
}

/* Returns the topics whose blocks overlap these bytes. */
static unsigned topics_at(size_t at, size_t bytes)
{
    unsigned topics = 0;
    for (unsigned i = 0; i < TOPICS; i++)
        topics |= (unsigned)(at < starts[i + 1] && at + bytes > starts[i]) << i;
    return topics;
}

static void expect_clean_start(unsigned topics)
{
    cr_assert(run_node(true));
    cr_assert(held == topics && strstr(log_text, " warn ") == NULL, "%u: %s", held, log_text);
}

static void begin(void)
{
    /* These tests rewrite files thousands of times. On a disk, each change can wait for the journal
     * behind the syncs of other programs. */
    snprintf(folder, sizeof(folder), "%s/weft-topics-XXXXXX",
             access("/dev/shm", W_OK) == 0 ? "/dev/shm" : "/tmp");
    cr_assert(mkdtemp(folder) != NULL && chdir(folder) == 0);
    config_defaults(&config);
    snprintf(config.topics_file, sizeof(config.topics_file), "topics");
    snprintf(config.shared_file, sizeof(config.shared_file), "shared");
    disk.skips_syncs = true;
    disk_pread = faulty_pread;
}

static void end(void)
{
    remove_files();
    cr_assert_eq(rmdir(folder), 0);
}

TestSuite(topics_file, .init = begin, .fini = end);

/* ---- damage ---- */

/* Flips each bit of these bytes in turn. Returns how often the node refused to start. */
static unsigned flip_each_bit(size_t from, size_t to)
{
    unsigned refused = 0;
    for (size_t bit = 8 * from; bit < 8 * to; bit++) {
        char place[32];
        size_t at = bit / 8, block_at = 0;
        for (unsigned i = 0; i < TOPICS && starts[i] <= at; i++)
            block_at = starts[i];
        snprintf(place, sizeof(place), "at offset %zu ", block_at);
        image = good;
        image.data[at] ^= (uint8_t)(1 << bit % 8);
        put_file("topics", &image);
        cr_assert_eq(backup_verify("topics", report), BACKUP_FAILED, "bit %zu", bit);
        cr_assert_not_null(strstr(report, "is damaged"), "bit %zu: %s", bit, report);
        if (run_node(true)) {
            cr_assert(strstr(log_text, "warn topics-damaged") && strstr(log_text, place) &&
                          strstr(report, place),
                      "bit %zu: %s%s", bit, log_text, report);
            cr_assert_eq(held, ALL & ~topics_at(at, 1), "bit %zu", bit);
            cr_assert(begins_with("topics.damaged", image.data, image.bytes), "bit %zu", bit);
            cr_assert_eq(topics_file_copies(&file), 1);
        } else { /* the version is now a higher digit */
            cr_assert(at == 7 && strstr(log_text, "damaged") != NULL, "bit %zu: %s", bit, log_text);
            cr_assert(begins_with("topics", image.data, image.bytes));
            refused++;
        }
        remove_files();
    }
    return refused;
}

Test(topics_file, every_flipped_bit_of_the_header_is_reported_and_destroys_nothing)
{
    make_good_file();
    cr_assert_eq(flip_each_bit(0, HEADER), 3);
}

Test(topics_file, every_flipped_bit_of_the_first_block_is_reported_and_destroys_nothing)
{
    make_good_file();
    cr_assert_eq(flip_each_bit(HEADER, starts[1]), 0);
}

Test(topics_file, every_flipped_bit_of_the_middle_block_is_reported_and_destroys_nothing)
{
    make_good_file();
    cr_assert_eq(flip_each_bit(starts[1], starts[2]), 0);
    cr_assert_eq(holes, 8 * (starts[2] - starts[1]));
}

Test(topics_file, every_flipped_bit_of_the_last_block_is_reported_and_destroys_nothing)
{
    make_good_file();
    cr_assert_eq(flip_each_bit(starts[2], good.bytes), 0);
}

Test(topics_file, a_torn_tail_of_any_length_is_kept)
{
    make_good_file();
    for (size_t bytes = 1; bytes < good.bytes; bytes++) {
        size_t whole = 0;
        for (unsigned i = 0; i < TOPICS && starts[i] <= bytes; i++)
            whole = starts[i];
        if (whole == bytes)
            continue;
        image = good;
        image.bytes = bytes;
        put_file("topics", &image);
        cr_assert_eq(backup_verify("topics", report), BACKUP_FAILED);
        cr_assert_not_null(strstr(report, "is truncated"), "%zu: %s", bytes, report);
        changed = 4;
        cr_assert(run_node(true) && strstr(log_text, "warn topics-cut") != NULL, "%s", log_text);
        cr_assert(begins_with("topics", good.data, whole));
        cr_assert(begins_with("topics.cut", good.data + whole, bytes - whole), "%zu", bytes);
        expect_clean_start(4 | (ALL & ~topics_at(bytes, good.bytes)));
        remove_files();
    }
}

Test(topics_file, a_read_error_at_any_page_is_reported_and_destroys_nothing)
{
    value_bytes = 2 * PAGE + 100;
    make_good_file();
    for (size_t at = 0; at < good.bytes; at += PAGE) {
        put_file("topics", &good);
        disk.bad_at = (off_t)at;
        disk.failures = UINT32_MAX;
        cr_assert_eq(backup_verify("topics", report), BACKUP_FAILED);
        cr_assert_not_null(strstr(report, strerror(EIO)), "%s", report);
        cr_assert_eq(backup_create(&config, "backup", false, report), BACKUP_FAILED);
        cr_assert_neq(access("backup", F_OK), 0);
        cr_assert_eq(run_node(true), at > 0, "only the header is indispensable");
        cr_assert_not_null(strstr(log_text, strerror(EIO)), "%s", log_text);
        cr_assert(at == 0 || held == (ALL & ~topics_at(at, PAGE)), "page at %zu: %u", at, held);
        cr_assert(begins_with(at == 0 ? "topics" : "topics.damaged", good.data, good.bytes));
        remove_files();
    }
}

Test(topics_file, a_passing_read_error_is_reported_and_loses_nothing)
{
    value_bytes = 2 * PAGE + 100;
    make_good_file();
    put_file("topics", &good);
    for (size_t at = 0; at < good.bytes; at += PAGE) {
        disk.bad_at = (off_t)at;
        disk.failures = 2;
        cr_assert(backup_verify("topics", report) == BACKUP_OK && strstr(report, strerror(EIO)));
        disk.failures = 2;
        cr_assert(run_node(true) && held == ALL && strstr(log_text, strerror(EIO)) != NULL);
        cr_assert(begins_with("topics", good.data, good.bytes) && topics_file_copies(&file) == 0);
    }
}

Test(topics_file, the_original_stays_when_no_more_copies_can_be_made)
{
    make_good_file();
    image = good;
    image.data[starts[1]] ^= 1;
    for (unsigned copies = 1; copies <= QUARANTINE_COPIES_MAX + 1; copies++) {
        (void)unlink("topics");
        put_file("topics", &image);
        changed = copies > QUARANTINE_COPIES_MAX ? 2 : 0;
        cr_assert(run_node(true));
        cr_assert_eq(topics_file_copies(&file), copies);
    }
    cr_assert_not_null(strstr(log_text, "until copies next to it are removed"), "%s", log_text);
    cr_assert(begins_with("topics.damaged-10", image.data, image.bytes));
    cr_assert(begins_with("topics", image.data, image.bytes));
    cr_assert(run_node(false) && held == ALL, "changes are still appended");
    cr_assert_eq(unlink("topics.damaged-7"), 0);
    cr_assert(run_node(true) && begins_with("topics.damaged-7", image.data, image.bytes));
    expect_clean_start(ALL);
}

Test(topics_file, without_hard_links_only_a_readable_file_is_replaced)
{
    value_bytes = 2 * PAGE + 100;
    make_good_file();
    good.data[starts[1]] ^= 1;
    put_file("topics", &good);
    disk.has_no_links = true;
    disk.bad_at = PAGE;
    disk.failures = UINT32_MAX;
    cr_assert(run_node(true) && begins_with("topics", good.data, good.bytes));
    cr_assert_neq(access("topics.damaged", F_OK), 0);
    disk.failures = 0;
    cr_assert(run_node(true) && begins_with("topics.damaged", good.data, good.bytes));
    expect_clean_start(5);
}

/* ---- saving ---- */

Test(topics_file, the_name_of_a_new_file_is_synced)
{
    changed = 1;
    cr_assert(run_node(false));
    cr_assert_eq(disk.folder_syncs, 1);
}

Test(topics_file, a_failed_sync_is_repaired_by_a_rewrite)
{
    changed = ALL;
    disk.fails_datasync = true;
    cr_assert(run_node(false) && !file.is_unsaved);
    cr_assert_eq(disk.folder_syncs, 1, "a new file has replaced it");
    disk.fails_datasync = false;
    expect_clean_start(ALL);
}

Test(topics_file, symbolic_links_survive_a_rewrite)
{
    struct stat status;
    make_good_file();
    good.data[starts[1]] ^= 1;
    put_file("real", &good);
    cr_assert(symlink("real", "topics") == 0 && symlink("dangling", "shared") == 0);
    cr_assert(run_node(true) && begins_with("real.damaged", good.data, good.bytes));
    cr_assert(lstat("topics", &status) == 0 && S_ISLNK(status.st_mode));
    expect_clean_start(5);
    cr_assert(shared_file_write("shared", span_text("documents")));
    cr_assert(lstat("shared", &status) == 0 && S_ISLNK(status.st_mode));
    cr_assert_eq(backup_verify("dangling", report), BACKUP_OK, "%s", report);
    cr_assert(unlink("topics") == 0 && symlink("topics", "topics") == 0);
    cr_assert(!run_node(false) && strstr(log_text, strerror(ELOOP)) != NULL, "%s", log_text);
}

Test(topics_file, a_hanging_disk_counts_as_unsaved)
{
    file = (struct topics_file){.is_in_progress = true, .saved_ns = CLOCK_S_NS};
    cr_assert_eq(topics_file_unsaved_s(&file, 3 * CLOCK_S_NS), 0);
    cr_assert_eq(topics_file_unsaved_s(&file, 71 * CLOCK_S_NS), 70);
    file.is_failing = true;
    cr_assert_eq(topics_file_unsaved_s(&file, CLOCK_S_NS), 1);
}

/* ---- backups ---- */

/* Replaces `good` with a backup of it and a shared file. */
static void make_good_backup(void)
{
    make_good_file();
    put_file("topics", &good);
    cr_assert(shared_file_write("shared", span_text("documents")));
    cr_assert_eq(backup_create(&config, "backup", false, report), BACKUP_OK, "%s", report);
    get_file("backup", &good);
    remove_files();
}

static void expect_rejected_backup(size_t detail)
{
    put_file("backup", &image);
    cr_assert_eq(backup_verify("backup", report), BACKUP_FAILED, "%zu: %s", detail, report);
    cr_assert_neq(backup_restore(&config, "backup", NULL, report), BACKUP_OK, "%zu: %s", detail,
                  report);
    cr_assert(access("topics", F_OK) != 0 && access("shared", F_OK) != 0, "%zu", detail);
    remove_files();
}

Test(topics_file, any_damaged_byte_or_truncation_of_a_backup_is_detected)
{
    make_good_backup();
    for (size_t at = 0; at < good.bytes; at++) {
        image = good;
        image.data[at] ^= (uint8_t)(1 << at % 8);
        expect_rejected_backup(at);
        image = good;
        image.bytes = at;
        expect_rejected_backup(at);
    }
}

Test(topics_file, a_backup_without_one_of_its_blocks_is_detected)
{
    make_good_backup();
    const uint8_t *second = memmem(good.data + HEADER + 1, PAGE, good.data + 8, 8);
    size_t removed = (size_t)(second - good.data) - HEADER;
    image = good;
    image.bytes -= removed;
    memcpy(image.data + HEADER, good.data + HEADER + removed, image.bytes - HEADER);
    expect_rejected_backup(0);
}

Test(topics_file, the_rest_of_a_damaged_backup_can_be_salvaged)
{
    make_good_backup();
    good.data[good.bytes - 50] ^= 1; /* in the last topic */
    put_file("backup", &good);
    cr_assert_eq(backup_restore(&config, "backup", NULL, report), BACKUP_FAILED);
    cr_assert_not_null(strstr(report, "2 topic entries, with the shared"), "%s", report);
    cr_assert_eq(backup_verify("shared.partial", report), BACKUP_OK);
    cr_assert_eq(rename("topics.partial", "topics"), 0);
    expect_clean_start(3);
}

Test(topics_file, a_large_shared_file_is_restored)
{
    static uint8_t documents[3 * 1024 * 1024];
    char errmsg[DISK_ERRMSG_BYTES];
    struct shared_file shared;
    config.topics_file[0] = '\0';
    documents[sizeof(documents) - 1] = 7;
    cr_assert(shared_file_write("shared", span_of(documents, sizeof(documents))));
    cr_assert_eq(backup_create(&config, "backup", false, report), BACKUP_OK, "%s", report);
    cr_assert_eq(unlink("shared"), 0);
    cr_assert_eq(backup_restore(&config, "backup", NULL, report), BACKUP_OK, "%s", report);
    cr_assert(shared_file_read("shared", &shared, errmsg));
    cr_assert(span_equal(shared.documents, span_of(documents, sizeof(documents))));
    shared_file_clear(&shared);
}
