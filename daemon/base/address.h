/* address.h - parses, formats and classifies host:port addresses. Only address_resolve,
 * address_of_interface and address_outside make blocking system calls. */
#ifndef WEFT_DAEMON_BASE_ADDRESS_H
#define WEFT_DAEMON_BASE_ADDRESS_H

#include <netinet/in.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/socket.h>

enum { ADDRESS_HOST_BYTES = 254, ADDRESS_TEXT_BYTES = 264 };

struct address {
    char host[ADDRESS_HOST_BYTES]; /* a name, or a numeric address without brackets */
    uint16_t port;
};

/* An IPv4 or IPv6 socket address. */
union socket_address {
    struct sockaddr any;
    struct sockaddr_in v4;
    struct sockaddr_in6 v6;
};

/* Reads host, host:port, :port, [v6]:port or a bare v6 address. A missing host is 127.0.0.1, a
 * missing port is default_port. Returns false for other texts and for ports beyond 1 to 65535. */
bool address_parse(const char *text, uint16_t default_port, struct address *address);

/* Returns what follows tcp://, which ZeroMQ's users write before an address; else the text. */
const char *address_skip_scheme(const char *text);

/* Parses an IPv6 address followed by a port without brackets, such as ::1:7311. Most such strings
 * are also valid addresses by themselves, and address_parse reads them as that. */
bool address_parse_bare_port(const char *text, struct address *address);

/* Writes host:port, or [v6]:port. */
void address_format(const struct address *address, char text[ADDRESS_TEXT_BYTES]);

bool address_is_numeric(const char *host);
bool address_is_loopback(const char *host); /* 127.0.0.0/8, ::1, localhost, *%lo; no other name */
bool address_is_any(const char *host);      /* 0.0.0.0, ::, *: all interfaces */
bool address_is_v6(const char *host);

/* Returns whether a socket that is bound to `listening` accepts the address family of the numeric
 * `host`. Only :: accepts both families. An IPv4-mapped address counts as IPv4. */
bool address_accepts_family(const char *listening, const char *host);

/* Converts a numeric address. Returns the size of the result; 0 if the host is a name. */
socklen_t address_to_socket(const struct address *address, union socket_address *socket_address);

void address_of_socket(const union socket_address *socket_address, struct address *address);

/* Gets the peer of a connected socket, with IPv4 unmapped. Returns false if it is disconnected. */
bool address_of_peer(int fd, union socket_address *peer);

/* Turns ::ffff:a.b.c.d into the IPv4 address a.b.c.d. Leaves other addresses as they are. */
void address_unmap(union socket_address *socket_address);

bool address_socket_equal(const union socket_address *a, const union socket_address *b);

/* Resolves a name (blocking) into at most `max` distinct numeric addresses, and returns their
 * number. Sets *reason if there are none. */
size_t address_resolve(const struct address *name, struct address *found, size_t max,
                       const char **reason);

/* Finds an interface's first address of that family, including the scope of a link-local one. On
 * lo, which can also carry public addresses, only loopback counts. Returns false if it has none. */
bool address_of_interface(const char *name, int family, union socket_address *found);

/* Returns whether a numeric host is a loopback address, or that of one of our interfaces. */
bool address_is_local(const struct address *address);

/* Finds this machine's first address that is not loopback, of the family of host (0.0.0.0 or ::).
 * Returns false if there is none. */
bool address_outside(const char *host, char found[ADDRESS_HOST_BYTES]);

#endif
