/* trusted_proxies.h - web.proxies, and the client address behind them (X-Forwarded-For). */
#ifndef WEFT_DAEMON_AUTH_TRUSTED_PROXIES_H
#define WEFT_DAEMON_AUTH_TRUSTED_PROXIES_H

#include <stdint.h>

#include "daemon/base/address.h"

enum { TRUSTED_PROXIES_MAX = 64, PROXIES_ADDRESS_BYTES = 16 };

struct trusted_proxies {
    unsigned count;
    struct proxy_network {
        uint8_t address[PROXIES_ADDRESS_BYTES]; /* IPv4 as ::ffff:a.b.c.d */
        unsigned bits;                          /* prefix length */
    } networks[TRUSTED_PROXIES_MAX];
};

/* Parses addresses and networks, such as 10.0.0.5,fd00::/8. Returns the first invalid or surplus
 * entry; NULL on success. */
const char *trusted_proxies_parse(struct trusted_proxies *proxies, const char *list);

bool trusted_proxies_contain(const struct trusted_proxies *proxies,
                             const union socket_address *address);

/* Replaces a trusted proxy's address by its client's. forwarded: X-Forwarded-For, modified in
 * place. Each proxy appends its caller, so the client is the last entry that is not a trusted
 * proxy; entries before it may be forged. */
void trusted_proxies_find_client(const struct trusted_proxies *proxies, char *forwarded,
                                 union socket_address *address);

#endif
