/* tcp_stream.c - buffered TCP. The data may contain credentials, so buffers are wiped after use. */
#include "client/lib/net/tcp_stream.h"

#include <errno.h>
#include <linux/tcp.h>
#include <netdb.h>
#include <netinet/in.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <sys/uio.h>
#include <unistd.h>

#include "client/lib/net/escrow.h"
#include "client/lib/net/tls.h"

enum {
    ADDRESS_BYTES = 300,
    CAPACITY_MIN = 512,
    READ_BYTES_MAX = 64 * 1024, /* read at once, unless a frame needs more */
    SYN_RETRIES = 1,            /* after 1 s; the dial fails after 3 s */
};

static void buffer_free(struct stream_buffer *buffer)
{
    if (buffer->data != NULL)
        explicit_bzero(buffer->data, buffer->end);
    free(buffer->data);
    *buffer = (struct stream_buffer){0};
}

bool tcp_stream_buffer_reserve(struct stream_buffer *buffer, size_t bytes)
{
    if (buffer->begin == buffer->end)
        buffer->begin = buffer->end = 0;
    if (buffer->capacity - buffer->end >= bytes)
        return true;
    size_t used = tcp_stream_buffer_used(buffer),
           capacity = buffer->capacity == 0 ? CAPACITY_MIN : buffer->capacity;
    while (capacity - used < bytes)
        capacity *= 2;
    struct stream_buffer moved = {.data = buffer->data, .end = used, .capacity = capacity};
    if (capacity != buffer->capacity && (moved.data = malloc(capacity)) == NULL)
        return false;
    if (used > 0)
        memmove(moved.data, buffer->data + buffer->begin, used);
    if (capacity != buffer->capacity)
        buffer_free(buffer);
    else
        explicit_bzero(buffer->data + used, buffer->end - used);
    *buffer = moved;
    return true;
}

void tcp_stream_buffer_consume(struct stream_buffer *buffer, size_t bytes)
{
    explicit_bzero(buffer->data + buffer->begin, bytes);
    buffer->begin += bytes;
}

static bool watch_socket(const struct tcp_stream *stream, int operation)
{
    struct epoll_event event = {.events = EPOLLIN | (stream->awaits_write ? EPOLLOUT : 0u),
                                .data.ptr = stream->owner};
    return epoll_ctl(stream->epoll, operation, stream->fd, &event) == 0;
}

/* Returns whether buffered output is waiting for the socket to become writable. */
static bool is_blocked(const struct tcp_stream *stream)
{
    return tcp_stream_buffer_used(&stream->out) > 0 && !stream->has_ended &&
           (stream->tls == NULL || !tls_awaits_read(stream->tls));
}

static void await_write(struct tcp_stream *stream)
{
    if (stream->awaits_write == is_blocked(stream))
        return;
    stream->awaits_write = !stream->awaits_write;
    (void)watch_socket(stream, EPOLL_CTL_MOD);
}

static void set_int(int fd, int level, int option, int value)
{
    (void)setsockopt(fd, level, option, &value, sizeof value);
}

static void set_options(int fd)
{
    set_int(fd, IPPROTO_TCP, TCP_NODELAY, 1);
    set_int(fd, IPPROTO_TCP, TCP_SYNCNT, SYN_RETRIES);
    set_int(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, TCP_STREAM_RETRANSMIT_MS);
    set_int(fd, SOL_SOCKET, SO_KEEPALIVE, 1);
    set_int(fd, IPPROTO_TCP, TCP_KEEPIDLE, TCP_STREAM_KEEPALIVE_IDLE_S);
    set_int(fd, IPPROTO_TCP, TCP_KEEPINTVL, TCP_STREAM_KEEPALIVE_INTERVAL_S);
    set_int(fd, IPPROTO_TCP, TCP_KEEPCNT, TCP_STREAM_KEEPALIVE_COUNT);
}

static struct addrinfo *parse_address(const char *address)
{
    const struct addrinfo hints = {.ai_flags = AI_NUMERICHOST | AI_NUMERICSERV,
                                   .ai_socktype = SOCK_STREAM};
    struct addrinfo *found = NULL;
    char host[ADDRESS_BYTES];
    const char *port = strrchr(address, ':');
    int brackets = address[0] == '[';
    (void)snprintf(host, sizeof host, "%.*s", (int)(port - address) - 2 * brackets,
                   address + brackets);
    return getaddrinfo(host, port + 1, &hints, &found) == 0 ? found : NULL;
}

void tcp_stream_adopt(struct tcp_stream *stream, void *owner)
{
    stream->owner = owner;
    (void)watch_socket(stream, EPOLL_CTL_MOD);
}

/* Sizes each read by the last one, and doubles it after a full read. A busy stream thus needs few
 * system calls, and an idle one little memory. */
bool tcp_stream_read(struct tcp_stream *stream, size_t bytes)
{
    struct stream_buffer *in = &stream->in;
    size_t wanted = stream->read_bytes > bytes ? stream->read_bytes : bytes;
    wanted = wanted > CAPACITY_MIN ? wanted : CAPACITY_MIN;
    if (tcp_stream_buffer_used(in) == 0 && in->capacity > 4 * wanted)
        buffer_free(in);
    if (stream->has_ended || !tcp_stream_buffer_reserve(in, wanted))
        return false;
    size_t capacity = in->capacity - in->end;
    ssize_t got = stream->tls != NULL
                      ? tls_read(stream->tls, in->data + in->end, capacity)
                      : TEMP_FAILURE_RETRY(recv(stream->fd, in->data + in->end, capacity, 0));
    stream->has_unread = stream->tls != NULL && got == (ssize_t)capacity;
    if (got == 0 || (got < 0 && errno != EAGAIN))
        stream->has_ended = true;
    if (got <= 0)
        return false;
    in->end += (size_t)got;
    bool is_full = (size_t)got == capacity;
    stream->read_bytes = is_full ? 2 * capacity : (size_t)got;
    if (stream->read_bytes > READ_BYTES_MAX)
        stream->read_bytes = READ_BYTES_MAX;
    return is_full;
}

/* Returns how many bytes TCP took. TLS takes the first part only. */
static size_t send_now(struct tcp_stream *stream, const struct iovec *parts, size_t count)
{
    struct iovec copy[2];
    memcpy(copy, parts, count * sizeof *parts);
    const struct msghdr message = {.msg_iov = copy, .msg_iovlen = count};
    ssize_t bytes = stream->tls != NULL
                        ? tls_write(stream->tls, parts->iov_base, parts->iov_len)
                        : TEMP_FAILURE_RETRY(sendmsg(stream->fd, &message, MSG_NOSIGNAL));
    /* The peer has closed the connection, but its last frames, which give the reason, may still be
     * unread. The output is discarded, and a read finds the end. tls.c does this below OpenSSL. */
    if (bytes < 0 && (errno == EPIPE || errno == ECONNRESET) && stream->is_open &&
        stream->tls == NULL)
        return parts[0].iov_len + (count > 1 ? parts[1].iov_len : 0);
    if (bytes < 0 && errno != EAGAIN)
        stream->has_ended = true;
    return bytes < 0 ? 0 : (size_t)bytes;
}

static void buffer_unsent(struct stream_buffer *out, const void *data, size_t bytes, size_t *sent)
{
    size_t skipped = *sent < bytes ? *sent : bytes;
    *sent -= skipped;
    if (skipped < bytes)
        memcpy(out->data + out->end, (const uint8_t *)data + skipped, bytes - skipped);
    out->end += bytes - skipped;
}

bool tcp_stream_write(struct tcp_stream *stream, const void *header, size_t header_bytes,
                      const void *body, size_t body_bytes)
{
    const struct iovec parts[2] = {{(void *)(uintptr_t)header, header_bytes},
                                   {(void *)(uintptr_t)body, body_bytes}};
    struct stream_buffer *out = &stream->out;
    size_t sent = tcp_stream_buffer_used(out) == 0 ? send_now(stream, parts, 2) : 0;
    if (sent == header_bytes + body_bytes || stream->has_ended)
        return true;
    if (!tcp_stream_buffer_reserve(out, header_bytes + body_bytes - sent)) {
        stream->has_ended = sent > 0; /* half a frame cannot be taken back */
        return false;
    }
    buffer_unsent(out, header, header_bytes, &sent);
    buffer_unsent(out, body, body_bytes, &sent);
    await_write(stream);
    return true;
}

void tcp_stream_flush(struct tcp_stream *stream)
{
    struct stream_buffer *out = &stream->out;
    if (tcp_stream_buffer_used(out) == 0 || stream->has_ended)
        return;
    const struct iovec rest = {out->data + out->begin, tcp_stream_buffer_used(out)};
    out->begin += send_now(stream, &rest, 1);
    if (tcp_stream_buffer_used(out) == 0)
        buffer_free(out);
    await_write(stream);
}

/* Starts connecting, and writes at once if a nearby host has accepted. Returns false if no
 * descriptor is available. */
static bool connect_to(struct tcp_stream *stream, const struct addrinfo *to)
{
    const struct iovec first = {stream->out.data, stream->out.end};
    stream->fd = socket(to->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (stream->fd < 0)
        return false;
    escrow_add(stream->fd, stream->epoll);
    set_options(stream->fd);
    if (stream->tls != NULL)
        tls_attach(stream->tls, stream->fd);
    if (connect(stream->fd, to->ai_addr, to->ai_addrlen) == 0 || errno == EINPROGRESS)
        stream->out.begin = send_now(stream, &first, 1);
    else
        stream->has_ended = true;
    stream->awaits_write = is_blocked(stream);
    return watch_socket(stream, EPOLL_CTL_ADD);
}

bool tcp_stream_dial(struct tcp_stream *stream, const char *address, int epoll, void *owner,
                     struct tls *tls, const void *first, size_t first_bytes)
{
    *stream = (struct tcp_stream){.fd = -1, .epoll = epoll, .owner = owner, .tls = tls};
    struct addrinfo *to = parse_address(address);
    bool is_open = tcp_stream_buffer_reserve(&stream->out, first_bytes);
    if (is_open && first_bytes > 0) {
        memcpy(stream->out.data, first, first_bytes);
        stream->out.end = first_bytes;
    }
    stream->has_ended = to == NULL; /* no address that can be dialled */
    if (to != NULL) {
        is_open = is_open && connect_to(stream, to);
        freeaddrinfo(to);
    }
    if (!is_open)
        tcp_stream_close(stream, 0);
    return is_open;
}

/* Flushes and drains the socket: closing it with unread input would reset the connection, and the
 * peer would lose the last bytes. */
static void linger_on_close(struct tcp_stream *stream, int linger_ms)
{
    struct pollfd writable = {.fd = stream->fd, .events = POLLOUT};
    while (tcp_stream_buffer_used(&stream->out) > 0 && !stream->has_ended &&
           poll(&writable, 1, linger_ms) > 0)
        tcp_stream_flush(stream);
    if (stream->tls != NULL)
        tls_end(stream->tls);
    (void)shutdown(stream->fd, SHUT_WR);
    do
        tcp_stream_buffer_consume(&stream->in, tcp_stream_buffer_used(&stream->in));
    while (tcp_stream_read(stream, 0));
}

void tcp_stream_close(struct tcp_stream *stream, int linger_ms)
{
    if (linger_ms > 0 && !stream->has_ended)
        linger_on_close(stream, linger_ms);
    if (stream->fd >= 0) {
        /* While a forked process has the socket too, close would leave it in the epoll set. */
        (void)watch_socket(stream, EPOLL_CTL_DEL);
        escrow_remove(stream->fd);
        (void)close(stream->fd);
    }
    stream->fd = -1;
    tls_free(stream->tls);
    stream->tls = NULL;
    buffer_free(&stream->in);
    buffer_free(&stream->out);
}

struct traffic tcp_stream_traffic(int fd)
{
    struct tcp_info info = {0};
    socklen_t size = sizeof info;
    const size_t needed = offsetof(struct tcp_info, tcpi_notsent_bytes) + sizeof(uint32_t);
    if (fd < 0 || getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &size) != 0 || size < needed)
        return (struct traffic){0};
    return (struct traffic){
        .received = info.tcpi_bytes_received,
        .acknowledged = info.tcpi_bytes_acked,
        .is_sending = info.tcpi_unacked > 0 || info.tcpi_notsent_bytes > 0,
        .is_blocked = info.tcpi_notsent_bytes > 0,
    };
}
