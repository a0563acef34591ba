/* rooms.h - presence: watches rooms and reports only changes, also across reconnects.
 *
 *     LISTEN -> parts of a list -> is_last: diffed against the reported state -> events
 *            -> changes: diffed at once; between the parts of a list they belong to it
 *
 * Entering a room is a registration: see handlers.h.
 * Memory: for each user of a watched room its name, its data and about 100 bytes. */
#ifndef WEFT_CLIENT_LIB_API_ROOMS_H
#define WEFT_CLIENT_LIB_API_ROOMS_H

#include "client/lib/core/path_map.h"
#include "client/lib/core/restoration.h"
#include "client/lib/core/timer_heap.h"
#include "client/weft_events.h"
#include "client/weft_rooms.h"
#include "proto/event.h"

enum { ROOMS_WATCHED_MAX = 256 }; /* the node's limit per session */

struct watched_user {
    const struct path_entry *name; /* the principal, or NUL and the session of an anonymous one */
    struct session_id session;
    uint32_t sessions, sessions_reported; /* sessions 0: gone */
    uint32_t list;                        /* the last one that had the user */
    uint64_t leaves_ns;                   /* when the departure is reported; 0: present */
    bool is_reported, is_changed;         /* is_changed: the data differs from that reported */
    uint8_t type;
    uint32_t data_bytes;
    uint8_t *data;
};

struct watched_room {
    struct timer timer; /* must be first; fires for the next delayed departure */
    struct weft_client *client;
    struct watched_room *next;
    uint64_t id; /* identifies it while callbacks may end it */
    char *path;
    uint32_t settle_ms;
    weft_room_event_fn *callback;
    weft_listening_fn *listening;
    void *user;
    uint64_t number; /* of the slot of its LISTEN; 0: none was sent in this session */
    struct restoration restoration;

    struct path_map names; /* each value is an index into users, from 1 */
    struct watched_user *users;
    size_t capacity;
    uint32_t count;
    uint32_t list;     /* counts the node's lists */
    bool is_building;  /* the last part of a list has not come yet */
    bool is_listed;    /* a list was reported; only changes follow */
    uint64_t grace_ns; /* until then, users missing from a list may still return */
};

struct rooms {
    struct watched_room *first;
    uint32_t count;
    uint64_t last_id;
};

/* Watches all rooms at a new node. */
void rooms_resubscribe(struct weft_client *client);

/* Applies an EVENT of a room and reports the changes to the program. */
void rooms_on_event(struct weft_client *client, const struct event *event, struct span users);

/* Ends all watching. */
void rooms_clear(struct weft_client *client);

#endif
