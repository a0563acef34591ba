/* events.h - listeners for member and session events, renewed at each new node.
 * Memory: a slot for each LISTEN; owns copies of filter and keys. */
#ifndef WEFT_CLIENT_LIB_API_EVENTS_H
#define WEFT_CLIENT_LIB_API_EVENTS_H

#include "client/lib/core/restoration.h"
#include "client/weft_events.h"
#include "proto/envelope.h"

enum { LISTENING_MEMBERS, LISTENING_SESSIONS, LISTENINGS };

struct listening {
    bool is_wanted;
    bool is_refused; /* or ended, by the current node; another listener can replace it */
    weft_member_event_fn *members; /* one of the two is set */
    weft_session_event_fn *sessions;
    weft_listening_fn *changed;
    void *user;
    char *filter, *keys; /* of sessions */
    uint64_t number;     /* of the slot of its LISTEN; 0: none was sent in this session */
    struct restoration restoration;
};

/* Sends LISTEN for every listener and watched room to a new node. */
void events_resubscribe(struct weft_client *client);

/* Restarts the listeners at the same node, after events were lost with the connection. */
void events_restart(struct weft_client *client);

/* Delivers an EVENT to its callback, unless that listener has ended. */
void events_on_event(struct weft_client *client, const struct message *message);

/* Removes all listeners. */
void events_clear(struct weft_client *client);

#endif
