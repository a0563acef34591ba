/* session.h - the session state machine: connect, handshake, resume, failover and graceful
 * close. */
#ifndef WEFT_CLIENT_LIB_SESSION_SESSION_H
#define WEFT_CLIENT_LIB_SESSION_SESSION_H

#include "client/lib/net/tcp_stream.h"
#include "client/weft.h"
#include "proto/envelope.h"

/* Picks the next node and sets the time to dial it: now, or after a pause. */
void session_begin(struct weft_client *client);

/* Handles the client's timer according to its state. */
void session_on_timer(struct weft_client *client);

/* Continues connecting if the server's name has been resolved. */
void session_on_resolved(struct weft_client *client);

/* Continues with a parked connection attempt, if one has a result. */
void session_poll_parked(struct weft_client *client);

/* Sends HELLO over a connection that has just come up. */
void session_send_hello(struct weft_client *client);

/* Handle WELCOME, REFUSED and GOODBYE. Afterwards the client may be closed, reconnecting or
 * destroyed. */
void session_on_welcome(struct weft_client *client, const struct message *message);
void session_on_refused(struct weft_client *client, const struct message *message);
void session_on_goodbye(struct weft_client *client, const struct message *message);

/* Drops the connection after a malformed frame. */
void session_on_invalid_frame(struct weft_client *client);

/* Handles a refused or lost connection: retries with another key or node. */
void session_on_connection_lost(struct weft_client *client);

/* Graceful close. The client flushes its queue, sends GOODBYE and waits for the node's. If it
 * closed earlier, replies in transit would reset the connection and discard unsent data. */

struct session_close {
    uint64_t until_ns;   /* deadline; 0: the default of session.c */
    uint64_t goodbye_ns; /* when GOODBYE is sent at the latest; 0: it has been sent */
    bool is_begun;       /* by session_close */
    bool is_final;       /* the node's last message shows that reconnecting is of no use */
    uint32_t idle_ms;    /* time without progress while this process ran */
    bool ignores_idle;   /* wait until the deadline even without progress */
    bool is_delivered;   /* the node has all that was queued */
    bool has_lost_emits; /* a failover has dropped unconfirmed messages of level 0 */
    struct traffic seen; /* at the last poll */
};

/* Closes the session at the program's request. Unless the client is CLOSED on return, it ends in a
 * later progress call. A callback may have destroyed it. */
void session_close(struct weft_client *client);

/* Polls the connection of a closing client, and may free the client. */
void session_close_poll(struct weft_client *client);

/* Ends all calls with that outcome and frees all other slots; with only_lost, just SLOT_LOST ones.
 * Stops if a callback destroys the client. An already destroyed client gets no callbacks. */
void session_end_calls(struct weft_client *client, enum weft_error outcome, bool only_lost);

#endif
