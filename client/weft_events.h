/* weft_events.h - listeners for the member and session events of the whole mesh. See weft.h for the
 * rules on threads, memory, callbacks and errors. */
#ifndef WEFT_EVENTS_H
#define WEFT_EVENTS_H

#include "weft.h"

#ifdef __cplusplus
extern "C" {
#endif

/* ---- members ---- */

/* What happened to a member, as this session's node sees it. The numbers are those of the wire. */
enum weft_member_happening {
    WEFT_MEMBER_JOINED = 1, /* it became alive; also sent initially for each live member */
    WEFT_MEMBER_SUSPECTED = 2,
    WEFT_MEMBER_REFUTED = 3, /* it was suspected, and is alive */
    WEFT_MEMBER_FAILED = 4,
    WEFT_MEMBER_GONE = 5,     /* it left gracefully */
    WEFT_MEMBER_REPLACED = 6, /* another instance has its name */
};

/* Returns joined, suspected, refuted, failed, left or replaced; for other numbers unknown. */
WEFT_EXPORT const char *weft_member_happening_name(enum weft_member_happening event);

struct weft_member_event {
    enum weft_member_happening event;
    struct weft_text node, zone;
    uint64_t instance; /* of the node; changes with each start */
    uint64_t sequence; /* counts from 1. At 1 again, discard all members: the list restarts */
};

typedef void weft_member_event_fn(struct weft_client *client, const struct weft_member_event *event,
                                  void *user);

/* Whether the node accepted a listener. After an error, such as WEFT_INVALID_FILTER,
 * WEFT_ACCESS_DENIED or WEFT_LIMIT_REACHED, no events are delivered in this session. A listener
 * that an earlier node accepted is retried after a temporary error, such as the last of these. */
struct weft_listening {
    enum weft_error error;
    struct weft_text text; /* human-readable; may be empty */
    uint32_t line, column; /* of the error in a filter, from 1 */
};

/* Reports the node's reply: after weft_listen_.., at each new node, and if the node later ends the
 * listener. After an error you can listen again. */
typedef void weft_listening_fn(struct weft_client *client, const struct weft_listening *listening,
                               void *user);

/* Listens to members until weft_unlisten_members. The library restores the listener at each new
 * node. It starts with WEFT_MEMBER_JOINED for each live member. `listening` may be NULL. Returns
 * WEFT_OK, WEFT_HANDLER_CONFLICT (already listening), WEFT_INVALID_ARGUMENT, WEFT_LIMIT_REACHED or
 * WEFT_SESSION_CLOSED. */
WEFT_EXPORT enum weft_error weft_listen_members(struct weft_client *client,
                                                weft_member_event_fn *callback,
                                                weft_listening_fn *listening, void *user);

/* Stops listening to members; no further event is delivered. Returns WEFT_OK, WEFT_INVALID_ARGUMENT
 * (not listening) or WEFT_LIMIT_REACHED (still listening). */
WEFT_EXPORT enum weft_error weft_unlisten_members(struct weft_client *client);

/* ---- sessions ---- */

/* What happened to a session, anywhere in the mesh. The numbers are those of the wire. */
enum weft_session_happening {
    WEFT_SESSION_OPENED = 1,       /* also sent initially for each matching session */
    WEFT_SESSION_UPDATED = 2,      /* properties that you asked for have changed */
    WEFT_SESSION_WENT_AWAY = 3,    /* its client is disconnected; the session waits for it */
    WEFT_SESSION_CAME_BACK = 4,    /* its client is connected again */
    WEFT_SESSION_ENDED = 5,        /* see reason */
    WEFT_SESSION_ENTERED = 6,      /* it existed, and matches the filter from now on */
    WEFT_SESSION_LEFT = 7,         /* it exists, and no longer matches */
    WEFT_SESSION_UNREACHABLE = 8,  /* its node is lost */
    WEFT_SESSION_REACHABLE = 9,    /* its node is back, and still has it */
    WEFT_SESSION_FAILED_OVER = 10, /* it continues at another node */
    WEFT_SESSION_GONE = 11,        /* its node did not come back in time; it has probably ended */
};

/* Returns opened, updated, disconnected, reconnected, closed, entered, left, unreachable,
 * reachable, failed_over or gone; for other numbers unknown. */
WEFT_EXPORT const char *weft_session_happening_name(enum weft_session_happening event);

struct weft_session_event {
    enum weft_session_happening event;
    struct weft_session_id session;
    struct weft_text node, zone;   /* that hosts it */
    uint64_t instance;             /* of that node */
    uint64_t sequence;             /* from 1, also at each new node; 0: see below */
    uint8_t state;                 /* enum weft_session_state; 3: closed */
    enum weft_close_reason reason; /* of ENDED; 0: not known */
    bool is_resync;                /* events of this session before this one may be missing */
    struct weft_rows properties;   /* those that you asked for, while it exists; for
                                      weft_next_property */
};

typedef void weft_session_event_fn(struct weft_client *client,
                                   const struct weft_session_event *event, void *user);

/* Listens to the sessions of the whole mesh that match a filter, until weft_unlisten_sessions. The
 * library restores the listener at each new node. It starts with WEFT_SESSION_OPENED for each
 * matching session. For one that ended or stopped matching while the listener was away, it then
 * reports WEFT_SESSION_ENDED or WEFT_SESSION_LEFT, with sequence 0 and no node.
 *   filter     `all` for all sessions
 *   keys       the properties that events have, as in weft_get_properties; NULL: all
 *   listening  reports whether the node accepts the filter; may be NULL
 * Returns the same errors as weft_listen_members. */
WEFT_EXPORT enum weft_error weft_listen_sessions(struct weft_client *client, const char *filter,
                                                 const char *keys, weft_session_event_fn *callback,
                                                 weft_listening_fn *listening, void *user);

/* Stops listening to sessions. Returns the same as weft_unlisten_members. */
WEFT_EXPORT enum weft_error weft_unlisten_sessions(struct weft_client *client);

#ifdef __cplusplus
}
#endif

#endif
