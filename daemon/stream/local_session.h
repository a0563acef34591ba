/* local_session.h - an in-process client session, for front ends that translate another protocol
 * into weft's. To the core it is a client like any other, and counts against sessions.max.
 *
 *     OPENING --WELCOME--> OPEN --GOODBYE, or local_session_close--> ENDED
 *         \--REFUSED----------------------------------------------^
 *
 * Memory: one block, which the thread frees after the session has ended, and the frames that a
 * blocked front end has not taken. */
#ifndef WEFT_DAEMON_STREAM_LOCAL_SESSION_H
#define WEFT_DAEMON_STREAM_LOCAL_SESSION_H

#include "daemon/stream/core_link.h"
#include "proto/client.h"
#include "proto/kind.h"

struct local_session;

/* A message from the core. */
struct local_delivery {
    struct message message;
    uint64_t sequence; /* for local_session_acknowledge */
    /* Deliveries with the same nonzero payload_id and index have the same bytes, so a front end
     * can translate them once for all its sessions. */
    uint64_t payload_id;
    unsigned index;
    bool is_last; /* of its frame: the time to flush output */
};

struct local_session_handler {
    void (*opened)(void *user, const struct message *welcome);
    void (*receive)(void *user, const struct local_delivery *delivery);
    /* The last call, unless the front end closes the session first. It must forget the session. */
    void (*ended)(void *user, enum error code, struct span errmsg);
    /* Optional. While it returns true, frames wait, and the core conflates what follows them. */
    bool (*is_blocked)(void *user);
};

struct local_session_options {
    enum mesh_transport transport;
    const union socket_address *address; /* of the client */
    const struct client_hello *hello;
    struct span cookie; /* credentials that count if HELLO has none; may be empty */
    const struct local_session_handler *handler;
    void *user;
};

/* Logs in. Returns NULL without memory. */
struct local_session *local_session_open(struct io_context *io,
                                         const struct local_session_options *options);

/* Sends a message once the session is open. Returns the correlation of its response, which is
 * unique in this thread; 0 without memory. */
uint64_t local_session_send(struct local_session *session, enum kind kind,
                            const struct schema *schema, const void *fields, struct span body);

/* Cancels a request. */
void local_session_cancel(struct local_session *session, uint64_t correlation);

/* Reports how much of a request's streamed response was consumed. Returns false without memory. */
bool local_session_consumed(struct local_session *session, uint64_t correlation, uint64_t offset);

/* Acknowledges all deliveries up to that sequence number. The core sends at most 8,192 that are not
 * acknowledged. */
void local_session_acknowledge(struct local_session *session, uint64_t sequence);

/* Delivers the frames that waited. Call it when `is_blocked` has become false. */
void local_session_resume(struct local_session *session);

/* Ends the session without a further callback. Safe inside a callback. */
void local_session_close(struct local_session *session);

#endif
