/* stale_lock.h - lets `weftd --backup` detect that a running node's files lack recent changes.
 *
 * A node whose disk fails cannot write a marker, so it holds a lock instead. Each cause has one
 * byte of the data directory, because the files themselves are replaced, and may be missing. */
#ifndef WEFT_DAEMON_STORAGE_STALE_LOCK_H
#define WEFT_DAEMON_STORAGE_STALE_LOCK_H

#include <sys/types.h>

#include "daemon/config/config.h"

enum stale_cause {
    STALE_UNSAVED, /* the node cannot write its files */
    STALE_CUT_OFF, /* it has lost most members, which may be accepting writes */
    STALE_CAUSES,
};

struct stale_lock {
    int fd;       /* -1: the node has no files */
    off_t offset; /* derived from the file's name, because nodes may share a directory */
    bool is_held[STALE_CAUSES];
};

void stale_lock_open(struct stale_lock *lock, const struct config *config);
void stale_lock_close(struct stale_lock *lock);

/* Acquires or releases the lock, without waiting for the disk. */
void stale_lock_set(struct stale_lock *lock, enum stale_cause cause, bool is_stale);

/* Returns why the files of the node with this configuration are stale; STALE_CAUSES if they are
 * not, or if it does not run. */
enum stale_cause stale_lock_find_cause(const struct config *config);

#endif
