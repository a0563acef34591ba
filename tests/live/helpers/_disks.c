/* _disks.c - for LD_PRELOAD: replaces fsync with a model of a disk; see _disks.py.
 *
 * The directory WEFT_DISK has a file for each synced inode, whose size is that of the synced part.
 * While it contains `stalled`, syncs wait, and while it contains `failing`, they return EIO. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

/* A slow disk widens the gap in which a power cut exposes a premature acknowledgement. */
enum { SYNC_US = 20 * 1000 };

static int has_flag(const char *name)
{
    char path[512];
    snprintf(path, sizeof path, "%s/%s", getenv("WEFT_DISK"), name);
    return access(path, F_OK) == 0;
}

int fsync(int fd)
{
    char path[512];
    struct stat status;
    if (fstat(fd, &status) != 0)
        return -1;
    do
        usleep(SYNC_US);
    while (has_flag("stalled"));
    if (has_flag("failing")) {
        errno = EIO;
        return -1;
    }
    snprintf(path, sizeof path, "%s/%lu", getenv("WEFT_DISK"), (unsigned long)status.st_ino);
    int record = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    if (record < 0 || ftruncate(record, status.st_size) != 0)
        abort();
    return close(record);
}

int fdatasync(int fd)
{
    return fsync(fd);
}
