/* dialer.h - connects to one server: resolves its name, then tries each address with each key.
 * servers.h selects the server and the backoff.
 *
 * Attempts overlap, as in Happy Eyeballs (RFC 8305). One that is slow to connect is parked, and the
 * client goes on to the next address. A parked attempt becomes the current one again when it has
 * connected, failed or timed out. Only the current attempt sends HELLO.
 * Memory: owns the parked attempts until dialer_drop_parked. */
#ifndef WEFT_CLIENT_LIB_CORE_DIALER_H
#define WEFT_CLIENT_LIB_CORE_DIALER_H

#include "client/lib/net/resolver.h"
#include "common/list.h"

struct weft_client;

struct dial_attempt {
    uint32_t lookup;    /* resolver lookup number; 0: the server is an IP address */
    uint32_t first;     /* index of the address that is tried first */
    uint32_t tried;     /* how many addresses have failed */
    uint32_t addresses; /* of the name */
    bool names_others;  /* it has several of one family; an IPv4 and an IPv6 may be one node */
    uint32_t timeout_ms;
    uint64_t deadline_ns;
    char host[RESOLVER_ADDRESS_BYTES]; /* the IP address being dialled if the server has a name */
};

struct dialer {
    struct dial_attempt current;
    struct list parked;
    uint32_t parked_count;
    char home[RESOLVER_ADDRESS_BYTES]; /* the IP address of the last session */
    bool begins_anywhere;              /* start at a random address of the name */
    const struct tls_ca *ca;           /* of wss:// servers; NULL: the system's */
};

/* Records why the current attempt has failed, or the session has ended. */
__attribute__((format(printf, 2, 3))) void dialer_set_failure(struct weft_client *client,
                                                              const char *format, ...);

/* Starts connecting to the current server. Returns false if a parked attempt does so already, or,
 * with the failure set, if it cannot. */
bool dialer_begin(struct weft_client *client);

/* Dials the first address once the lookup is done. Returns false, with the failure set, if none. */
bool dialer_on_resolved(struct weft_client *client);

/* Retries after a failure: with the next key if the node aborted the handshake, otherwise with the
 * next address. Returns false if none is left. */
bool dialer_retry(struct weft_client *client);

/* Remembers the address that holds the session, to try it first after a connection loss. */
void dialer_on_success(struct weft_client *client);

/* Sets the failure message for a refused attempt. */
void dialer_report_refusal(struct weft_client *client);

/* Handles the client's timer during an attempt. Returns true if the next address is due, because
 * the attempt has been parked or, with the failure set, has timed out. */
bool dialer_on_timer(struct weft_client *client);

/* Makes a parked attempt that has a result the current one. Returns false if there is none, or if a
 * HELLO awaits its answer. */
bool dialer_unpark(struct weft_client *client);

/* Returns whether an attempt at the current server is parked. */
bool dialer_is_pending(const struct weft_client *client);

/* Closes the parked attempts. */
void dialer_drop_parked(struct weft_client *client);

/* Frees the parked attempts with transport_abandon. */
void dialer_abandon_parked(struct weft_client *client);

#endif
