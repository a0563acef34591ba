/* address_limits.h - per-address connection limits and rate limiting (GCRA):
 *   - connections without a first frame: how many are open, and how many ended like that in the
 *     last minute, with or without a successful handshake;
 *   - clients: their number, connect rate and failed logins. Those over a limit receive an error.
 * By default loopback is exempt, because it is this machine or a proxy for all clients.
 * Memory: a fixed table. Addresses that collide in a busy entry share its limits. */
#ifndef WEFT_DAEMON_AUTH_ADDRESS_LIMITS_H
#define WEFT_DAEMON_AUTH_ADDRESS_LIMITS_H

#include "daemon/base/address.h"
#include "mesh/mesh.h"

enum {
    ADDRESS_LIMITS_SLOTS = 4096,
    ADDRESS_LIMITS_SILENT_MAX = 1024, /* mass reconnects wait for only one round trip */
    /* The same while the address is throttled. Each silent connection can hold one guess at a
     * routing ID (see guard.c), so an address that keeps wasting them gets few. */
    ADDRESS_LIMITS_THROTTLED_MAX = 64,
    ADDRESS_LIMITS_UNUSED_MAX = 256,  /* real clients send a frame after the handshake */
    ADDRESS_LIMITS_FAILED_MAX = 2048, /* a client may try the keys of many nodes */
    ADDRESS_LIMITS_WINDOW_S = 60,
    ADDRESS_LIMITS_BURST_S = 10, /* burst size, in seconds of the connect rate */
};

struct address_usage {
    uint64_t key; /* of the address; 0: free entry */
    uint32_t silent;
    uint32_t unused;   /* ended without a frame after a successful handshake, in this window */
    uint32_t failed;   /* handshakes, in this window */
    bool was_wasteful; /* it reached one of these two limits in the previous window */
    uint64_t window_end_ns;
    uint32_t clients;        /* connections of clients, from accepted to closed */
    uint64_t connect_tat_ns; /* theoretical arrival time; a connect adds 1 s / connects_per_s */
    uint64_t failure_tat_ns; /* likewise; a failed login adds 1 min / failures_per_min */
};

struct address_limits {
    struct address_usage table[ADDRESS_LIMITS_SLOTS];
    uint32_t clients_max, connects_per_s, failures_per_min; /* of one address; 0: not limited */
    bool limits_loopback;
};

/* Hashes an address with FNV-1a; never 0. IPv6 counts by /64, which one customer usually owns. */
uint64_t address_limits_key(const union socket_address *address);

/* Returns the entry of that address; NULL for loopback, if that is exempt. The entry stays valid
 * while its `silent` or `clients` is more than 0. */
struct address_usage *address_limits_find(struct address_limits *address_limits,
                                          const union socket_address *address, uint64_t now_ns);

/* Returns whether too many of its connections have ended without a frame, in this window or the
 * previous one. It is not banned for that, because a whole fleet may share it behind a NAT. */
bool address_limits_is_throttled(const struct address_usage *source);

/* Returns whether the address may open another connection. */
bool address_limits_admits(const struct address_usage *source);

/* How a connection ended that had not sent a frame. */
enum address_limits_end {
    ADDRESS_END_DROPPED, /* this node closed it */
    ADDRESS_END_UNUSED,  /* after a successful handshake */
    ADDRESS_END_FAILED,  /* without one */
};

/* Count a connection from its acceptance until its first frame or its end. source may be NULL. */
void address_limits_accepted(struct address_usage *source);
void address_limits_sent_frame(struct address_usage *source);
void address_limits_closed(struct address_usage *source, enum address_limits_end end);

/* Count a client's connection from accept to close. source may be NULL. The first function returns
 * which limit the client exceeds, if any. */
enum mesh_address_limit address_limits_client_accepted(const struct address_limits *address_limits,
                                                       struct address_usage *source,
                                                       uint64_t now_ns);
void address_limits_client_closed(struct address_usage *source);

/* Count a failed login, and check whether a minute's allowance of failures is used up. */
void address_limits_login_failed(const struct address_limits *address_limits,
                                 struct address_usage *source, uint64_t now_ns);
bool address_limits_is_login_blocked(const struct address_limits *address_limits,
                                     const struct address_usage *source, uint64_t now_ns);

#endif
