/* event_subscriptions.h - local sessions' subscriptions to session events from all nodes. Each is
 * one LISTEN and an entry in this node's directory log, so every node learns of it, requests its
 * filter, and sends events (event_sender.h).
 * Memory: a fixed table; filters and snapshots are in MEMORY_TABLES. */
#ifndef WEFT_MESH_EVENTS_EVENT_SUBSCRIPTIONS_H
#define WEFT_MESH_EVENTS_EVENT_SUBSCRIPTIONS_H

#include "mesh/base/records.h"
#include "mesh/events/event_receiver.h"
#include "mesh/events/events.h"

enum {
    EVENT_SUBSCRIPTIONS_MAX = 256, /* on a node; a session has one */
    /* In the mesh. Each change of a session is compared with each of them: 100 us at 1,024. */
    EVENT_SUBSCRIPTIONS_MESH_MAX = 1024,
    /* Sessions in all snapshots of a node: 100 MiB. */
    EVENT_SUBSCRIPTIONS_SEEN_MAX = 1 << 20,
};

struct event_subscription {
    struct record record;
    bool is_over;     /* its client got ERROR; event_subscriptions_update releases it */
    uint32_t session; /* slot */
    struct session_id listener;
    uint64_t correlation; /* LISTEN's */
    uint64_t number;      /* among all LISTENs of this node */
    uint64_t sequence;    /* of the last event to the client */
    uint8_t *text;        /* filter, then keys */
    uint32_t filter_bytes, keys_bytes;
    struct event_snapshot snapshot; /* the client's view */
    struct event_feed *feeds;       /* one for each node that hosts sessions */
};

struct event_subscriptions {
    struct records *records; /* of struct event_subscription */
    uint32_t seen;           /* sessions in all snapshots */
    size_t retained_bytes;   /* of the properties in all snapshots */
    uint64_t numbers;        /* given so far */
};

bool event_subscriptions_init(struct event_service *events); /* false: no memory */
void event_subscriptions_clear(struct event_service *events);

/* Handles LISTEN to sessions, which replaces an earlier one, and replies DONE or ERROR. */
void event_subscriptions_listen(struct event_service *events, struct session *session,
                                uint64_t correlation, const struct listen *listen);

/* Ends the session's subscription, if it has one. */
void event_subscriptions_forget(struct event_service *events, const struct session *session);

/* Returns the session's subscription, or NULL. */
struct event_subscription *event_subscriptions_find(const struct event_service *events,
                                                    const struct session *session);

/* Ends a subscription that cannot continue. Its client gets ERROR, and no event after it. */
void event_subscriptions_fail(struct event_service *events, struct event_subscription *subscription,
                              enum error code, const char *text);

/* Handles EVENT from any node, including this one. An error is a protocol violation. */
enum error event_subscriptions_event(struct event_service *events, uint64_t instance,
                                     const struct event *event, struct span items);

/* Releases the failed subscriptions. Called between two inputs, when no feed is running. */
void event_subscriptions_update(struct event_service *events);
void event_subscriptions_node_joined(struct event_service *events, uint64_t instance);
void event_subscriptions_node_gone(struct event_service *events, uint64_t instance);

void event_subscriptions_check(const struct event_service *events);

/* Returns whether the session listens to sessions. */
bool event_subscriptions_has(struct event_service *events, const struct session *session);

#endif
