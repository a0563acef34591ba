/* _clocks.c - for LD_PRELOAD: sets a node's clocks back. The file WEFT_CLOCKS holds two numbers of
 * seconds, for the wall clock and the boot clock, which the test may change at any time. */
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static const volatile int32_t *behind_s;

__attribute__((constructor)) static void map_offsets(void)
{
    const char *path = getenv("WEFT_CLOCKS");
    int fd = path == NULL ? -1 : open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        abort();
    behind_s = mmap(NULL, 2 * sizeof *behind_s, PROT_READ, MAP_SHARED, fd, 0);
    close(fd);
}

int clock_gettime(clockid_t clock, struct timespec *now)
{
    int result = (int)syscall(SYS_clock_gettime, clock, now);
    if (behind_s != NULL && (clock == CLOCK_REALTIME || clock == CLOCK_BOOTTIME))
        now->tv_sec -= behind_s[clock == CLOCK_BOOTTIME];
    return result;
}
