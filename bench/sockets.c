#include "bench/sockets.h"

#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <unistd.h>

#include "bench/event_loop.h"
#include "bench/procs.h"
#include "client/lib/net/tls.h"

enum {
    READ_BYTES = 256 * 1024,
    EVENTS_MAX = 64, /* per iteration, so that reading does not delay the schedule for long */
    CONGESTED_BYTES = 256 * 1024,
    CLOSE_TIMEOUT_MS = 1000,
    CLOSE_WRITES_MAX = 16, /* enough for a TLS handshake that arrives in pieces */
};

struct sockets {
    int epoll;
    struct sockets_handler handler;
    struct tls_ca *ca; /* NULL: connections are unencrypted */
    char hosts[BENCH_NODES_MAX][NI_MAXHOST];
    struct addrinfo *addresses[BENCH_NODES_MAX];
    struct connection *dirty, **dirty_end; /* with output, oldest first */
    uint8_t input[READ_BYTES];
};

static uint8_t *extend(struct socket_buffer *buffer, size_t bytes)
{
    if (buffer->bytes + bytes > buffer->capacity) {
        buffer->capacity = 2 * (buffer->bytes + bytes);
        buffer->data = procs_require(realloc(buffer->data, buffer->capacity));
    }
    buffer->bytes += bytes;
    return buffer->data + buffer->bytes - bytes;
}

static void consume(struct socket_buffer *buffer, size_t bytes)
{
    buffer->bytes -= bytes;
    if (bytes > 0 && buffer->bytes > 0)
        memmove(buffer->data, buffer->data + bytes, buffer->bytes);
}

static bool resolve(const char *server, char host[NI_MAXHOST], struct addrinfo **address)
{
    const char *port = strrchr(server, ':');
    int brackets = server[0] == '[';
    snprintf(host, NI_MAXHOST, "%.*s", (int)(port - server) - 2 * brackets, server + brackets);
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV};
    int error = getaddrinfo(host, port + 1, &hints, address);
    if (error != 0)
        fprintf(stderr, "weftbench: cannot resolve %s: %s\n", server, gai_strerror(error));
    return error == 0;
}

struct sockets *sockets_new(const struct bench_settings *settings, struct sockets_handler handler)
{
    struct sockets *sockets = procs_require(calloc(1, sizeof *sockets));
    char errmsg[TLS_ERRMSG_BYTES];
    sockets->handler = handler;
    sockets->dirty_end = &sockets->dirty;
    sockets->epoll = epoll_create1(EPOLL_CLOEXEC);
    bool is_usable = sockets->epoll >= 0;
    if (!is_usable)
        perror("weftbench: epoll_create1");
    for (uint32_t i = 0; is_usable && i < settings->servers_count; i++)
        is_usable = resolve(settings->servers[i], sockets->hosts[i], &sockets->addresses[i]);
    if (settings->uses_tls && tls_ca_get(&sockets->ca, settings->ca_file, errmsg) == NULL) {
        fprintf(stderr, "weftbench: %s\n", errmsg);
        is_usable = false;
    }
    if (!is_usable)
        sockets_destroy(&sockets);
    return sockets;
}

void sockets_destroy(struct sockets **sockets)
{
    if (*sockets == NULL)
        return;
    for (uint32_t i = 0; i < BENCH_NODES_MAX && (*sockets)->addresses[i] != NULL; i++)
        freeaddrinfo((*sockets)->addresses[i]);
    if ((*sockets)->epoll >= 0)
        close((*sockets)->epoll);
    tls_ca_clear(&(*sockets)->ca);
    free(*sockets);
    *sockets = NULL;
}

void sockets_fail(struct connection *connection, const char *why)
{
    if (connection->fd < 0)
        return;
    close(connection->fd);
    connection->fd = -1;
    if (connection->tls != NULL && tls_failure_reason(connection->tls) != NULL)
        why = tls_failure_reason(connection->tls);
    connection->sockets->handler.ended(connection->owner, why);
    tls_free(connection->tls);
    connection->tls = NULL;
}

void sockets_open(struct sockets *sockets, struct connection *connection, uint32_t server,
                  void *owner)
{
    const struct addrinfo *address = sockets->addresses[server];
    struct epoll_event event = {.events = EPOLLIN, .data.ptr = connection};
    const int on = 1;
    int fd = socket(address->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    connection->sockets = sockets;
    connection->owner = owner;
    connection->fd = fd;
    connection->in.bytes = connection->out.bytes = 0;
    connection->is_blocked = connection->is_congested = false;
    if (fd < 0) {
        sockets->handler.ended(owner, strerror(errno));
    } else if (setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on) != 0 ||
               (connect(fd, address->ai_addr, address->ai_addrlen) != 0 && errno != EINPROGRESS) ||
               epoll_ctl(sockets->epoll, EPOLL_CTL_ADD, fd, &event) != 0) {
        sockets_fail(connection, strerror(errno));
    } else if (sockets->ca != NULL) {
        connection->tls = procs_require(tls_new(sockets->ca, sockets->hosts[server]));
        tls_attach(connection->tls, fd);
    }
}

/* ---- output ---- */

static void mark_dirty(struct sockets *sockets, struct connection *connection)
{
    if (connection->is_dirty)
        return;
    connection->is_dirty = true;
    connection->next_dirty = NULL;
    *sockets->dirty_end = connection;
    sockets->dirty_end = &connection->next_dirty;
}

uint8_t *sockets_reserve(struct connection *connection, size_t bytes)
{
    if (!connection->is_blocked && connection->fd >= 0)
        mark_dirty(connection->sockets, connection);
    connection->is_congested = connection->out.bytes + bytes > CONGESTED_BYTES;
    return extend(&connection->out, bytes);
}

void sockets_write(struct connection *connection, const void *data, size_t bytes)
{
    memcpy(sockets_reserve(connection, bytes), data, bytes);
}

/* Returns whether output has to wait for the peer's part of the handshake. */
static bool awaits_input(const struct connection *connection)
{
    return connection->tls != NULL &&
           (connection->awaits_greeting || tls_awaits_read(connection->tls));
}

static void flush(const struct sockets *sockets, struct connection *connection)
{
    struct socket_buffer *out = &connection->out;
    ssize_t written = 0;
    if (connection->tls == NULL)
        written = send(connection->fd, out->data, out->bytes, MSG_NOSIGNAL);
    else if (!connection->awaits_greeting)
        written = tls_write(connection->tls, out->data, out->bytes);
    if (written < 0 && errno != EAGAIN) {
        sockets_fail(connection, strerror(errno));
        return;
    }
    consume(out, written < 0 ? 0 : (size_t)written);
    /* A congested publisher also continues on EPOLLOUT, so that it cannot starve reading. */
    bool is_blocked = (out->bytes > 0 || connection->is_congested) && !awaits_input(connection);
    if (is_blocked == connection->is_blocked)
        return;
    struct epoll_event event = {.events = is_blocked ? EPOLLIN | EPOLLOUT : EPOLLIN,
                                .data.ptr = connection};
    connection->is_blocked = is_blocked;
    (void)epoll_ctl(sockets->epoll, EPOLL_CTL_MOD, connection->fd, &event);
}

static void flush_all(struct sockets *sockets)
{
    for (struct connection *next = sockets->dirty; next != NULL; next = next->next_dirty) {
        next->is_dirty = false;
        if (next->fd >= 0)
            flush(sockets, next);
    }
    sockets->dirty = NULL;
    sockets->dirty_end = &sockets->dirty;
}

void sockets_close(struct connection *connection, bool awaits_peer)
{
    struct sockets *sockets = connection->sockets;
    flush_all(sockets);
    struct pollfd descriptor = {.fd = connection->fd};
    for (int round = 0; round < CLOSE_WRITES_MAX && connection->out.bytes > 0; round++) {
        descriptor.events = awaits_input(connection) ? POLLIN : POLLOUT;
        if (connection->fd < 0 || poll(&descriptor, 1, awaits_peer ? CLOSE_TIMEOUT_MS : 0) <= 0)
            break;
        flush(sockets, connection);
    }
    descriptor.events = POLLIN;
    while (awaits_peer && connection->fd >= 0 && poll(&descriptor, 1, CLOSE_TIMEOUT_MS) > 0 &&
           recv(connection->fd, sockets->input, READ_BYTES, 0) > 0)
        continue;
    sockets_fail(connection, "closed");
    free(connection->in.data);
    free(connection->out.data);
    connection->in = connection->out = (struct socket_buffer){0};
}

/* ---- input ---- */

static size_t dispatch(const struct connection *connection, const uint8_t *input, size_t bytes)
{
    size_t used = 0;
    for (size_t packet = 1; packet > 0 && used < bytes && connection->fd >= 0; used += packet)
        packet =
            connection->sockets->handler.receive(connection->owner, input + used, bytes - used);
    return used;
}

/* Returns whether TLS may hold further input, which epoll would not report. */
static bool read_input(struct sockets *sockets, struct connection *connection)
{
    struct socket_buffer *in = &connection->in;
    bool is_encrypted = connection->tls != NULL && !connection->awaits_greeting;
    if (awaits_input(connection))
        mark_dirty(sockets, connection);
    ssize_t got = is_encrypted ? tls_read(connection->tls, sockets->input, READ_BYTES)
                               : recv(connection->fd, sockets->input, READ_BYTES, 0);
    if (got <= 0) {
        if (got == 0 || errno != EAGAIN)
            sockets_fail(connection, got == 0 ? "the broker closed it" : strerror(errno));
        return false;
    }
    size_t bytes = (size_t)got;
    if (in->bytes > 0) {
        memcpy(extend(in, bytes), sockets->input, bytes);
        consume(in, dispatch(connection, in->data, in->bytes));
    } else {
        size_t used = dispatch(connection, sockets->input, bytes);
        if (used < bytes)
            memcpy(extend(in, bytes - used), sockets->input + used, bytes - used);
    }
    connection->awaits_greeting = connection->awaits_greeting && in->bytes > 0;
    if (in->bytes > SOCKETS_PACKET_BYTES_MAX)
        sockets_fail(connection, "the broker sent a packet of more than 2 MiB");
    return is_encrypted && bytes == READ_BYTES;
}

static void on_writable(struct sockets *sockets, struct connection *connection)
{
    mark_dirty(sockets, connection);
    if (connection->is_congested && connection->out.bytes == 0) {
        connection->is_congested = false;
        if (sockets->handler.writable != NULL)
            sockets->handler.writable(connection->owner);
    }
}

bool sockets_poll(struct sockets *sockets, int commands, uint64_t until_ns)
{
    struct epoll_event events[EVENTS_MAX];
    bool has_command = false;
    flush_all(sockets);
    int count = epoll_wait(sockets->epoll, events, EVENTS_MAX, 0);
    if (count <= 0) {
        has_command = event_loop_wait(sockets->epoll, commands, until_ns);
        count = epoll_wait(sockets->epoll, events, EVENTS_MAX, 0);
    }
    for (int i = 0; i < count; i++) {
        struct connection *connection = events[i].data.ptr;
        if ((events[i].events & EPOLLOUT) != 0)
            on_writable(sockets, connection);
        bool has_input = (events[i].events & ~(uint32_t)EPOLLOUT) != 0;
        while (has_input && connection->fd >= 0)
            has_input = read_input(sockets, connection);
    }
    return has_command;
}
