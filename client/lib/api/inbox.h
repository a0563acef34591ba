/* inbox.h - receives emitted messages: deduplicates, holds, delivers and acknowledges them.
 * Memory: the held messages, about 50 bytes per unsettled level 2 position, and during a migration
 * and for 30 s after it the identities of up to 262,144 messages. */
#ifndef WEFT_CLIENT_LIB_API_INBOX_H
#define WEFT_CLIENT_LIB_API_INBOX_H

#include "client/lib/core/path_map.h"
#include "client/lib/core/slot_table.h"
#include "client/weft_emit.h"
#include "proto/emit.h"
#include "proto/message.h"

struct inbox_held;

/* A DELIVER whose callbacks are running. */
struct inbox_delivery {
    const struct emit_delivery *fields;
    struct span body;
    uint32_t generation; /* of the inbox that it came from */
    enum slot_route route;
    uint64_t receipt, receipt_tag; /* the last result of weft_manual_ack, and its subscription */
};

struct inbox {
    struct inbox_delivery *delivery; /* NULL: none */
    struct span principal;           /* of the message whose callbacks are running */
    uint32_t generation; /* counts the session's inboxes; level 2 keys have the same lifetime */
    struct emit_ack run; /* consecutive positions whose ACK is not queued yet; position 0: none */
    enum slot_route run_route;
    uint64_t run_ns;
    uint64_t last_job; /* the highest acknowledged position of a group's level 2 message, or 0 */
    size_t owed;       /* stubs that are still due for ACKs that an earlier node may have lost */
    struct path_map received; /* level 2 positions that were delivered, until their stub */
    /* Paths that the former node has retained, with the last claim that received them (I3). */
    struct path_map overtaken;
    struct inbox_held *first, *last;
    size_t held_bytes;
    bool is_releasing;       /* inbox_release is due, or an exception has interrupted it */
    bool has_overflowed;     /* this migration holds no more */
    struct path_map seen[2]; /* identities delivered during a migration; the newer ones first */
    uint64_t seen_ns;
    uint32_t former_generation; /* of the inbox at the former node of a migration */
    /* Deliveries whose acknowledgement the program has taken over (I4). */
    struct path_map deferred; /* each value counts the subscriptions that have not finished */
    struct path_map offered;  /* those that the current node has sent */
    struct path_map finished; /* those that are acknowledged when the node sends them again */
};

void inbox_clear(struct inbox *inbox);

/* Continues after a WELCOME.
 *   is_same_node  message numbers continue, so ACKs that are not queued yet stay valid
 *   is_kept       the node has the same inbox as before */
void inbox_on_open(struct inbox *inbox, bool is_same_node, bool is_kept);

/* Handles DELIVER; a closing client only acknowledges stubs and repeats. A callback may have
 * destroyed the client. */
void inbox_on_deliver(struct weft_client *client, const struct message *message);

/* Deliver an UPDATE, with its whole value, or a topic's removal to the subscriptions to emitted
 * messages. Return whether one of them matches. A callback may have destroyed the client. */
bool inbox_on_update(struct weft_client *client, const struct topic_update *fields,
                     const struct weft_topic_value *topic, bool is_mergeable);
bool inbox_on_removal(struct weft_client *client, struct span path);

/* Delivers the held messages that no longer have to wait. A callback may destroy the client. */
void inbox_release(struct weft_client *client);

/* Withholds the ACK of the running delivery until inbox_finish. Returns a copy of the message,
 * which the caller frees, or NULL without memory. */
struct inbox_held *inbox_defer(struct weft_client *client);

/* Ends one inbox_defer; the last one of a message acknowledges it.
 *   is_processed  false: its subscription has ended */
void inbox_finish(struct weft_client *client, const struct inbox_held *copy, bool is_processed);

/* Returns a deferred message as a redelivery, and its sender. Both point into the copy. */
struct weft_emitted inbox_repeat(const struct inbox_held *copy, struct span *principal);

/* Queues the pending ACK, of which there must be one. */
void inbox_send_ack(struct weft_client *client);

/* Returns the level 2 messages that are still in transit to their groups. Call it after the last
 * ACK. A session that detaches keeps its other messages, and those that no member takes. */
void inbox_decline_unread(struct weft_client *client, bool detaches);

#endif
