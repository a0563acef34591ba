/* client_events.h - records what happens to a client, for the log, the session's statistics, the
 * recent events and the active traces (tracer.h). It never changes what the client experiences.
 * Memory: allocates nothing; all texts are copied. */
#ifndef WEFT_MESH_SESSIONS_CLIENT_EVENTS_H
#define WEFT_MESH_SESSIONS_CLIENT_EVENTS_H

#include "mesh/sessions/session_table.h"

/* Sets the row's time, and the session's id, principal, name, address and transport. */
void client_events_identify(const struct sessions *sessions, const struct session *session,
                            struct trace_row *row);

/* Like outbox_notice, for a notice about a session, which the line then names. Accepts NULL. */
void client_events_log(const struct sessions *sessions, const struct session *session,
                       enum mesh_notice_code code, const uint64_t values[4],
                       const struct span texts[3]);

/* Hot paths test this before they build a row. */
static inline bool client_events_are_traced(const struct sessions *sessions)
{
    return tracer_is_active(&sessions->tracer);
}

/* Passes an ordinary event to the active traces only. */
void client_events_trace(struct sessions *sessions, const struct session *session,
                         struct trace_row row);

/* Records that an open session has a new connection. how: "new", "resumed" or "moved". */
void client_events_connected(struct sessions *sessions, struct session *session, const char *how);

/* Records the end of that connection; see trace_reason_name. Only the first call counts, so
 * whoever knows the precise reason calls this before it closes the session. */
void client_events_disconnected(struct sessions *sessions, struct session *session, unsigned reason,
                                struct span detail);

/* Records the end of a session that could outlive its connection. */
void client_events_closed(struct sessions *sessions, struct session *session);

/* Logs and records a login or renewal that mesh/auth rejects. `texts` are those of the notice: the
 * principal as it may be shown, the address, and the step or the reason. */
void client_events_login_failed(struct sessions *sessions, struct session *session,
                                enum mesh_notice_code code, const uint64_t values[4],
                                const struct span texts[3]);

/* Returns whether a rejected login without credentials is the dashboard's, which learns in this way
 * that it has to show its form. It then goes unrecorded. */
bool client_events_skip_probe(struct session *login, struct span offered);

/* Records any other REFUSED. `login` is NULL if the HELLO got no slot. */
void client_events_login_refused(struct sessions *sessions, struct session *login,
                                 const struct client_refused *refused);

/* Records a failed call, which is tracer.call if the session has just sent that. */
void client_events_call_failed(struct sessions *sessions, const struct session *session,
                               unsigned code, struct span why);

/* Returns the category in the history for a request that has reached no handler. */
struct request_category client_events_classify_caller(const struct session *caller,
                                                      enum error outcome);

/* Records a refused will, or a write that was denied, perhaps later and by another node. */
void client_events_publish_refused(struct sessions *sessions, const struct session *session,
                                   struct span path, unsigned code, struct span why);

/* Why a session does not get a message. X(NAME, reason, detail) */
#define DROP_LIST(X)                                                                               \
    X(QUEUE_FULL, "queue_full", "the client reads too slowly for QoS 0 (sessions.queue_bytes)")    \
    X(INBOX_FULL, "inbox_full", "the inbox has reached its limit: ")                               \
    X(EXPIRED, "expired", "the message's TTL passed before it could be sent")                      \
    X(MISSED, "missed", "the path's history no longer has these messages")                         \
    X(TOO_LARGE, "too_large", "the message is too large for this client (messages.max_bytes)")     \
    X(NOT_PERMITTED, "not_permitted", "the session lacks the permission read_topic for the path")

enum drop_reason {
#define DROP_ENUM(name, reason, detail) DROP_##name,
    DROP_LIST(DROP_ENUM)
#undef DROP_ENUM
};

struct drop {
    enum drop_reason reason;
    struct span path;  /* empty: several, or not known */
    const char *limit; /* of DROP_INBOX_FULL */
    uint64_t count;    /* 0: one */
};

/* Records messages that the session loses. DROP_NOT_PERMITTED is only traced, because a wide
 * subscription with narrow permissions is normal use. */
void client_events_dropped(struct sessions *sessions, struct session *session, struct drop drop);

/* Records messages that this node drops on their way to a group or to another node. The row has the
 * reason, and the path or the session's id: only its own node knows a session's name. */
void client_events_dropped_in_transit(struct sessions *sessions, struct trace_row row);

/* Records MESH_CLIENT_EVENT. `session` is that of its connection, or NULL. */
void client_events_from_front_end(struct sessions *sessions, struct session *session,
                                  struct span fields);

#endif
