/* handler_queue.h - the logins of this node that wait for a free authentication handler, in one
 * queue for each step, and a window for each handler: how many of them it may have at once. The
 * handler's node sets the window (login_slots.h). Transports and addresses take turns.
 * Memory: fixed tables inside struct auth, valid when zeroed. */
#ifndef WEFT_MESH_AUTH_HANDLER_QUEUE_H
#define WEFT_MESH_AUTH_HANDLER_QUEUE_H

#include "mesh/auth/pending_logins.h"
#include "proto/authentication.h"

/* Beyond so many handlers with logins of this node, only the handler's node limits them. */
enum { HANDLER_WINDOWS_MAX = 128 };

struct handler_window {
    struct session_id handler;
    uint64_t instance;
    uint32_t rule;
    uint32_t sent; /* logins that wait for it */
    /* As last reported, in the fields of struct decision: */
    uint32_t size, concurrency, latency_ms, patience_ms;
    uint64_t returned_ns; /* when its node last returned a login; 0: never */
    uint64_t used_ns;
};

struct handler_windows {
    uint32_t count;
    struct handler_window all[HANDLER_WINDOWS_MAX];
};

struct handler_queue {
    struct list waiting;
    uint64_t latency_ns;   /* moving average of what the handlers that decide report */
    uint64_t shed_ns;      /* when a login last found no handler in time; 0: never */
    uint64_t queued, shed; /* totals */
    bool served_guest;     /* the last turn was that of a login with may_be_program */
};

/* Returns the window of a step's handler, or NULL if it has none. O(windows). */
struct handler_window *handler_queue_find_window(struct handler_windows *windows, uint32_t rule,
                                                 struct session_id handler, uint64_t instance);

/* Returns that window, which may be new and replace an idle one. NULL: all are in use. */
struct handler_window *handler_queue_open_window(struct handler_windows *windows,
                                                 const struct login *login,
                                                 const struct context *context);

/* Applies a report of the handler's node. A decision without one changes nothing. */
void handler_queue_apply_report(struct handler_window *window, const struct decision *report,
                                uint64_t now_ns);

/* Returns whether the handler may get the login, and has the time to decide it. */
bool handler_queue_has_room(const struct handler_window *window, const struct login *login,
                            const struct context *context);

/* Returns whether the handler was full a moment ago, probably with the logins of other nodes. */
bool handler_queue_is_crowded(const struct handler_window *window, uint64_t now_ns);

/* Returns whether the step has shed a login in the last few seconds. */
bool handler_queue_is_overloaded(const struct handler_queue *queue, uint64_t now_ns);

/* Returns whether the login has too little time left for a decision. */
bool handler_queue_is_too_late(const struct handler_queue *queue, const struct login *login,
                               const struct context *context);

/* The logins to try, in this order. One may find no handler where a later one does. */
enum handler_queue_pick {
    HANDLER_QUEUE_ANY,       /* the one whose turn it is */
    HANDLER_QUEUE_FIRST_TRY, /* the same among those that exclude no handler */
    HANDLER_QUEUE_OLDEST,    /* the first of those that may exceed a window */
    HANDLER_QUEUE_PICKS,
};

/* Returns a login that has time left, without removing it, or NULL. O(waiting logins). */
struct login *handler_queue_next(const struct handler_queue *queue,
                                 const struct pending_logins *logins, const struct context *context,
                                 enum handler_queue_pick pick);

#endif
