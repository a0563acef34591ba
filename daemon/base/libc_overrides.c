#include "daemon/base/libc_overrides.h"

#include <dlfcn.h>
#include <ifaddrs.h>
#include <malloc.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

/* getpid: libzmq calls it before each signal between threads, to notice forks. In glibc it is a
 * system call, which costs a microsecond or more on virtual machines: a fifth of a node's time with
 * one request at a time. The function below returns the same value, also after forks, without one.
 *
 * malloc: frames of 64 KiB and more are allocated by one thread and freed by another. By default
 * malloc returns such memory to the system, which must map and zero the pages of the next frame.
 * With many values of 1 KiB in flight that was half of a node's time.
 *
 * getifaddrs: libzmq calls it before each connect from a given address, to find an interface of
 * that name. weftd gives it numeric addresses only, so the list is of no use. It takes a fifth of a
 * new link's system calls. And it needs a descriptor: if there is none, libzmq aborts. A flood of
 * connections could cause that while a peer is down. */

enum {
    /* Frames between nodes usually have at most 256 KiB; snapshot chunks, large values and client
     * frames are also below this threshold. */
    MMAP_THRESHOLD_BYTES = 4 * 1024 * 1024,
    /* Free memory that each thread's heap keeps: a hundred full frames. The loop and each of
     * libzmq's threads allocate frames, so each may keep this much after a burst. */
    TRIM_THRESHOLD_BYTES = 16 * 1024 * 1024,
};

static pid_t cached_pid; /* 0: not known yet */

static void cache_pid(void)
{
    cached_pid = (pid_t)syscall(SYS_getpid);
}

/* Replaces libc's function for this program and its libraries, so it must be visible to them. */
__attribute__((visibility("default"))) pid_t getpid(void)
{
    return cached_pid != 0 ? cached_pid : (pid_t)syscall(SYS_getpid);
}

static bool are_interfaces_hidden;

int libc_overrides_list_interfaces(struct ifaddrs **all)
{
    int (*of_system)(struct ifaddrs **) = NULL;
    void *found = dlsym(RTLD_NEXT, "getifaddrs");
    memcpy(&of_system, &found, sizeof(found));
    return of_system == NULL ? -1 : of_system(all);
}

/* Replaces getifaddrs. Once libzmq runs, returns one interface without name and address, in one
 * block, as freeifaddrs expects. */
__attribute__((visibility("default"))) int getifaddrs(struct ifaddrs **all)
{
    if (!are_interfaces_hidden)
        return libc_overrides_list_interfaces(all);
    *all = calloc(1, sizeof(**all) + 1);
    if (*all == NULL)
        return -1;
    (*all)->ifa_name = (char *)(*all + 1);
    return 0;
}

void libc_overrides_prepare(void)
{
    if (pthread_atfork(NULL, NULL, cache_pid) == 0)
        cache_pid();
}

void libc_overrides_hide_interfaces(void)
{
    are_interfaces_hidden = true;
}

void libc_overrides_tune_malloc(void)
{
    (void)mallopt(M_MMAP_THRESHOLD, MMAP_THRESHOLD_BYTES);
    (void)mallopt(M_TRIM_THRESHOLD, TRIM_THRESHOLD_BYTES);
}
