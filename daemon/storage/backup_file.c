#include "daemon/storage/backup_file.h"

#include <errno.h>
#include <fcntl.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

bool backup_file_is_in_use(int fd)
{
    if (flock(fd, LOCK_SH | LOCK_NB) != 0)
        return errno == EWOULDBLOCK;
    (void)flock(fd, LOCK_UN);
    return false;
}

const char *backup_file_check_path(struct backup_file *file, const char *path)
{
    static const char taken[] = "exists and is not a backup; choose another name";
    struct block_reader reader;
    struct stat status;
    if (strcmp(path, "-") == 0)
        return isatty(STDOUT_FILENO) ? "is a terminal; redirect it, or name a file" : NULL;
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOCTTY | O_NONBLOCK);
    if (fd < 0)
        return errno == ENOENT || errno == ENOTDIR ? NULL : taken;
    bool is_replaceable =
        fstat(fd, &status) == 0 && S_ISREG(status.st_mode) && !backup_file_is_in_use(fd) &&
        (status.st_size == 0 || block_file_open(&reader, fd, file->block) == BLOCK_FILE_BACKUP);
    close(fd);
    return is_replaceable ? NULL : taken;
}

void backup_file_begin(struct backup_file *file, int fd, enum block_file_kind kind)
{
    file->fd = fd;
    file->kind = kind;
    file->blocks = 0;
    randombytes_buf(&file->mark, sizeof(file->mark));
    file->reason = block_file_write_header(fd, kind, file->mark) ? 0 : errno;
    file->is_upgradable = lseek(fd, 0, SEEK_CUR) == BLOCK_FILE_HEADER_BYTES;
}

bool backup_file_create(struct backup_file *file, const char *path)
{
    int fd = STDOUT_FILENO;
    file->temporary[0] = '\0';
    if (strcmp(path, "-") != 0) {
        if (!disk_follow_links(path, file->target))
            return false;
        snprintf(file->temporary, sizeof(file->temporary), "%s.XXXXXX", file->target);
        fd = mkostemp(file->temporary, O_CLOEXEC);
    }
    if (fd >= 0)
        backup_file_begin(file, fd, BLOCK_FILE_BACKUP);
    return fd >= 0;
}

void backup_file_write(struct backup_file *file, enum backup_record type, struct span content)
{
    struct writer writer;
    if (file->fd < 0 || file->reason != 0)
        return;
    bool has_sessions = type == BACKUP_RECORD_SESSIONS;
    if (file->is_upgradable && (has_sessions || type == BACKUP_RECORD_TOPICS) &&
        block_file_needs_upgrade(has_sessions ? BLOCK_FILE_SESSIONS : BLOCK_FILE_TOPICS, content)) {
        file->is_upgradable = false;
        file->reason = block_file_upgrade(file->fd) ? 0 : errno;
    }
    writer_init(&writer, file->block + BLOCK_FILE_CONTENT_AT, BLOCK_FILE_CONTENT_MAX);
    if (file->kind == BLOCK_FILE_BACKUP)
        writer_u8(&writer, (uint8_t)type);
    writer_span(&writer, content);
    size_t bytes = block_file_seal(file->block, file->mark, BLOCK_FILE_CONTENT_MAX - writer.left);
    if (writer.is_bad || !disk_write(file->fd, file->block, bytes))
        file->reason = writer.is_bad ? EMSGSIZE : errno;
    file->blocks++;
}

void backup_file_write_shared(struct backup_file *file, struct span content)
{
    for (size_t at = 0; at < content.bytes; at += MESH_PERSIST_PART_BYTES) {
        size_t left = content.bytes - at;
        size_t bytes = left < MESH_PERSIST_PART_BYTES ? left : MESH_PERSIST_PART_BYTES;
        backup_file_write(file, BACKUP_RECORD_SHARED, span_of(content.data + at, bytes));
    }
}

static bool count_block(void *blocks, struct span content)
{
    (void)content;
    ++*(uint64_t *)blocks;
    return true;
}

static bool verify_blocks(struct backup_file *file)
{
    struct block_reader reader;
    uint64_t blocks = 0;
    if (block_file_open(&reader, file->fd, file->block) == BLOCK_FILE_BACKUP)
        block_file_scan(&reader, count_block, &blocks);
    errno = EIO;
    return blocks == file->blocks && reader.damage.bytes == 0;
}

/* A cluster that has lost its disks looks like one whose data was removed on purpose. So a much
 * smaller backup succeeds, but a scheduled one must not destroy the file needed for the restore. */
static bool keep_larger_backup(const struct backup_file *file)
{
    enum { SHRINK_FACTOR = 4 };
    char kept[DISK_PATH_BYTES + 32];
    struct stat earlier, written;
    if (stat(file->target, &earlier) != 0 || fstat(file->fd, &written) != 0 ||
        written.st_size >= earlier.st_size / SHRINK_FACTOR)
        return true;
    snprintf(kept, sizeof(kept), "%s.%lld", file->target, (long long)earlier.st_mtime);
    /* Some file systems have no hard links. */
    if (link(file->target, kept) != 0 && (errno == EEXIST || rename(file->target, kept) != 0))
        return false;
    fprintf(
        stderr,
        "warning: the backup has shrunk from %lld to %lld bytes; the earlier one is kept as %s\n",
        (long long)earlier.st_size, (long long)written.st_size, kept);
    return true;
}

bool backup_file_commit(struct backup_file *file)
{
    uint8_t end[BACKUP_FILE_END_BYTES];
    struct writer writer;
    struct timespec now;
    (void)clock_gettime(CLOCK_REALTIME, &now);
    writer_init(&writer, end, sizeof(end));
    writer_u64(&writer, file->blocks);
    writer_u64(&writer, (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000);
    backup_file_write(file, BACKUP_RECORD_END, span_of(end, sizeof(end)));
    if (file->reason == 0 && file->temporary[0] != '\0' &&
        (fsync(file->fd) != 0 || !verify_blocks(file) || !keep_larger_backup(file) ||
         rename(file->temporary, file->target) != 0 || !disk_sync_folder(file->target)))
        file->reason = errno;
    backup_file_discard(file);
    errno = file->reason;
    return file->reason == 0;
}

void backup_file_discard(struct backup_file *file)
{
    if (file->temporary[0] != '\0') {
        close(file->fd);
        (void)unlink(file->temporary);
    }
    file->fd = -1;
}
