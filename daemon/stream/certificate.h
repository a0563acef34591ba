/* certificate.h - loads and validates a port's TLS certificate, its key and the authorities for
 * clients, and sets the TLS policy.
 * Memory: OpenSSL reference-counts a pair, so connections keep the one that they began with. */
#ifndef WEFT_DAEMON_STREAM_CERTIFICATE_H
#define WEFT_DAEMON_STREAM_CERTIFICATE_H

#include <stdint.h>

#include "daemon/config/config.h"
#include "daemon/stream/client_ca.h"

enum {
    CERTIFICATE_FILE_BYTES_MAX = 256 * 1024,
    CERTIFICATE_DIGEST_BYTES = 32,
    CERTIFICATE_NAMES_BYTES = 256,
};

struct ssl_ctx_st;

/* The third has the files of the first, and mqtt.ciphers like the second. */
enum certificate_use { CERTIFICATE_WEB, CERTIFICATE_MQTT, CERTIFICATE_WSS, CERTIFICATE_USES };

struct certificate {
    enum certificate_use use;                 /* selects the settings; set before the first read */
    struct ssl_ctx_st *pair;                  /* certificate, chain and key; NULL: there is none */
    uint64_t begins_s, ends_s;                /* since 1970 */
    char names[CERTIFICATE_NAMES_BYTES];      /* the first ones, joined by commas */
    uint8_t digest[CERTIFICATE_DIGEST_BYTES]; /* of all files and the cipher list */
    struct client_ca client_ca;
};

/* Returns whether the configuration has that certificate, for a port that is on. */
bool certificate_is_configured(const struct config *config, enum certificate_use use);

/* Loads the files, unless they and the cipher list are unchanged. If one is unusable, returns false
 * and leaves *certificate unchanged. */
bool certificate_read(struct certificate *certificate, const struct config *config,
                      struct config_error *error);
void certificate_clear(struct certificate *certificate);

/* Returns the first of these names (web.names) that the certificate does not cover; NULL: none. */
const char *certificate_lacks(const struct certificate *certificate, const char *names);

/* Returns whether renewal is overdue. ACME clients renew when a third of the lifetime is left, so
 * half of that indicates a failure. */
bool certificate_is_late(const struct certificate *certificate, uint64_t now_s);

#endif
