/* client_ip.h - converts an IP address to the spelling that $ClientIP has.
 *
 * $ClientIP is `192.0.2.1:7` or `[2001:db8::1]:7`, and behind a proxy `192.0.2.1` or `2001:db8::1`.
 * An IPv4-mapped address appears as IPv4. */
#ifndef WEFT_MESH_FILTER_CLIENT_IP_H
#define WEFT_MESH_FILTER_CLIENT_IP_H

#include "proto/span.h"

enum { CLIENT_IP_BYTES_MAX = 47 }; /* eight groups in brackets, and a port */

struct client_ip {
    bool is_v6, has_port;
    uint8_t bytes;
    uint8_t text[CLIENT_IP_BYTES_MAX];
};

/* Parses an address in any spelling, with or without a port. Returns false for any other text. */
bool client_ip_parse(struct span text, struct client_ip *address);

static inline struct span client_ip_text(const struct client_ip *address)
{
    return span_of(address->text, address->bytes);
}

/* Returns a value of $ClientIP without its port and brackets. */
struct span client_ip_host(struct span value);

#endif
