/* poller.h - the main loop's epoll wrapper. Each descriptor is tagged with its source.
 * A ZeroMQ descriptor only signals that its socket may have changed, so its handler must read until
 * the socket is empty. */
#ifndef WEFT_DAEMON_BASE_POLLER_H
#define WEFT_DAEMON_BASE_POLLER_H

#include <stdint.h>
#include <sys/epoll.h>

enum poller_source {
    POLLER_ROUTER,       /* number: channel */
    POLLER_MONITOR,      /* number: channel */
    POLLER_LINK,         /* number: link and channel, as dealers.c packs them */
    POLLER_LINK_MONITOR, /* the same */
    POLLER_RESOLVER,
    POLLER_HASHER,
    POLLER_JWT,
    POLLER_SHARED_WRITER,
    POLLER_TOPICS_FILE,
    POLLER_SESSIONS_FILE,
    POLLER_STATE_FILE,
    POLLER_PORT_PROBE, /* number: slot */
    POLLER_SIGNALS,
    POLLER_PACER,
    POLLER_GATEWAY, /* the I/O threads have sent messages */
    POLLER_STREAMS, /* number: how many events of the inline loop are in poller.ready */
};

struct poller_event {
    enum poller_source source;
    uint32_t number;
};

enum { POLLER_EVENTS_MAX = 256 };

struct poller {
    int fd;
    /* Output of epoll_wait. On the stack, the compiler would zero all 3 KiB in each iteration.
     * The inline loop registers its sockets with `fd` itself, because nesting its own epoll would
     * cost a system call per wake-up. poller_wait moves their events to the front. */
    struct epoll_event ready[POLLER_EVENTS_MAX];
    bool is_saturated; /* further descriptors may be ready than poller_wait has returned */
};

/* Returns false with errno. */
bool poller_open(struct poller *poller);
void poller_close(struct poller *poller);

/* Watches a descriptor until it can be read, or written. Returns false with errno. */
bool poller_add(struct poller *poller, int fd, enum poller_source source, uint32_t number);
bool poller_add_writable(struct poller *poller, int fd, enum poller_source source, uint32_t number);
void poller_remove(struct poller *poller, int fd);

/* Sleeps for timeout_ns at most. Returns the number of events, which is also 0 after a signal. */
unsigned poller_wait(struct poller *poller, uint64_t timeout_ns,
                     struct poller_event events[POLLER_EVENTS_MAX]);

/* Returns ZMQ_EVENTS: ZMQ_POLLIN, ZMQ_POLLOUT, both or 0. Check it before each sleep on the
 * socket's descriptor, which is edge-triggered. */
int poller_socket_events(void *socket);
int poller_socket_fd(void *socket); /* -1 on failure */

#endif
