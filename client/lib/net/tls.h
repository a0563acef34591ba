/* tls.h - non-blocking TLS client connections with certificate verification. OpenSSL is loaded on
 * first use, so programs without wss:// do not need it. */
#ifndef WEFT_CLIENT_LIB_NET_TLS_H
#define WEFT_CLIENT_LIB_NET_TLS_H

#include <stddef.h>
#include <sys/types.h>

enum { TLS_ERRMSG_BYTES = 256 };

/* A trust store, in a list that the context owns. Connections keep their own reference. */

struct tls_ca;

/* Returns the certificate authorities of a PEM file, or the system's if path is NULL. Reads each
 * file once. Returns NULL with errmsg set on failure. */
const struct tls_ca *tls_ca_get(struct tls_ca **list, const char *path,
                                char errmsg[TLS_ERRMSG_BYTES]);

void tls_ca_clear(struct tls_ca **list);

/* One connection. OpenSSL uses about 30 KB for it while data is in transit, less when idle. */

struct tls;

/* Creates a connection that verifies the certificate against `host`. Returns NULL without
 * memory. */
struct tls *tls_new(const struct tls_ca *ca, const char *host);

void tls_free(struct tls *tls);

/* Sets the socket, which the caller still owns. The first read or write starts the handshake. */
void tls_attach(struct tls *tls, int fd);

/* Like recv and send. A short tls_read means that the socket is drained. */
ssize_t tls_read(struct tls *tls, void *data, size_t bytes);
ssize_t tls_write(struct tls *tls, const void *data, size_t bytes);

/* Returns whether a write is blocked until more data arrives. */
bool tls_awaits_read(const struct tls *tls);

/* Sends close_notify. */
void tls_end(struct tls *tls);

/* Returns why the connection failed, as in "shows a certificate for another name"; NULL: TLS is not
 * the reason. Valid until tls_free. */
const char *tls_failure_reason(const struct tls *tls);

#endif
