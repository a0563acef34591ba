/* tls.h - the server side of a TLS connection, without I/O: ciphertext goes in through tls_feed and
 * comes out through a callback, so encrypted streams share the batched system calls.
 * Memory: OpenSSL's state. Its record buffers are released while the connection is idle. */
#ifndef WEFT_DAEMON_STREAM_TLS_H
#define WEFT_DAEMON_STREAM_TLS_H

#include "proto/span.h"

#include <sys/types.h>

struct ssl_ctx_st;
struct tls;

/* Receives ciphertext for the peer. The bytes are valid only during the call. */
typedef void tls_output(void *user, struct span ciphertext);

/* Returns NULL without memory. */
struct tls *tls_new(struct ssl_ctx_st *context, tls_output *output, void *user);
void tls_destroy(struct tls **tls);

/* Supplies ciphertext, which must stay valid until tls_read has returned 0 or less. */
void tls_feed(struct tls *tls, struct span ciphertext);

/* Advances the handshake and decrypts. Returns the number of plaintext bytes, 0 if more ciphertext
 * is needed, or -1 after the peer's close_notify or an error. */
ssize_t tls_read(struct tls *tls, uint8_t *plaintext, size_t space);

/* Copies the common name of the client's verified certificate, and returns its size. Returns 0 if
 * there is none, or not exactly one name, or it is not text that fits. */
size_t tls_client_name(const struct tls *tls, char *name, size_t space);

struct tls_failure {
    const char *reason; /* one word */
    const char *detail;
    size_t name_bytes; /* of the unverified name in the client's certificate */
    char name[256];
};

/* Returns whether the handshake has failed, and if so describes why. */
bool tls_describe_failure(const struct tls *tls, struct tls_failure *failure);

/* Loads state that tls_write needs into the CPU's cache. */
void tls_prefetch(const struct tls *tls);

/* Encrypts all bytes. Returns false if the connection has failed. */
bool tls_write(struct tls *tls, struct span plaintext);

/* Sends close_notify, unless the connection has failed or the handshake is incomplete. */
void tls_shutdown(struct tls *tls);

#endif
