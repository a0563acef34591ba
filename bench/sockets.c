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

enum {
    READ_BYTES = 256 * 1024,
    EVENTS_MAX = 64, /* per iteration, so that reading does not delay the schedule for long */
    CONGESTED_BYTES = 256 * 1024,
    CLOSE_TIMEOUT_MS = 1000,
};

struct buffer {
    uint8_t *data;
    size_t bytes, capacity;
};

struct connection {
    struct endpoint *endpoint;
    struct connection *next_dirty;
    int fd;
    bool is_dirty, is_blocked; /* blocked: waits for EPOLLOUT */
    struct buffer in, out;     /* `in` holds only an incomplete packet */
};

struct sockets {
    int epoll;
    sockets_receive_fn *receive;
    struct addrinfo *addresses[BENCH_NODES_MAX];
    struct connection *dirty, **dirty_end; /* with output, oldest first */
    uint8_t input[READ_BYTES];
};

static void *require_memory(void *memory)
{
    if (memory == NULL) {
        perror("weftbench");
        _exit(BENCH_NOT_RUN);
    }
    return memory;
}

static uint8_t *extend(struct buffer *buffer, size_t bytes)
{
    if (buffer->bytes + bytes > buffer->capacity) {
        buffer->capacity = 2 * (buffer->bytes + bytes);
        buffer->data = require_memory(realloc(buffer->data, buffer->capacity));
    }
    buffer->bytes += bytes;
    return buffer->data + buffer->bytes - bytes;
}

static void consume(struct buffer *buffer, size_t bytes)
{
    buffer->bytes -= bytes;
    if (bytes > 0 && buffer->bytes > 0)
        memmove(buffer->data, buffer->data + bytes, buffer->bytes);
}

static bool resolve(const char *server, struct addrinfo **address)
{
    char host[NI_MAXHOST];
    const char *port = strrchr(server, ':');
    int brackets = server[0] == '[';
    snprintf(host, sizeof host, "%.*s", (int)(port - server) - 2 * brackets, server + brackets);
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV};
    int error = getaddrinfo(host, port + 1, &hints, address);
    if (error != 0)
        fprintf(stderr, "weftbench: cannot resolve %s: %s\n", server, gai_strerror(error));
    return error == 0;
}

struct sockets *sockets_new(const struct bench_settings *settings, sockets_receive_fn *receive)
{
    struct sockets *sockets = require_memory(calloc(1, sizeof *sockets));
    sockets->receive = receive;
    sockets->dirty_end = &sockets->dirty;
    sockets->epoll = epoll_create1(EPOLL_CLOEXEC);
    bool is_usable = sockets->epoll >= 0;
    if (!is_usable)
        perror("weftbench: epoll_create1");
    for (uint32_t i = 0; is_usable && i < settings->servers_count; i++)
        is_usable = resolve(settings->servers[i], &sockets->addresses[i]);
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
    free(*sockets);
    *sockets = NULL;
}

static void disconnect(struct connection *connection, const char *why)
{
    load_on_closed(connection->endpoint, why);
    if (connection->fd >= 0)
        close(connection->fd);
    connection->fd = -1;
}

void sockets_open(struct endpoint *endpoint)
{
    const struct sockets *sockets = endpoint->load->transport;
    const struct addrinfo *address = sockets->addresses[endpoint->server];
    struct connection *connection = require_memory(calloc(1, sizeof *connection));
    struct epoll_event event = {.events = EPOLLIN, .data.ptr = connection};
    const int on = 1;
    int fd = socket(address->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    *connection = (struct connection){.endpoint = endpoint, .fd = fd};
    endpoint->connection = connection;
    if (fd < 0 || setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on) != 0 ||
        (connect(fd, address->ai_addr, address->ai_addrlen) != 0 && errno != EINPROGRESS) ||
        epoll_ctl(sockets->epoll, EPOLL_CTL_ADD, fd, &event) != 0)
        disconnect(connection, strerror(errno));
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

uint8_t *sockets_reserve(struct endpoint *endpoint, size_t bytes)
{
    struct connection *connection = endpoint->connection;
    if (!connection->is_blocked && !endpoint->is_closed)
        mark_dirty(endpoint->load->transport, connection);
    endpoint->is_congested = connection->out.bytes + bytes > CONGESTED_BYTES;
    return extend(&connection->out, bytes);
}

void sockets_write(struct endpoint *endpoint, const void *data, size_t bytes)
{
    memcpy(sockets_reserve(endpoint, bytes), data, bytes);
}

static void flush(const struct sockets *sockets, struct connection *connection)
{
    struct buffer *out = &connection->out;
    ssize_t written = send(connection->fd, out->data, out->bytes, MSG_NOSIGNAL);
    if (written < 0 && errno != EAGAIN) {
        disconnect(connection, strerror(errno));
        return;
    }
    consume(out, written < 0 ? 0 : (size_t)written);
    /* A congested publisher also continues on EPOLLOUT, so that it cannot starve reading. */
    bool is_blocked = out->bytes > 0 || connection->endpoint->is_congested;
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

void sockets_close(struct endpoint *endpoint, bool awaits_peer)
{
    struct sockets *sockets = endpoint->load->transport;
    struct connection *connection = endpoint->connection;
    flush_all(sockets);
    struct pollfd descriptor = {.fd = connection->fd, .events = POLLOUT};
    if (connection->fd >= 0 && connection->out.bytes > 0 &&
        poll(&descriptor, 1, awaits_peer ? CLOSE_TIMEOUT_MS : 0) > 0)
        flush(sockets, connection);
    descriptor.events = POLLIN;
    while (awaits_peer && connection->fd >= 0 && poll(&descriptor, 1, CLOSE_TIMEOUT_MS) > 0 &&
           recv(connection->fd, sockets->input, READ_BYTES, 0) > 0)
        continue;
    disconnect(connection, "closed");
    free(connection->in.data);
    free(connection->out.data);
    free(connection);
    endpoint->connection = NULL;
}

/* ---- input ---- */

static size_t dispatch(const struct sockets *sockets, struct endpoint *endpoint,
                       const uint8_t *input, size_t bytes)
{
    size_t used = 0;
    for (size_t packet = 1; packet > 0 && used < bytes && !endpoint->is_closed; used += packet)
        packet = sockets->receive(endpoint, input + used, bytes - used);
    return used;
}

static void read_input(struct sockets *sockets, struct connection *connection)
{
    struct buffer *in = &connection->in;
    ssize_t got = recv(connection->fd, sockets->input, READ_BYTES, 0);
    if (got <= 0) {
        if (got == 0 || errno != EAGAIN)
            disconnect(connection, got == 0 ? "the broker closed it" : strerror(errno));
        return;
    }
    size_t bytes = (size_t)got;
    if (in->bytes > 0) {
        memcpy(extend(in, bytes), sockets->input, bytes);
        consume(in, dispatch(sockets, connection->endpoint, in->data, in->bytes));
    } else {
        size_t used = dispatch(sockets, connection->endpoint, sockets->input, bytes);
        if (used < bytes)
            memcpy(extend(in, bytes - used), sockets->input + used, bytes - used);
    }
    if (connection->endpoint->is_closed || in->bytes > SOCKETS_PACKET_BYTES_MAX)
        disconnect(connection, "the broker sent a packet of more than 2 MiB");
}

static void on_writable(struct sockets *sockets, struct connection *connection)
{
    mark_dirty(sockets, connection);
    if (connection->endpoint->is_congested && connection->out.bytes == 0) {
        connection->endpoint->is_congested = false;
        load_resume(connection->endpoint);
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
        if ((events[i].events & ~(uint32_t)EPOLLOUT) != 0)
            read_input(sockets, connection);
    }
    return has_command;
}
