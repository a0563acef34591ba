/* sockets.h - non-blocking TCP connections under one epoll descriptor, for the drivers of other
 * protocols. Output is buffered and written once per connection and loop iteration.
 * Memory: an endpoint's `connection` is owned here until sockets_close. */
#ifndef WEFT_BENCH_SOCKETS_H
#define WEFT_BENCH_SOCKETS_H

#include "bench/load.h"

enum { SOCKETS_PACKET_BYTES_MAX = 2 * 1024 * 1024 }; /* twice the largest --size */

struct sockets;

/* Handles the first packet of the input. Returns its size, or 0 if it is incomplete or the
 * endpoint was closed. */
typedef size_t sockets_receive_fn(struct endpoint *endpoint, const uint8_t *input, size_t bytes);

/* Resolves the servers. Returns NULL and prints the reason on stderr if that fails. */
struct sockets *sockets_new(const struct bench_settings *settings, sockets_receive_fn *receive);
void sockets_destroy(struct sockets **sockets);

/* Starts to connect, with the struct sockets in the load's `transport`. Failures, also later ones,
 * go to load_on_closed. */
void sockets_open(struct endpoint *endpoint);

/* Returns space for exactly `bytes` bytes of output, which the caller must fill. */
uint8_t *sockets_reserve(struct endpoint *endpoint, size_t bytes);
void sockets_write(struct endpoint *endpoint, const void *data, size_t bytes);

/* Writes the remaining output and closes the connection. With awaits_peer, first waits for up to a
 * second until the peer has closed it. */
void sockets_close(struct endpoint *endpoint, bool awaits_peer);

/* Writes, waits at most until until_ns, and reads. Returns true if `commands` is readable. */
bool sockets_poll(struct sockets *sockets, int commands, uint64_t until_ns);

#endif
