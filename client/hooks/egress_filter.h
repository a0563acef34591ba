/* egress_filter.h - SSRF protection: decides which addresses a webhook may connect to. The filter
 * checks the resolved address at each connect, because whoever controls a DNS name controls where
 * it points. All functions are pure. */
#ifndef WEFT_CLIENT_HOOKS_EGRESS_FILTER_H
#define WEFT_CLIENT_HOOKS_EGRESS_FILTER_H

#include <stddef.h>
#include <stdint.h>
#include <sys/socket.h>

enum { NETWORK_TEXT_BYTES = 64 };

/* An address and its prefix length. IPv4 is stored as ::ffff:a.b.c.d. */
struct network {
    uint8_t address[16];
    unsigned bits;
};

enum network_verdict {
    NETWORK_TRUSTED,   /* loopback or allowlisted: plain HTTP is allowed too */
    NETWORK_PUBLIC,    /* any other address: HTTPS only */
    NETWORK_PRIVATE,   /* refused unless allowlisted */
    NETWORK_FORBIDDEN, /* link-local (cloud metadata), multicast, unspecified */
};

/* Parses "172.18.0.0/16", "fd00::/8" or a single address. Returns false for anything else, and for
 * a network whose address is NETWORK_FORBIDDEN. */
bool egress_filter_parse(const char *text, struct network *network);

enum network_verdict egress_filter_check(const struct sockaddr *address, const struct network *list,
                                         size_t count);

/* Formats the address without its port, such as "172.18.0.4", and returns `text`. */
const char *egress_filter_format(const struct sockaddr *address, char text[NETWORK_TEXT_BYTES]);

#endif
