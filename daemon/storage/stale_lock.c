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

static struct flock range_of(const struct stale_lock *lock, enum stale_cause cause, short type)
{
    return (struct flock){
        .l_type = type, .l_start = lock->offset + (off_t)cause * INT32_MAX, .l_len = 1};
}

void stale_lock_set(struct stale_lock *lock, enum stale_cause cause, bool is_stale)
{
    struct flock range = range_of(lock, cause, is_stale ? F_RDLCK : F_UNLCK);
    if (lock->fd >= 0 && is_stale != lock->is_held[cause] &&
        fcntl(lock->fd, F_OFD_SETLK, &range) == 0)
        lock->is_held[cause] = is_stale;
}

static bool is_locked(const struct stale_lock *lock, enum stale_cause cause)
{
    struct flock range = range_of(lock, cause, F_WRLCK);
    return lock->fd >= 0 && fcntl(lock->fd, F_OFD_GETLK, &range) == 0 && range.l_type != F_UNLCK;
}

enum stale_cause stale_lock_find_cause(const struct config *config)
{
    struct stale_lock lock;
    enum stale_cause cause = STALE_UNSAVED;
    stale_lock_open(&lock, config);
    while (cause < STALE_CAUSES && !is_locked(&lock, cause))
        cause++;
    stale_lock_close(&lock);
    return cause;
}
