/* keepalive.h - heartbeat: pings an idle node and detects dead connections. The clients of a
 * context share liveness, so none pings while another receives from the same node. */
#ifndef WEFT_CLIENT_LIB_SESSION_KEEPALIVE_H
#define WEFT_CLIENT_LIB_SESSION_KEEPALIVE_H

#include "client/lib/net/tcp_stream.h"

struct client_hello;
struct weft_client;

enum {
    /* Idle time before a PING; the node times out after half as long again. The cluster declares it
     * dead after 2 s and keeps its sessions for 60 s. The pings of 10,000 clients in as many
     * processes cost a node 5 % of a core. */
    KEEPALIVE_IDLE_MS = 5000,

    KEEPALIVE_ALONE_MS = 60000, /* if there is no other address to fail over to */

};

struct keepalive {
    bool is_pinged;       /* a PING is unanswered */
    bool is_failing_over; /* the last node timed out */
    struct traffic seen;  /* at the last check */
};

/* Sets `ping_interval_s`, so that the client's will waits until it has noticed a silent node. */
void keepalive_fill_hello(const struct weft_client *client, struct client_hello *hello);

/* Restarts the idle timer, when the session opens or a PONG arrives. */
void keepalive_begin(struct weft_client *client);

/* Handles the timer of an open session. Returns true if the node has timed out. */
bool keepalive_on_timer(struct weft_client *client);

#endif
