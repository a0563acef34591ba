/* sockets.h - non-blocking TCP and TLS connections under one epoll descriptor, for the protocols
 * that libweft does not speak. Output is buffered and written once per connection and iteration.
 * Memory: the owner embeds a zeroed struct connection, and sockets_close frees its buffers. */
#ifndef WEFT_BENCH_SOCKETS_H
#define WEFT_BENCH_SOCKETS_H

#include "bench/bench.h"

enum { SOCKETS_PACKET_BYTES_MAX = 2 * 1024 * 1024 }; /* twice the largest --size */

struct sockets;

struct socket_buffer {
    uint8_t *data;
    size_t bytes, capacity;
};

struct connection {
    struct sockets *sockets;
    void *owner;
    struct connection *next_dirty;
    struct tls *tls;              /* NULL: unencrypted */
    int fd;                       /* -1 once it has ended */
    bool is_dirty, is_blocked;    /* blocked: waits for EPOLLOUT */
    bool is_congested;            /* the owner should wait for `writable` before it writes more */
    bool awaits_greeting;         /* a NATS server sends one line before the TLS handshake */
    struct socket_buffer in, out; /* `in` holds only an incomplete packet */
};

/* Handles the first packet of the input. Returns its size, or 0 if it is incomplete. */
typedef size_t sockets_receive_fn(void *owner, const uint8_t *input, size_t bytes);

/* These must not open or close a connection, except with sockets_fail. */
struct sockets_handler {
    sockets_receive_fn *receive;
    void (*ended)(void *owner, const char *why);
    void (*writable)(void *owner); /* may be NULL */
};

/* Resolves the servers. Returns NULL and prints the reason on stderr if that fails. */
struct sockets *sockets_new(const struct bench_settings *settings, struct sockets_handler handler);
void sockets_destroy(struct sockets **sockets);

/* Starts to connect, also again after an end. Failures, also later ones, go to `ended`. */
void sockets_open(struct sockets *sockets, struct connection *connection, uint32_t server,
                  void *owner);

/* Returns space for exactly `bytes` bytes of output, which the caller must fill. */
uint8_t *sockets_reserve(struct connection *connection, size_t bytes);
void sockets_write(struct connection *connection, const void *data, size_t bytes);

/* Drops the connection and calls `ended`, unless it has ended already. */
void sockets_fail(struct connection *connection, const char *why);

/* Writes the remaining output and closes the connection. With awaits_peer, first waits for up to a
 * second until the peer has closed it. */
void sockets_close(struct connection *connection, bool awaits_peer);

/* Writes, waits at most until until_ns, and reads. Returns true if `commands` is readable. */
bool sockets_poll(struct sockets *sockets, int commands, uint64_t until_ns);

#endif
