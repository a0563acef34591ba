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

/* Replaces the advertised addresses by these groups of node_address, unless there are none, as over
 * a WebSocket. */
void session_learn_addresses(struct weft_client *client, struct span addresses);

/* Closes the session at the program's request: sends what is queued, then GOODBYE. */
void session_close(struct weft_client *client);

/* Marks the client as closed by the program, and notifies it. */
void session_on_closed(struct weft_client *client);

/* Graceful close. The client flushes its queue, sends GOODBYE and waits for the node's. If it
 * closed earlier, replies in transit would reset the connection and discard unsent data. */

struct session_close {
    uint64_t until_ns;   /* deadline; 0: the default of session.c */
    uint32_t idle_ms;    /* time without progress while this process ran */
    bool ignores_idle;   /* wait until the deadline even without progress */
    bool is_delivered;   /* the node has all that was queued */
    struct traffic seen; /* at the last poll */
};

/* Sends GOODBYE in an open session. Returns false if the connection can be closed now. Otherwise
 * the client is CLOSING and ends in a later progress call; it may be destroyed on return. */
bool session_close_begin(struct weft_client *client);

/* Poll a closing client, and handle its timer. Both may free it. */
void session_close_poll(struct weft_client *client);
void session_close_on_timer(struct weft_client *client);

/* Ends all calls with that outcome and frees all other slots; with only_lost, just SLOT_LOST ones.
 * Stops if a callback destroys the client. An already destroyed client gets no callbacks. */
void session_end_calls(struct weft_client *client, enum weft_error outcome, bool only_lost);

/* Records which properties of HELLO the node dropped, from the bitmap in WELCOME. */
void session_store_dropped(struct weft_client *client, struct span bits);

#endif
