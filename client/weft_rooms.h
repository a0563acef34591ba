/* weft_rooms.h - presence: who is in a chat, a game or a document. See weft.h for the rules on
 * threads, memory, callbacks and errors.
 *
 * A room is a path, such as `chat/7`. It exists while it has users. Its membership is replicated to
 * every node, and stays correct when connections or nodes are lost. A user with several sessions in
 * a room is one user there. Each anonymous session is a separate user.
 *
 *     static void on_event(struct weft_client *client, const struct weft_room_event *event, ..)
 *     {
 *         struct weft_rows users = event->users;
 *         struct weft_user_row user;
 *         while (weft_next_user(&users, &user))
 *             printf("%s %.*s\n", weft_room_happening_name(event->event),
 *                    (int)user.principal.bytes, user.principal.data);
 *     }
 *
 *     struct weft_value mood = weft_json("{\"mood\":\"busy\"}");
 *     weft_enter_room(client, "chat/7", &mood, NULL, NULL);
 *     weft_watch_room(client, "chat/7", 0, on_event, NULL, NULL); */
#ifndef WEFT_ROOMS_H
#define WEFT_ROOMS_H

#include "weft.h"
#include "weft_events.h"

#ifdef __cplusplus
extern "C" {
#endif

/* ---- membership ---- */

/* Enters a room until weft_leave_room. The library re-enters it at each new node, which causes no
 * event.
 *   data        what others see beside the user's name; NULL: nothing. Room, name and data have 490
 *               bytes at most
 *   registered  gets the node's reply; may be NULL. WEFT_ACCESS_DENIED can also come later, if
 *               the session loses its permission
 * Returns WEFT_OK, WEFT_HANDLER_CONFLICT (it is in the room: weft_update_room), WEFT_INVALID_PATH,
 * WEFT_INVALID_ARGUMENT, WEFT_LIMIT_REACHED or WEFT_SESSION_CLOSED. */
WEFT_EXPORT enum weft_error weft_enter_room(struct weft_client *client, const char *room,
                                            const struct weft_value *data,
                                            weft_registered_fn *registered, void *user);

/* Changes the presence data. The node allows a burst of 64 changes per session, then one a second;
 * use topics for more frequent changes. Returns the same as weft_enter_room, and
 * WEFT_INVALID_ARGUMENT if the client is not in the room. */
WEFT_EXPORT enum weft_error weft_update_room(struct weft_client *client, const char *room,
                                             const struct weft_value *data);

/* Leaves a room. Returns WEFT_OK, also if the client was not in it; WEFT_INVALID_PATH or
 * WEFT_LIMIT_REACHED. */
WEFT_EXPORT enum weft_error weft_leave_room(struct weft_client *client, const char *room);

/* ---- watching a room ---- */

enum weft_room_happening {
    /* All users: sent first, and when a room that was too large can be listed again. With a count
     * but no users, the room is too large to list. */
    WEFT_ROOM_LIST = 1,
    WEFT_ROOM_ENTERED = 2, /* these users entered */
    WEFT_ROOM_UPDATED = 3, /* their data or number of sessions has changed */
    WEFT_ROOM_LEFT = 4,    /* these users left; the rows have their last data */
};

/* Returns the lower-case name, such as "entered"; "unknown" for others. */
WEFT_EXPORT const char *weft_room_happening_name(enum weft_room_happening event);

struct weft_room_event {
    struct weft_text room;
    enum weft_room_happening event;
    struct weft_rows users; /* for weft_next_user */
    uint32_t count;         /* users in the room, after this event */
};

/* What weft_next_user fills in. */
struct weft_user_row {
    struct weft_text principal;     /* empty: anonymous */
    struct weft_session_id session; /* only of an anonymous one */
    uint32_t sessions;              /* of this user in the room */
    struct weft_value data;         /* the most recent */
    uint64_t reserved[4];
};

/* What weft_next_room fills in. */
struct weft_room_row {
    struct weft_text room;
    uint32_t users;
    uint64_t reserved[4];
};

/* Read the next row, as the functions in weft_rows.h do. */
WEFT_EXPORT bool weft_next_user(struct weft_rows *rows, struct weft_user_row *row);
WEFT_EXPORT bool weft_next_room(struct weft_rows *rows, struct weft_room_row *row);

typedef void weft_room_event_fn(struct weft_client *client, const struct weft_room_event *event,
                                void *user);

/* Reports who is in the room, then each change, until weft_unwatch_room. The client need not be in
 * the room. After a reconnect or failover, only the differences are reported.
 *   settle_ms  delays each WEFT_ROOM_LEFT; a user who returns in time causes no event
 *   listening  gets the reply of this and each new node, and is called if the session loses its
 *              permission; may be NULL
 * A second call for the same room replaces the first, and starts with a list again. Returns
 * WEFT_OK, WEFT_INVALID_PATH, WEFT_INVALID_ARGUMENT, WEFT_LIMIT_REACHED or WEFT_SESSION_CLOSED. */
WEFT_EXPORT enum weft_error weft_watch_room(struct weft_client *client, const char *room,
                                            uint32_t settle_ms, weft_room_event_fn *callback,
                                            weft_listening_fn *listening, void *user);

/* Stops watching; no further event is delivered. Returns the same as weft_leave_room. */
WEFT_EXPORT enum weft_error weft_unwatch_room(struct weft_client *client, const char *room);

/* ---- queries ---- */

/* Lists the users of a room: in `rows`, for weft_next_user; in `total`, how many. In a large room
 * the rows have only some of them. Arguments and errors are those of the commands in weft.h. */
WEFT_EXPORT enum weft_error weft_room_users(struct weft_client *client, const char *room,
                                            uint32_t timeout_ms, weft_result_fn *callback,
                                            void *user);

/* Counts the users of a room: in `total`. */
WEFT_EXPORT enum weft_error weft_room_count(struct weft_client *client, const char *room,
                                            uint32_t timeout_ms, weft_result_fn *callback,
                                            void *user);

/* Lists rooms: in `rows`, for weft_next_room, those with most users first; in `total`, how many.
 *   selector  which rooms; NULL: all that the session may view
 *   limit     maximum rows; 0: 100 */
WEFT_EXPORT enum weft_error weft_rooms(struct weft_client *client, const char *selector,
                                       uint32_t limit, uint32_t timeout_ms,
                                       weft_result_fn *callback, void *user);

/* Blocking variants. They never return NULL. If nothing could be sent, `error` is the error of the
 * asynchronous call. */
WEFT_EXPORT const struct weft_result *weft_room_users_wait(struct weft_client *client,
                                                           const char *room, uint32_t timeout_ms);
WEFT_EXPORT const struct weft_result *weft_room_count_wait(struct weft_client *client,
                                                           const char *room, uint32_t timeout_ms);
WEFT_EXPORT const struct weft_result *weft_rooms_wait(struct weft_client *client,
                                                      const char *selector, uint32_t limit,
                                                      uint32_t timeout_ms);

#ifdef __cplusplus
}
#endif

#endif
