/* event_receiver.h - turns one node's stream of session events into events for one client. A feed
 * follows that stream for one subscription, and compares each event with the client's snapshot, so
 * duplicates are harmless. After a gap the stream restarts, and the comparison finds the
 * differences.
 *
 *     REQUESTED --last slice--> LIVE --gap, full queue, other epoch--> LAGGING
 *     REQUESTED --no space for the next slice--> FULL --space--> REQUESTED
 *     LAGGING --space--> REQUESTED (a new epoch)
 *     any --event_receiver_lost--> LOST --event_receiver_begin--> REQUESTED
 *
 * Memory: one record per subscription and node, in MEMORY_TABLES. */
#ifndef WEFT_MESH_EVENTS_EVENT_RECEIVER_H
#define WEFT_MESH_EVENTS_EVENT_RECEIVER_H

#include "mesh/events/event_snapshot.h"
#include "mesh/events/events.h"
#include "mesh/node/retry.h"
#include "proto/event.h"

struct event_subscription;

enum event_feed_state {
    FEED_REQUESTED, /* LISTEN was sent; a slice of the matching sessions is awaited */
    FEED_FULL,      /* the client's queue needs space before the next slice */
    FEED_LIVE,      /* all slices are there; events follow */
    FEED_LAGGING,   /* events were missed; restarts when the client's queue has space */
    FEED_LOST,      /* the node is lost */
};

/* The event that an incremental sweep sends for each of the feed's sessions. */
enum event_feed_sweep {
    FEED_SWEEP_NONE,
    FEED_SWEEP_UNSEEN, /* those that the last slices did not contain have left or closed */
    FEED_SWEEP_UNREACHABLE,
    FEED_SWEEP_GONE
};

struct event_feed {
    struct deadline deadline;
    struct event_feed *next; /* of the same subscription */
    struct event_subscription *subscription;
    uint64_t instance; /* the node's */
    enum event_feed_state state;
    enum event_feed_sweep sweep;
    uint32_t swept;                      /* number in the snapshot where the sweep continues */
    bool is_gone_sent;                   /* LOST for so long that its sessions were reported gone */
    struct event_snapshot_list sessions; /* of this node, as the client knows them */
    uint32_t epoch, slice;               /* of the stream; slice: the one awaited */
    uint64_t sequence;                   /* of the last event of the epoch */
    struct retry request;                /* the last LISTEN */
    uint32_t timeouts;                   /* of slices, since it was last LIVE */
    uint64_t lost_ns;
    uint8_t name_bytes, zone_bytes; /* the node's, for events after it is lost */
    char name[NAME_BYTES_MAX], zone[NAME_BYTES_MAX];
};

/* Returns the feed of that live node, creating it if necessary. NULL: no memory. */
struct event_feed *event_receiver_get(struct event_service *events,
                                      struct event_subscription *subscription, uint64_t instance);

/* Returns the feed of that node, or NULL. */
struct event_feed *event_receiver_find(const struct event_subscription *subscription,
                                       uint64_t instance);

/* Restarts the stream, with the next epoch: sends LISTEN for slice 0. */
void event_receiver_begin(struct event_service *events, struct event_feed *feed);

/* Handles the node's EVENT. Malformed items restart the stream and are a protocol violation. */
enum error event_receiver_event(struct event_service *events, struct event_feed *feed,
                                const struct event *event, struct span items);

/* Reports a lost node's sessions as unreachable, and later as gone, unless they fail over. */
void event_receiver_lost(struct event_service *events, struct event_feed *feed);

/* Frees all feeds of the subscription. The caller clears the snapshot. */
void event_receiver_clear(struct event_service *events, struct event_subscription *subscription);

#endif
