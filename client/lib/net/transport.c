/* transport.c - connections without keys use zmtp.c or websocket.c; libzmq is needed for CURVE.
 *
 * libzmq must not reconnect (RECONNECT_IVL -1). It would silently connect to the same node under
 * another routing id, which the node would treat as an unknown peer.
 *
 * With IMMEDIATE, a disconnected socket has no POLLOUT, so a lost connection shows a millisecond
 * after the node closes it. A full socket has none either; TCP_INFO on the frames' source
 * descriptor distinguishes the two.
 *
 * libzmq reports a refused dial only to a monitor. That costs two descriptors, so it is closed once
 * the connection is up. Its queue is unlimited so that it cannot block libzmq's thread.
 *
 * libzmq calls are retried on EINTR: its descriptors are edge-triggered, so an abandoned call might
 * miss the last event. */
#include "client/lib/net/transport.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "client/lib/net/escrow.h"
#include "client/lib/net/tls.h"
#include "proto/envelope.h"

enum {
    ENDPOINT_BYTES = 300,
    HWM_FRAMES = 64,           /* of 256 KiB: 16 MiB on the way are enough */
    CONNECT_TIMEOUT_MS = 3000, /* more than 1 s, after which TCP repeats a lost SYN */
    HANDSHAKE_MS = 5000,
    HANDSHAKE_BYTES_MAX = 64 * 1024, /* read at once before the first frame */

};

static const int monitored_events = ZMQ_EVENT_CLOSED | ZMQ_EVENT_DISCONNECTED |
                                    ZMQ_EVENT_HANDSHAKE_FAILED_NO_DETAIL |
                                    ZMQ_EVENT_HANDSHAKE_FAILED_AUTH;

static void set_int_option(void *socket, int option, int value)
{
    (void)zmq_setsockopt(socket, option, &value, sizeof value);
}

/* ZMQ_IPV6 would turn an IPv4 address into another text. libzmq then does not find it again when
 * the connection ends, and lists all interfaces of the host, which takes longer than a dial. */
static void set_options(void *socket, const char *address)
{
    set_int_option(socket, ZMQ_LINGER, 0);
    set_int_option(socket, ZMQ_IPV6, address[0] == '[');
    set_int_option(socket, ZMQ_IMMEDIATE, 1);
    set_int_option(socket, ZMQ_RECONNECT_IVL, -1);
    set_int_option(socket, ZMQ_SNDHWM, HWM_FRAMES);
    set_int_option(socket, ZMQ_RCVHWM, HWM_FRAMES);
    set_int_option(socket, ZMQ_CONNECT_TIMEOUT, CONNECT_TIMEOUT_MS);
    set_int_option(socket, ZMQ_HANDSHAKE_IVL, HANDSHAKE_MS);
    set_int_option(socket, ZMQ_TCP_KEEPALIVE, 1);
    set_int_option(socket, ZMQ_TCP_KEEPALIVE_IDLE, TCP_STREAM_KEEPALIVE_IDLE_S);
    set_int_option(socket, ZMQ_TCP_KEEPALIVE_INTVL, TCP_STREAM_KEEPALIVE_INTERVAL_S);
    set_int_option(socket, ZMQ_TCP_KEEPALIVE_CNT, TCP_STREAM_KEEPALIVE_COUNT);
    set_int_option(socket, ZMQ_TCP_MAXRT, TCP_STREAM_RETRANSMIT_MS);
    int64_t frame_bytes_max = LARGE_FRAME_BYTES_MAX + 64; /* 64: what encryption adds */
    (void)zmq_setsockopt(socket, ZMQ_MAXMSGSIZE, &frame_bytes_max, sizeof frame_bytes_max);
}

static int socket_descriptor(void *socket)
{
    int fd = -1;
    size_t bytes = sizeof fd;
    (void)zmq_getsockopt(socket, ZMQ_FD, &fd, &bytes);
    return fd;
}

static bool watch_socket(const struct transport *transport, void *socket, void *owner)
{
    struct epoll_event event = {.events = EPOLLIN, .data.ptr = owner};
    return epoll_ctl(transport->epoll, EPOLL_CTL_ADD, socket_descriptor(socket), &event) == 0;
}

static void close_socket(const struct transport *transport, void *socket)
{
    (void)epoll_ctl(transport->epoll, EPOLL_CTL_DEL, socket_descriptor(socket), NULL);
    (void)zmq_close(socket);
}

/* Opens our end of the monitor. Its queue is made unlimited before it connects. */
static bool open_monitor(struct transport *transport, void *zmq, void *owner)
{
    /* Endpoints get new numbers. libzmq frees an endpoint's name some time after its socket, so a
     * name made of the socket's address could still be taken. */
    static atomic_ullong monitors;
    char endpoint[ENDPOINT_BYTES];
    (void)snprintf(endpoint, sizeof endpoint, "inproc://weft-monitor-%llu",
                   atomic_fetch_add(&monitors, 1));
    if (TEMP_FAILURE_RETRY(zmq_socket_monitor(transport->socket, endpoint, monitored_events)) != 0)
        return false;
    transport->monitor = zmq_socket(zmq, ZMQ_PAIR);
    if (transport->monitor == NULL)
        return false;
    set_int_option(transport->monitor, ZMQ_LINGER, 0);
    set_int_option(transport->monitor, ZMQ_RCVHWM, 0);
    return TEMP_FAILURE_RETRY(zmq_connect(transport->monitor, endpoint)) == 0 &&
           watch_socket(transport, transport->monitor, owner);
}

static void close_monitor(struct transport *transport)
{
    if (transport->monitor == NULL)
        return;
    (void)zmq_socket_monitor(transport->socket, NULL, 0);
    close_socket(transport, transport->monitor);
    transport->monitor = NULL;
}

/* Sets the keys, which were tested when they were read. */
static void set_keys(void *socket, const struct transport_keys *keys)
{
    (void)zmq_setsockopt(socket, ZMQ_CURVE_SERVERKEY, keys->server_key,
                         strlen(keys->server_key) + 1);
    (void)zmq_setsockopt(socket, ZMQ_CURVE_PUBLICKEY, keys->public_key,
                         strlen(keys->public_key) + 1);
    (void)zmq_setsockopt(socket, ZMQ_CURVE_SECRETKEY, keys->secret_key,
                         strlen(keys->secret_key) + 1);
}

/* Opens a connection that needs no libzmq. */
static bool open_stream(struct transport *transport, void *owner, const char *address,
                        const struct transport_web *web)
{
    char first[TRANSPORT_OPENING_BYTES];
    struct tcp_stream *stream = calloc(1, transport->ops->socket_bytes);
    struct tls *tls = web == NULL ? NULL : web->tls;
    if (stream == NULL)
        tls_free(tls);
    else if (tcp_stream_dial(stream, address, transport->epoll, owner, tls, first,
                             transport->ops->begin(stream, first, web))) {
        transport->socket = stream;
        transport->tcp = stream->fd;
        return true;
    }
    free(stream);
    transport->state = TRANSPORT_NONE;
    return false;
}

bool transport_open(struct transport *transport, void *zmq, int epoll, void *owner,
                    const char *address, const struct transport_keys *keys,
                    const struct transport_web *web)
{
    *transport = (struct transport){.state = TRANSPORT_DIALING, .epoll = epoll, .tcp = -1};
    if (web != NULL || keys == NULL) {
        transport->ops = web != NULL ? &websocket_transport : &zmtp_transport;
        return open_stream(transport, owner, address, web);
    }
    transport->socket = zmq_socket(zmq, ZMQ_DEALER);
    if (transport->socket == NULL) {
        transport->state = TRANSPORT_NONE;
        return false;
    }
    set_options(transport->socket, address);
    set_keys(transport->socket, keys);
    char endpoint[ENDPOINT_BYTES];
    (void)snprintf(endpoint, sizeof endpoint, "tcp://%s", address);
    if (!watch_socket(transport, transport->socket, owner) ||
        !open_monitor(transport, zmq, owner)) {
        transport_close(transport, 0);
        return false;
    }
    if (TEMP_FAILURE_RETRY(zmq_connect(transport->socket, endpoint)) != 0)
        transport->state = TRANSPORT_LOST; /* no address that can be dialled */
    return true;
}

void transport_adopt(const struct transport *transport, void *owner)
{
    if (transport->ops != NULL) {
        tcp_stream_adopt(transport->socket, owner);
        return;
    }
    struct epoll_event event = {.events = EPOLLIN, .data.ptr = owner};
    (void)epoll_ctl(transport->epoll, EPOLL_CTL_MOD, socket_descriptor(transport->socket), &event);
    if (transport->monitor != NULL)
        (void)epoll_ctl(transport->epoll, EPOLL_CTL_MOD, socket_descriptor(transport->monitor),
                        &event);
}

static in_port_t local_port(int fd)
{
    struct sockaddr_storage address = {0};
    socklen_t bytes = sizeof address;
    if (getsockname(fd, (struct sockaddr *)&address, &bytes) != 0)
        return 0;
    if (address.ss_family == AF_INET6)
        return ((const struct sockaddr_in6 *)&address)->sin6_port;
    return address.ss_family == AF_INET ? ((const struct sockaddr_in *)&address)->sin_port : 0;
}

/* Returns whether libzmq still has the descriptor that the frames came over. */
static bool has_source(const struct transport *transport)
{
    return transport->tcp_port != 0 && local_port(transport->tcp) == transport->tcp_port;
}

static void close_stream(const struct transport *transport, int linger_ms)
{
    struct tcp_stream *stream = transport->socket;
    bool is_graceful = linger_ms > 0 && stream->is_open && !stream->has_ended;
    if (transport->ops->end != NULL)
        transport->ops->end(stream, is_graceful);
    tcp_stream_close(stream, is_graceful ? linger_ms : 0);
    free(stream);
}

void transport_close(struct transport *transport, int linger_ms)
{
    read_ahead_clear(&transport->ahead);
    if (transport->socket != NULL && transport->ops != NULL) {
        close_stream(transport, linger_ms);
    } else if (transport->socket != NULL) {
        if (has_source(transport))
            escrow_remove(transport->tcp);
        close_monitor(transport);
        set_int_option(transport->socket, ZMQ_LINGER, linger_ms);
        close_socket(transport, transport->socket);
    }
    *transport = (struct transport){.state = TRANSPORT_NONE, .tcp = -1};
}

void transport_abandon(struct transport *transport)
{
    if (transport->ops == NULL)
        transport->socket = NULL;
    transport_close(transport, 0);
}

static enum transport_failure failure_of(unsigned event)
{
    if (event == ZMQ_EVENT_HANDSHAKE_FAILED_AUTH)
        return TRANSPORT_KEY_REFUSED;
    return event == ZMQ_EVENT_CLOSED ? TRANSPORT_UNREACHABLE : TRANSPORT_HANDSHAKE_FAILED;
}

/* Returns whether the monitor has reported an event, each of which means that the dial failed, and
 * stores the most specific failure. An event starts with its number, a u16. */
static bool dial_failed(struct transport *transport)
{
    bool failed = false;
    zmq_msg_t part;
    (void)zmq_msg_init(&part);
    while (TEMP_FAILURE_RETRY(zmq_msg_recv(&part, transport->monitor, ZMQ_DONTWAIT)) >= 0) {
        uint16_t event = 0;
        failed = true;
        if (!zmq_msg_more(&part) || zmq_msg_size(&part) < sizeof event)
            continue;
        memcpy(&event, zmq_msg_data(&part), sizeof event);
        if (failure_of(event) > transport->failure)
            transport->failure = failure_of(event);
    }
    (void)zmq_msg_close(&part);
    return failed;
}

/* Returns whether the TCP connection that the frames came over is still established. */
static bool is_established(const struct transport *transport)
{
    struct tcp_info info = {0};
    socklen_t bytes = sizeof info;
    return has_source(transport) &&
           getsockopt(transport->tcp, IPPROTO_TCP, TCP_INFO, &info, &bytes) == 0 &&
           info.tcpi_state == TCP_ESTABLISHED;
}

/* Returns whether a whole frame is buffered. If not, sets *missing to the bytes known missing. */
static bool has_frame(struct transport *transport, size_t *missing)
{
    struct tcp_stream *stream = transport->socket;
    if (stream->frame.end == 0)
        *missing = transport->ops->find(transport);
    return stream->in.data != NULL && stream->frame.end > 0;
}

static void check_stream(struct transport *transport)
{
    struct tcp_stream *stream = transport->socket;
    size_t missing;
    tcp_stream_flush(stream);
    if (!stream->is_open && tcp_stream_buffer_used(&stream->out) == 0) {
        if (!stream->has_ended)
            transport->failure = TRANSPORT_HANDSHAKE_FAILED; /* if it ends from now on */
        while (tcp_stream_read(stream, 0) &&
               tcp_stream_buffer_used(&stream->in) < HANDSHAKE_BYTES_MAX)
            ;
        transport->ops->read_handshake(transport);
    }
    if (stream->has_ended && stream->tls != NULL && tls_failure_reason(stream->tls) != NULL)
        transport->reason = tls_failure_reason(stream->tls);
    transport->has_more = has_frame(transport, &missing) || transport->ahead.first != NULL ||
                          (stream->has_unread && !stream->has_ended);
    if (stream->is_open)
        transport->state = tcp_stream_buffer_used(&stream->out) > 0 ? TRANSPORT_FULL : TRANSPORT_UP;
    if (stream->has_ended &&
        !transport->has_more) /* frames that came before the end are read first */
        transport->state = TRANSPORT_LOST;
}

void transport_check(struct transport *transport)
{
    if (transport->state == TRANSPORT_NONE || transport->state == TRANSPORT_LOST)
        return;
    if (transport->ops != NULL) {
        check_stream(transport);
        return;
    }
    int events = 0;
    size_t bytes = sizeof events;
    if (TEMP_FAILURE_RETRY(zmq_getsockopt(transport->socket, ZMQ_EVENTS, &events, &bytes)) != 0)
        return;
    transport->has_more = (events & ZMQ_POLLIN) != 0 || transport->ahead.first != NULL;
    if ((events & ZMQ_POLLOUT) != 0) {
        close_monitor(transport);
        transport->state = TRANSPORT_UP;
    } else if (transport->state == TRANSPORT_DIALING) {
        if (dial_failed(transport))
            transport->state = TRANSPORT_LOST;
    } else if (!transport->has_more) { /* frames that came before the end are read first */
        transport->state = is_established(transport) ? TRANSPORT_FULL : TRANSPORT_LOST;
    }
}

struct traffic transport_traffic(const struct transport *transport)
{
    bool is_known = transport->ops != NULL || has_source(transport);
    struct traffic traffic = tcp_stream_traffic(is_known ? transport->tcp : -1);
    if (transport->state == TRANSPORT_FULL)
        traffic.is_sending = traffic.is_blocked = true;
    return traffic;
}

static void record_source(struct transport *transport, zmq_msg_t *frame)
{
    transport->tcp = zmq_msg_get(frame, ZMQ_SRCFD);
    if (transport->tcp >= 0)
        transport->tcp_port = local_port(transport->tcp);
    if (transport->tcp_port != 0)
        escrow_add(transport->tcp, ESCROW_NO_CONTEXT);
}

static bool receive_from_stream(struct transport *transport, zmq_msg_t *frame, uint64_t *read_ns)
{
    struct tcp_stream *stream = transport->socket;
    size_t missing = 0;
    bool may_have_more = true;
    while (!has_frame(transport, &missing)) {
        if (!may_have_more)
            return false;
        may_have_more = transport->was_read_full = tcp_stream_read(stream, missing);
        *read_ns = 0;
    }
    struct stream_frame found = stream->frame;
    (void)zmq_msg_close(frame);
    if (zmq_msg_init_size(frame, found.bytes) != 0) {
        (void)zmq_msg_init(frame);
        return false;
    }
    memcpy(zmq_msg_data(frame), stream->in.data + stream->in.begin + found.at, found.bytes);
    tcp_stream_buffer_consume(&stream->in, found.end);
    stream->frame.end = 0;
    return true;
}

/* Receives from the socket. Clears *read_ns, unless the frame was read with the one before it. */
static bool receive_next(struct transport *transport, zmq_msg_t *frame, uint64_t *read_ns)
{
    if (transport->state == TRANSPORT_NONE || transport->state == TRANSPORT_DIALING)
        return false;
    if (transport->ops != NULL)
        return receive_from_stream(transport, frame, read_ns);
    *read_ns = 0;
    bool is_whole;
    do {
        is_whole = true;
        if (TEMP_FAILURE_RETRY(zmq_msg_recv(frame, transport->socket, ZMQ_DONTWAIT)) < 0)
            return false;
        while (zmq_msg_more(frame)) {
            is_whole = false;
            if (TEMP_FAILURE_RETRY(zmq_msg_recv(frame, transport->socket, ZMQ_DONTWAIT)) < 0)
                return false;
        }
    } while (!is_whole);
    transport->is_unanswered = false;
    if (transport->tcp < 0)
        record_source(transport, frame);
    return true;
}

bool transport_receive(struct transport *transport, zmq_msg_t *frame)
{
    transport->is_scanned = transport->ahead.first != NULL;
    if (transport->is_scanned) {
        transport->frame_ns = read_ahead_pop(&transport->ahead, frame);
        return true;
    }
    if (transport->ahead.cancels != NULL)
        read_ahead_clear(&transport->ahead);
    return receive_next(transport, frame, &transport->frame_ns);
}

bool transport_may_have_more(const struct transport *transport, bool was_stalled)
{
    const struct tcp_stream *stream = transport->socket;
    if (transport->ops == NULL)
        return transport->has_more || was_stalled;
    return transport->was_read_full || tcp_stream_buffer_used(&stream->in) > 0;
}

void transport_read_ahead(struct transport *transport, struct span unread, uint64_t now_ns,
                          size_t bytes_max)
{
    struct read_ahead *ahead = &transport->ahead;
    uint64_t read_ns = ahead->first != NULL ? ahead->last->read_ns : transport->frame_ns;
    if (!transport->is_scanned)
        read_ahead_note_cancels(ahead, unread);
    transport->is_scanned = true;
    for (struct read_ahead_frame *frame;
         ahead->bytes < bytes_max && (frame = malloc(sizeof *frame)) != NULL;) {
        (void)zmq_msg_init(&frame->bytes);
        if (!receive_next(transport, &frame->bytes, &read_ns)) {
            (void)zmq_msg_close(&frame->bytes);
            free(frame);
            return;
        }
        frame->read_ns = read_ns == 0 ? now_ns : read_ns;
        read_ahead_push(ahead, frame);
    }
}

static void *writable(struct span bytes)
{
    void *data;
    memcpy(&data, &bytes.data, sizeof data);
    return data;
}

/* Sends without a copy. `release` is called exactly once: by libzmq, or here on failure. */
static bool hand_over(struct transport *transport, struct span frame,
                      void (*release)(void *data, void *hint), void *hint)
{
    zmq_msg_t message;
    if (transport->state != TRANSPORT_UP ||
        zmq_msg_init_data(&message, writable(frame), frame.bytes, release, hint) != 0) {
        release(writable(frame), hint);
        return false;
    }
    if (TEMP_FAILURE_RETRY(zmq_msg_send(&message, transport->socket, ZMQ_DONTWAIT)) >= 0)
        return true;
    transport->state = TRANSPORT_FULL;
    (void)zmq_msg_close(&message); /* calls release */
    return false;
}

static bool write_to_stream(struct transport *transport, struct span frame)
{
    struct tcp_stream *stream = transport->socket;
    bool is_sent =
        tcp_stream_buffer_used(&stream->out) == 0 && transport->ops->write(stream, frame);
    if (!is_sent || tcp_stream_buffer_used(&stream->out) > 0)
        transport->state = TRANSPORT_FULL;
    return is_sent;
}

bool transport_send(struct transport *transport, struct span frame,
                    void (*release)(void *data, void *hint), void *hint)
{
    if (transport->ops != NULL) {
        bool is_sent = transport->state == TRANSPORT_UP && write_to_stream(transport, frame);
        if (release != NULL)
            release(writable(frame), hint);
        return is_sent;
    }
    transport->is_unanswered = true;
    if (release != NULL)
        return hand_over(transport, frame, release, hint);
    if (transport->state != TRANSPORT_UP)
        return false;
    if (TEMP_FAILURE_RETRY(zmq_send(transport->socket, frame.data, frame.bytes, ZMQ_DONTWAIT)) >= 0)
        return true;
    transport->state = TRANSPORT_FULL;
    return false;
}
