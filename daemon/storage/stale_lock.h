/* stale_lock.h - lets `weftd --backup` detect that a running node's files lack recent changes.
 *
 * A node whose disk fails cannot write a marker, so it holds a lock instead. The lock is on one
 * byte of the data directory, because the files themselves are replaced, and may be missing. */
#ifndef WEFT_DAEMON_STORAGE_STALE_LOCK_H
#define WEFT_DAEMON_STORAGE_STALE_LOCK_H

#include <sys/types.h>

#include "daemon/config/config.h"

struct stale_lock {
    int fd;       /* -1: the node has no files */
    off_t offset; /* derived from the file's name, because nodes may share a directory */
    bool is_held;
};

void stale_lock_open(struct stale_lock *lock, const struct config *config);
void stale_lock_close(struct stale_lock *lock);

/* Acquires or releases the lock, without waiting for the disk. */
void stale_lock_set(struct stale_lock *lock, bool is_stale);

/* Returns whether the node with this configuration holds its lock. */
bool stale_lock_is_held(const struct config *config);

#endif
