/* _slow_listener.c - for LD_PRELOAD: stalls a thread that has accepted a connection, whenever it
 * wakes another thread, until it polls again. libzmq's listener then hands a connection over long
 * before it reports it, as when it is preempted. */
#include <dlfcn.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

enum { STALL_US = 60000 };

static _Thread_local int has_accepted;

#define NEXT(name) ((__typeof__(name) *)dlsym(RTLD_NEXT, #name))

int accept4(int fd, __SOCKADDR_ARG address, socklen_t *bytes, int flags)
{
    has_accepted = 1;
    return NEXT(accept4)(fd, address, bytes, flags);
}

ssize_t write(int fd, const void *data, size_t bytes)
{
    ssize_t written = NEXT(write)(fd, data, bytes);
    if (has_accepted)
        usleep(STALL_US);
    return written;
}

int epoll_wait(int fd, struct epoll_event *events, int count, int timeout_ms)
{
    has_accepted = 0;
    return NEXT(epoll_wait)(fd, events, count, timeout_ms);
}
