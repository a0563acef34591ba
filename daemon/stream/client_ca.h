/* client_ca.h - verifies client certificates against the authorities and revocation lists in
 * mqtt.client_ca.
 * Memory: they belong to the TLS context. */
#ifndef WEFT_DAEMON_STREAM_CLIENT_CA_H
#define WEFT_DAEMON_STREAM_CLIENT_CA_H

#include "daemon/config/config.h"

struct ssl_ctx_st;

struct client_ca {
    uint64_t authority_ends_s, revocations_end_s; /* the earliest of each, since 1970; 0: none */
    char warning[CONFIG_WARNING_BYTES];           /* the file's worst flaw; empty: none */
};

/* Makes the context request a certificate. One that these authorities have not issued, or have
 * revoked, fails the handshake. A client without one continues, unless mqtt.require_certificate is
 * set. Returns false if the PEM text is damaged or has no authority. */
bool client_ca_load(struct client_ca *summary, struct ssl_ctx_st *context, const char *pem,
                    const struct config *config);

#endif
