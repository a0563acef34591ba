#include "daemon/storage/disk.h"

#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "proto/hash.h"
#include "proto/reader.h"
#include "proto/writer.h"

enum {
    LINKS_MAX = 16,
    SUFFIX_BYTES_MAX = 32, /* such as .damaged-99 */
};

ssize_t (*disk_pread)(int fd, void *bytes, size_t count, off_t at) = pread;

bool disk_fail(char errmsg[DISK_ERRMSG_BYTES], const char *format, ...)
{
    int saved_errno = errno;
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(errmsg, DISK_ERRMSG_BYTES, format, arguments);
    va_end(arguments);
    errno = saved_errno;
    return false;
}

uint64_t disk_checksum(const uint8_t *bytes, size_t count)
{
    return hash_fnv1a(HASH_FNV1A_SEED, span_of(bytes, count));
}

void disk_folder(const char *path, char folder[DISK_PATH_BYTES])
{
    const char *slash = strrchr(path, '/');
    int bytes = slash == NULL ? 0 : (int)(slash - path) + 1;
    snprintf(folder, DISK_PATH_BYTES, "%.*s", bytes, path);
    if (bytes == 0)
        snprintf(folder, DISK_PATH_BYTES, ".");
}

bool disk_follow_links(const char *path, char target[DISK_PATH_BYTES])
{
    char link[DISK_PATH_BYTES];
    snprintf(target, DISK_PATH_BYTES, "%s", path);
    for (int i = 0; i < LINKS_MAX; i++) {
        ssize_t bytes = readlink(target, link, sizeof(link));
        if (bytes <= 0)
            return true;
        const char *slash = link[0] == '/' ? NULL : strrchr(target, '/');
        size_t kept = slash == NULL ? 0 : (size_t)(slash - target) + 1;
        errno = ENAMETOOLONG;
        if (kept + (size_t)bytes >= DISK_PATH_BYTES - SUFFIX_BYTES_MAX)
            return false;
        memcpy(target + kept, link, (size_t)bytes);
        target[kept + (size_t)bytes] = '\0';
    }
    errno = ELOOP;
    return false;
}

bool disk_has_folder(const char *path, char errmsg[DISK_ERRMSG_BYTES])
{
    char folder[DISK_PATH_BYTES];
    disk_folder(path, folder);
    return access(folder, W_OK | X_OK) == 0 ||
           disk_fail(errmsg,
                     "cannot write to the directory of %.400s: %s; use a directory owned by the "
                     "node's user",
                     path, strerror(errno));
}

bool disk_write(int fd, const uint8_t *bytes, size_t count)
{
    while (count > 0) {
        ssize_t written = TEMP_FAILURE_RETRY(write(fd, bytes, count));
        if (written <= 0)
            return false;
        bytes += written;
        count -= (size_t)written;
    }
    return true;
}

bool disk_replace(const char *path, const uint8_t *bytes, size_t count)
{
    char fresh[DISK_PATH_BYTES];
    snprintf(fresh, sizeof(fresh), "%s.new", path);
    (void)unlink(fresh); /* left by a node that was killed while it wrote */
    int fd = open(fresh, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC | O_NOFOLLOW, S_IRUSR | S_IWUSR);
    if (fd < 0)
        return false;
    bool is_written = disk_write(fd, bytes, count) && fsync(fd) == 0;
    int saved_errno = errno;
    if (close(fd) != 0 && is_written) {
        is_written = false;
        saved_errno = errno;
    }
    if (is_written && rename(fresh, path) == 0)
        return disk_sync_folder(path);
    saved_errno = is_written ? errno : saved_errno;
    (void)unlink(fresh);
    errno = saved_errno;
    return false;
}

/* Some file systems have no fsync for folders. */
bool disk_sync_folder(const char *path)
{
    char folder[DISK_PATH_BYTES];
    disk_folder(path, folder);
    int fd = open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    bool is_kept = fd >= 0 && (fsync(fd) == 0 || errno == EINVAL);
    int saved_errno = errno;
    if (fd >= 0)
        close(fd);
    errno = saved_errno;
    return is_kept;
}

size_t disk_seal(uint8_t *block, const char *magic, size_t body_bytes)
{
    struct writer writer;
    memcpy(block, magic, DISK_MAGIC_BYTES);
    writer_init(&writer, block + DISK_MAGIC_BYTES + body_bytes, sizeof(uint64_t));
    writer_u64(&writer, disk_checksum(block, DISK_MAGIC_BYTES + body_bytes));
    return body_bytes + DISK_SEAL_BYTES;
}

enum disk_seal disk_unseal(struct span file, const char *magic, struct span *body)
{
    struct reader reader;
    for (size_t i = 0; i < file.bytes && i < DISK_MAGIC_BYTES; i++) {
        if (file.data[i] != (uint8_t)magic[i])
            return i == DISK_MAGIC_BYTES - 1 ? DISK_SEAL_OTHER_VERSION : DISK_SEAL_FOREIGN;
    }
    if (file.bytes < DISK_SEAL_BYTES)
        return DISK_SEAL_DAMAGED;
    size_t sum_at = file.bytes - sizeof(uint64_t);
    reader_init(&reader, span_of(file.data + sum_at, sizeof(uint64_t)));
    if (reader_u64(&reader) != disk_checksum(file.data, sum_at))
        return DISK_SEAL_DAMAGED;
    *body = span_of(file.data + DISK_MAGIC_BYTES, file.bytes - DISK_SEAL_BYTES);
    return DISK_SEAL_VALID;
}
