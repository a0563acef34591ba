/* acceptor.h - the first protocol of each connection: reads the PROXY header, detects TLS by the
 * first byte, and schedules handshakes. Then the listener's protocol takes over.
 *
 * A handshake takes up to a millisecond of CPU time, so each iteration starts only a few. When
 * thousands of clients reconnect at once, requests and health checks do not wait for them.
 * Memory: the ClientHello of each queued connection. */
#ifndef WEFT_DAEMON_STREAM_ACCEPTOR_H
#define WEFT_DAEMON_STREAM_ACCEPTOR_H

#include "daemon/auth/trusted_proxies.h"
#include "daemon/stream/connection.h"

struct acceptor {
    struct io_context *io;
    struct ssl_ctx_st *tls[CERTIFICATE_USES]; /* for new connections; NULL: no certificate */
    struct fair_queue reading; /* their PROXY header or first TLS record is incomplete */
    struct fair_queue ready;   /* they wait for their handshake */
    bool starts_newest, evicts_newest;
};

extern const struct frontend acceptor_frontend;

/* Starts queued handshakes for up to a millisecond. */
void acceptor_run(struct acceptor *acceptor);

/* Returns when acceptor_run has work next; UINT64_MAX: never. */
uint64_t acceptor_wake_ns(const struct acceptor *acceptor);

#endif
