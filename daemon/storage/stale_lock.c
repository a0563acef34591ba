#include "daemon/storage/stale_lock.h"

#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "daemon/storage/disk.h"

void stale_lock_open(struct stale_lock *lock, const struct config *config)
{
    const char *path = config->topics_file[0] != '\0' ? config->topics_file : config->shared_file;
    char target[DISK_PATH_BYTES], folder[DISK_PATH_BYTES];
    *lock = (struct stale_lock){.fd = -1};
    if (path[0] == '\0' || !disk_follow_links(path, target))
        return;
    const char *slash = strrchr(target, '/');
    struct span name = span_text(slash == NULL ? target : slash + 1);
    disk_folder(target, folder);
    lock->fd = open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    lock->offset = (off_t)(disk_checksum(name.data, name.bytes) % INT32_MAX);
}

void stale_lock_close(struct stale_lock *lock)
{
    if (lock->fd >= 0)
        close(lock->fd);
    lock->fd = -1;
}

void stale_lock_set(struct stale_lock *lock, bool is_stale)
{
    struct flock range = {
        .l_type = is_stale ? F_RDLCK : F_UNLCK, .l_start = lock->offset, .l_len = 1};
    if (lock->fd >= 0 && is_stale != lock->is_held && fcntl(lock->fd, F_OFD_SETLK, &range) == 0)
        lock->is_held = is_stale;
}

bool stale_lock_is_held(const struct config *config)
{
    struct stale_lock lock;
    stale_lock_open(&lock, config);
    struct flock range = {.l_type = F_WRLCK, .l_start = lock.offset, .l_len = 1};
    bool is_held =
        lock.fd >= 0 && fcntl(lock.fd, F_OFD_GETLK, &range) == 0 && range.l_type != F_UNLCK;
    stale_lock_close(&lock);
    return is_held;
}
