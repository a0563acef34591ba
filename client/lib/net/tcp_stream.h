/* tcp_stream.h - a buffered, non-blocking TCP connection with optional TLS.
 * Memory: owns its descriptor and buffers; tcp_stream_close frees them. */
#ifndef WEFT_CLIENT_LIB_NET_TCP_STREAM_H
#define WEFT_CLIENT_LIB_NET_TCP_STREAM_H

#include <stddef.h>
#include <stdint.h>

/* Socket options, also for the sockets of libzmq. */
enum {
    TCP_STREAM_KEEPALIVE_IDLE_S = 15,
    TCP_STREAM_KEEPALIVE_INTERVAL_S = 5,
    TCP_STREAM_KEEPALIVE_COUNT = 3,
    TCP_STREAM_RETRANSMIT_MS = 30000, /* detects a dead host while data is unacknowledged */
};

struct stream_buffer { /* bytes from `begin` to `end` are in use */
    uint8_t *data;
    size_t begin, end, capacity;
};

/* The next whole frame in `in`, counted from in.begin. `end` 0: there is none. */
struct stream_frame {
    size_t at, bytes; /* its content */
    size_t end;       /* including framing */
};

struct tcp_stream {
    int fd, epoll;
    void *owner;       /* what epoll reports */
    struct tls *tls;   /* NULL: nothing is encrypted */
    bool has_ended;    /* the peer has closed it, or it broke */
    bool awaits_write; /* EPOLLOUT is enabled */
    bool is_open;      /* the protocol handshake is complete */
    bool has_unread;   /* tls has bytes that epoll does not report */
    size_t read_bytes; /* how much to read at once */
    struct stream_buffer in, out;
    struct stream_frame frame;
};

static inline size_t tcp_stream_buffer_used(const struct stream_buffer *buffer)
{
    return buffer->end - buffer->begin;
}

/* Reserves space for more bytes. Returns false without memory. */
bool tcp_stream_buffer_reserve(struct stream_buffer *buffer, size_t bytes);

/* Wipes and removes bytes from the front. */
void tcp_stream_buffer_consume(struct stream_buffer *buffer, size_t bytes);

/* Dials IP:port and sends `first` once connected. Takes ownership of tls (NULL: plaintext). Returns
 * false, with nothing open, if memory or descriptors have run out. A failed dial sets has_ended. */
bool tcp_stream_dial(struct tcp_stream *stream, const char *address, int epoll, void *owner,
                     struct tls *tls, const void *first, size_t first_bytes);

/* Lets epoll report another owner. */
void tcp_stream_adopt(struct tcp_stream *stream, void *owner);

/* Reads into `in`, at least `bytes` if available. Returns false if the socket may be drained. */
bool tcp_stream_read(struct tcp_stream *stream, size_t bytes);

/* Writes a header and a body after any buffered output, and buffers what TCP does not accept.
 * Returns false without memory. */
bool tcp_stream_write(struct tcp_stream *stream, const void *header, size_t header_bytes,
                      const void *body, size_t body_bytes);

/* Writes buffered output. Call it when epoll has reported the stream. */
void tcp_stream_flush(struct tcp_stream *stream);

/* Closes the connection. With linger_ms, flushes first unless the peer stalls for that long. */
void tcp_stream_close(struct tcp_stream *stream, int linger_ms);

/* TCP-level progress. It shows that a peer is alive while a large frame is on a slow network. */

struct traffic {
    uint64_t received;     /* bytes */
    uint64_t acknowledged; /* bytes that reached the peer's kernel */
    bool is_sending;       /* other bytes have not reached it yet */
    bool is_blocked;       /* some of those have not been sent */
};

/* Reads TCP_INFO. Returns all zero if that is unavailable. */
struct traffic tcp_stream_traffic(int fd);

/* Returns whether bytes moved between two samples: any from the peer, or ours while more are
 * blocked. Once all are sent, only a reply shows that the peer's process is alive. */
static inline bool traffic_has_progressed(const struct traffic *before, const struct traffic *now)
{
    return now->received != before->received ||
           (now->is_blocked && now->acknowledged != before->acknowledged);
}

#endif
