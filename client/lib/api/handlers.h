/* handlers.h - registered handlers: their registrations, and the dispatch of requests.
 * Each request is answered at most once, and occupies a slot until then.
 * Memory: owns the list of handlers. */
#ifndef WEFT_CLIENT_LIB_API_HANDLERS_H
#define WEFT_CLIENT_LIB_API_HANDLERS_H

#include "client/lib/api/concurrency.h"
#include "client/lib/api/serve_options.h"
#include "client/lib/core/nested.h"
#include "client/lib/core/restoration.h"
#include "client/lib/core/slot_table.h"
#include "client/lib/core/timer_heap.h"
#include "client/weft.h"
#include "client/weft_auth.h"
#include "proto/envelope.h"
#include "proto/request.h"

enum { HANDLERS_MAX = 4096 };

/* The presence data that others see of a client in a room. */
struct room_data {
    uint8_t type;
    uint32_t length;
    uint8_t *bytes;
};

/* A handler that the node has withdrawn is registered again until the node accepts it.
 *     NONE -> WAITING <-> SENT */
enum withdrawal {
    WITHDRAWAL_NONE,
    WITHDRAWAL_WAITING, /* for the next attempt */
    WITHDRAWAL_SENT,    /* an attempt is in flight, or has succeeded */
};

/* A registration, which is sent to each new node. Room membership is one, too. */
struct handler {
    enum handler_kind kind;
    char *path;                /* normalized, NUL-terminated; a name for AUTHENTICATION */
    char *keys;                /* sender properties to include; may be empty */
    bool is_shared, is_sticky; /* see struct weft_serve_options */
    uint16_t concurrency;      /* 0: no limit */
    uint16_t occupied;         /* as it was sent last */
    struct limiter *limiter;   /* enforces it; otherwise NULL */
    struct room_data data;     /* of kind ROOM */
    uint64_t number;           /* identifies it while the list changes */
    union {
        weft_request_fn *request; /* of kind REQUEST, DIRECT */
        weft_authenticate_fn *authenticate;
        weft_missing_fn *missing;
    } of;
    weft_registered_fn *registered;
    void *user;
    bool is_stopping;  /* it serves until UNREGISTER is answered; `registered` reports that */
    bool is_stopped;   /* UNREGISTER is answered, but requests still wait in its limiter */
    bool is_draining;  /* stopped by a shutdown: it stays in the list, and reports nothing */
    bool is_at_former; /* during a move, it stops at the former node first */
    bool is_answered;  /* the current node has answered the registration */
    enum weft_error answer;
    char *reason; /* the node's text for a refusal, or NULL */
    struct restoration restoration;
    struct rollout rollout;
    enum withdrawal withdrawal;
    uint32_t pause_ms; /* the upper bound of the last pause between attempts */
};

struct handlers {
    struct handler *items; /* sorted by kind and path */
    uint32_t count;
    /* Lookup cache: the last request's field_cache number (0: invalid) and its handler's index. */
    uint64_t cached_fields;
    uint32_t cached_index;
    uint64_t last_number;
    bool has_stopped;             /* one of them may be is_stopped */
    weft_cancelled_fn *cancelled; /* of weft_watch_cancelled */
    void *cancelled_user;
    uint32_t cancelled_at; /* slot index after the last cancelled request */
};

void handlers_clear(struct handlers *handlers);

/* Add a handler at a path, or remove one. keys may be NULL. The caller sets the handler's kind,
 * callbacks, data and user. They return the errors of weft_handle and weft_unhandle. After an error
 * the data is still the caller's. */
enum weft_error handlers_add(struct weft_client *client, const char *path, const char *keys,
                             struct handler handler);
enum weft_error handlers_remove(struct weft_client *client, enum handler_kind kind,
                                const char *path);

/* Replaces the data of a room that the client is in. Returns the errors of weft_update_room; the
 * data is then still the caller's. */
enum weft_error handlers_update(struct weft_client *client, const char *room,
                                struct room_data data);

/* Returns the handler of that kind at exactly that path, or NULL. */
const struct handler *handlers_find(const struct handlers *handlers, enum handler_kind kind,
                                    struct span path);

/* Returns the path of the handler that has received a request, or NULL if it has been removed. */
const char *handlers_path_of(const struct slot *slot);

/* Registers all handlers at a new node. */
void handlers_register_all(struct weft_client *client);

/* Sends an update for each registration whose `occupied` has changed. */
void handlers_report_occupied(struct weft_client *client);

/* Continues to stop handlers at the current node, after the former one has gone. */
void handlers_on_former_end(struct weft_client *client);

/* Withdraws all handlers for a shutdown. They serve whatever still arrives. Rooms are not left. */
void handlers_drain(struct weft_client *client);

/* Returns whether the node has confirmed the end of all handlers that are stopping. */
bool handlers_are_drained(const struct handlers *handlers);

/* Handles an UNREGISTER of the node: the session may no longer serve that path. */
void handlers_on_unregister(struct weft_client *client, const struct message *message);

/* Returns whether the node has answered the registration of that path, and if so sets *answer.
 * A refusal also sets the last error. */
bool handlers_is_answered(const struct weft_client *client, enum handler_kind kind,
                          const char *path, enum weft_error *answer);

/* Dispatch a REQUEST to its handler, or a CANCEL to the request that it names. */
void handlers_on_request(struct weft_client *client, const struct message *message);
void handlers_on_cancel(struct weft_client *client, uint64_t correlation, bool is_recall);

/* Passes a request that has waited in a limiter to its handler. */
void handlers_start_turn(struct weft_client *client, const struct turn *turn);

/* Removes the stopped handlers whose last waiting request has left, and notifies the program. */
void handlers_end_stopped(struct weft_client *client);

/* Cancels a request or login that no longer needs an answer, and notifies the program. */
void handlers_cancel_slot(struct slot *slot);

/* Schedules that for the deadline, unless the slot's timer is already set. */
void handlers_set_deadline(struct slot *slot, uint64_t timeout_ms);

/* Returns the slot of a request or login that the program is answering, or NULL if no answer can be
 * sent. In that case it no longer counts against its handler's concurrency. */
struct slot *handlers_slot(const struct weft_client *client, uint64_t responder,
                           enum slot_kind kind);

/* Releases that slot once its answer is queued. Returns the result of weft_respond. */
static inline enum weft_error handlers_answered(struct slot_table *slots, struct slot *slot)
{
    if (slot->is_linked)
        nested_cancel_streams(slot);
    if (slot->user != NULL)
        return concurrency_finish(slot);
    slot_table_release(slots, slot);
    return WEFT_OK;
}

#endif
