/* transport.h - a framed connection to one node: ZMTP, WebSocket, or libzmq for CURVE.
 * A lost transport never reconnects; the client picks a node and opens another. Each session has
 * its own socket, so TCP backpressure slows down only that session.
 * Memory: owns its socket; frames belong to libzmq. */
#ifndef WEFT_CLIENT_LIB_NET_TRANSPORT_H
#define WEFT_CLIENT_LIB_NET_TRANSPORT_H

#include <netinet/in.h>
#include <zmq.h>

#include "client/lib/net/read_ahead.h"
#include "client/lib/net/tcp_stream.h"
#include "proto/span.h"

enum transport_state {
    TRANSPORT_NONE,
    TRANSPORT_DIALING, /* not connected yet */
    TRANSPORT_UP,      /* frames can be sent */
    TRANSPORT_FULL,    /* connected, but not writable */
    TRANSPORT_LOST,    /* refused, or no longer connected */
};

/* Why a dial failed. */
enum transport_failure {
    TRANSPORT_UNREACHABLE,
    TRANSPORT_HANDSHAKE_FAILED, /* TCP connected; usually the server key is wrong */
    TRANSPORT_KEY_REFUSED,      /* the node does not accept our key */
};

/* CURVE keys, as Z85. */
struct transport_keys {
    const char *public_key, *secret_key; /* ours */
    const char *server_key;              /* the one that the node is expected to have */
};

struct transport;

/* What a WebSocket needs beside the address. */
struct transport_web {
    const char *host; /* Host header: as configured, with a non-default port */
    const char *path;
    struct tls *tls; /* NULL: ws. The transport takes ownership */
};

enum { TRANSPORT_OPENING_BYTES = 1024 };

/* A protocol on top of a stream, without libzmq and its threads. */
struct transport_ops {
    size_t socket_bytes; /* size of its struct, which begins with a stream */
    /* Writes the client's opening handshake. Returns its length. */
    size_t (*begin)(struct tcp_stream *stream, char first[TRANSPORT_OPENING_BYTES],
                    const struct transport_web *web);
    /* Reads the peer's handshake. */
    void (*read_handshake)(struct transport *transport);
    /* Sets stream.frame if a whole frame is buffered. Otherwise returns the missing bytes, or 0. */
    size_t (*find)(struct transport *transport);
    /* Writes a copy of a frame. Returns false without memory. */
    bool (*write)(struct tcp_stream *stream, struct span frame);
    /* Sends a closing message if is_graceful, and frees the protocol's state. May be NULL. */
    void (*end)(struct tcp_stream *stream, bool is_polite);
};

struct transport {
    const struct transport_ops *ops; /* NULL: libzmq, for a connection with keys */
    enum transport_state state;
    enum transport_failure failure; /* if LOST without having been UP */
    const char *reason;             /* if LOST and known; valid until close */
    bool has_more;                  /* frames wait to be received */
    int epoll;                      /* watches the socket's descriptors */
    void *socket;
    void *monitor;      /* while dialling */
    int tcp;            /* the TCP descriptor, or -1; libzmq reveals it with the first frame */
    in_port_t tcp_port; /* libzmq: its local port, to detect descriptor reuse */
    bool is_unanswered; /* libzmq: a frame was sent, and none came since */
    bool was_read_full; /* a stream's last read may have left bytes in the socket */
    bool is_scanned;    /* the CANCELs of the frame last received are noted in `ahead` */
    uint64_t frame_ns;  /* when that frame was read; 0: just now, and its receiver sets the time */
    struct read_ahead ahead;
};

/* Dials host:port. epoll reports `owner` for its events. keys NULL: without encryption. web not
 * NULL: a WebSocket. Returns false, with nothing open, if sockets or descriptors have run out. */
bool transport_open(struct transport *transport, void *zmq, int epoll, void *owner,
                    const char *address, const struct transport_keys *keys,
                    const struct transport_web *web);

/* Changes the owner that epoll reports. */
void transport_adopt(const struct transport *transport, void *owner);

/* Closes the connection. Frames that were sent may still leave within linger_ms. */
void transport_close(struct transport *transport, int linger_ms);

/* Frees this process's copy of a connection that another process continues after a fork. Its epoll
 * descriptor must have been replaced. A libzmq socket cannot be freed without libzmq's threads. */
void transport_abandon(struct transport *transport);

/* Updates state and has_more. Must be the last call before waiting: libzmq's descriptor is
 * edge-triggered, and receiving or sending can consume the event. */
void transport_check(struct transport *transport);

/* Samples the connection's TCP-level progress. */
struct traffic transport_traffic(const struct transport *transport);

/* Frees a frame at the end of its scope, also if an exception ends that. */
static inline void transport_free_frame(zmq_msg_t *frame)
{
    (void)zmq_msg_close(frame);
}

/* Receives one frame into an initialized message. Drops multipart messages, which no node sends.
 * Returns false if there is none. */
bool transport_receive(struct transport *transport, zmq_msg_t *frame);

/* Returns whether frames may have arrived behind one that has just been read, without a system
 * call. libzmq reveals that only to transport_check, so with it the answer is a guess: yes, if the
 * frame was waiting at the last check or if the caller was_stalled. */
bool transport_may_have_more(const struct transport *transport, bool was_stalled);

/* Reads the frames that have arrived, until bytes_max of them wait for transport_receive. `unread`
 * is the rest of the frame last received. */
void transport_read_ahead(struct transport *transport, struct span unread, uint64_t now_ns,
                          size_t bytes_max);

/* Sends one frame. Returns false if the transport is full or down. If release is NULL, the bytes
 * are copied. Otherwise release(data, hint) is called once, in any thread, when they are no longer
 * needed; if this returns false, it has been called. */
bool transport_send(struct transport *transport, struct span frame,
                    void (*release)(void *data, void *hint), void *hint);

/* Implemented in zmtp.c and websocket.c. */
extern const struct transport_ops zmtp_transport, websocket_transport;

#endif
