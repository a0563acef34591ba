#include "daemon/base/poller.h"

#include <unistd.h>
#include <zmq.h>

#include "daemon/base/clock.h"

#define OWN_TAG (UINT64_C(1) << 63) /* the events of streams hold pointers, which never have it */

bool poller_open(struct poller *poller)
{
    poller->fd = epoll_create1(EPOLL_CLOEXEC);
    return poller->fd >= 0;
}

void poller_close(struct poller *poller)
{
    if (poller->fd >= 0)
        close(poller->fd);
    poller->fd = -1;
}

static bool poller_watch(struct poller *poller, int fd, uint32_t events, enum poller_source source,
                         uint32_t number)
{
    struct epoll_event event = {.events = events,
                                .data.u64 = OWN_TAG | (uint64_t)source << 32 | number};
    return epoll_ctl(poller->fd, EPOLL_CTL_ADD, fd, &event) == 0;
}

bool poller_add(struct poller *poller, int fd, enum poller_source source, uint32_t number)
{
    return poller_watch(poller, fd, EPOLLIN, source, number);
}

bool poller_add_writable(struct poller *poller, int fd, enum poller_source source, uint32_t number)
{
    return poller_watch(poller, fd, EPOLLOUT, source, number);
}

void poller_remove(struct poller *poller, int fd)
{
    epoll_ctl(poller->fd, EPOLL_CTL_DEL, fd, NULL);
}

/* Rounds up, because a sleep that ends too early would cost an iteration of the loop. */
static int round_up_to_ms(uint64_t timeout_ns)
{
    uint64_t ms = timeout_ns / CLOCK_MS_NS + (timeout_ns % CLOCK_MS_NS != 0);
    return ms > 60000 ? 60000 : (int)ms;
}

unsigned poller_wait(struct poller *poller, uint64_t timeout_ns,
                     struct poller_event events[POLLER_EVENTS_MAX])
{
    struct epoll_event *ready = poller->ready;
    unsigned own = 0, streams = 0;
    int count = epoll_wait(poller->fd, ready, POLLER_EVENTS_MAX, round_up_to_ms(timeout_ns));
    for (int i = 0; i < count; i++) {
        uint64_t data = ready[i].data.u64;
        if ((data & OWN_TAG) == 0)
            ready[streams++] = ready[i];
        else
            events[own++] = (struct poller_event){
                .source = (enum poller_source)((data & ~OWN_TAG) >> 32), .number = (uint32_t)data};
    }
    if (streams > 0)
        events[own++] = (struct poller_event){.source = POLLER_STREAMS, .number = streams};
    poller->is_saturated = count == POLLER_EVENTS_MAX;
    return own;
}

int poller_socket_events(void *socket)
{
    int events = 0;
    size_t bytes = sizeof(events);
    /* A signal interrupts the call before it has checked the socket. */
    return TEMP_FAILURE_RETRY(zmq_getsockopt(socket, ZMQ_EVENTS, &events, &bytes)) == 0 ? events
                                                                                        : 0;
}

int poller_socket_fd(void *socket)
{
    int fd = -1;
    size_t bytes = sizeof(fd);
    return zmq_getsockopt(socket, ZMQ_FD, &fd, &bytes) == 0 ? fd : -1;
}
