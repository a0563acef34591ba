/* migration.h - moves a session from a draining node to another, without a gap.
 *
 *     MOVE -> a scout dials other nodes -> WELCOME -> everything new uses the new connection
 *             the old connection is in use            the old one, `former`, finishes its calls
 *                                                     -> GOODBYE, or it is lost
 *
 * A scout is an internal client that sends HELLO for this client's session.
 *
 * Meanwhile both nodes send the session's topics, and neither knows the other's position. The merge
 * delivers each update once and in order:
 *
 *     former node -> delivered at once, and its version recorded
 *     new node    -> held until its snapshots are complete and the former node has caught up
 *                 -> then delivered, except what the former node has delivered
 *
 * Both nodes send published messages in order, and the cursors drop the duplicates. A slow program
 * can finish the former connection while the new one still has unread duplicates of values, so the
 * versions are kept for a while longer.
 *
 * A quorum search uses a scout to leave a node that refuses writes for lack of members. That node
 * is cut off, and would never learn of the move. So WELCOME closes the old connection, and the
 * session continues as after a failover.
 * Memory: struct migration lives from MOVE until the former connection ends. It holds up to
 * MERGE_BYTES_MAX of messages, and a version for each topic delivered meanwhile. */
#ifndef WEFT_CLIENT_LIB_SESSION_MIGRATION_H
#define WEFT_CLIENT_LIB_SESSION_MIGRATION_H

#include "client/lib/core/connection.h"
#include "client/lib/core/path_map.h"
#include "client/lib/core/send_buffer.h"
#include "proto/client.h"
#include "proto/topic.h"

struct weft_client;

struct merge_held;

/* Beyond this the new node's updates are delivered at once. Intermediate updates may then be
 * skipped, but never the last one. */
enum { MERGE_BYTES_MAX = 8 * 1024 * 1024 };

struct merge_version {
    struct topic_version delivered; /* last, from either node */
    struct topic_version wanted;    /* the new node's snapshot, if the former one lags */
    bool is_removed;                /* by `delivered` */
};

struct merge {
    struct path_map topics; /* each value is an index into versions, from 1 */
    struct path_map late;   /* the late messages delivered; each key is a version and a path */
    struct merge_version *versions;
    uint32_t count;
    size_t capacity;
    uint32_t lagging; /* topics in which the former node is behind */
    struct merge_held *first, *last;
    size_t held_bytes;
    uint64_t ended_ns;         /* of client->ended_merge */
    bool has_snapshots;        /* the new node has sent the values of all topics */
    bool has_new_subscription; /* the program subscribed meanwhile and expects snapshots */
    bool is_done;              /* the new node's updates are not held */
    bool has_switched; /* it has been done once, so the former node only fills gaps in messages */
    bool is_abandoned; /* the former node has ended, or is too far behind */
};

/* Merges UPDATE, UNSUBSCRIBED, MISSED or SNAPSHOTS_SENT. Returns whether to deliver it now. */
bool migration_merge_accept(struct weft_client *client, const struct message *message);

/* Delivers the held messages once the former node has caught up or has ended (is_over). */
void migration_merge_advance(struct weft_client *client, bool is_over);

/* Returns whether a message repeats a value or removal that the former node delivered in the last
 * migration. Requires client->ended_merge, which it frees once no duplicate can follow. */
bool migration_is_late_duplicate(struct weft_client *client, const struct message *message);

/* Frees client->ended_merge, if there is one. */
void migration_forget_versions(struct weft_client *client);

struct migration {
    struct weft_client *scout; /* NULL: the session has moved */
    struct connection former;
    bool is_quorum_search;   /* the node has not sent MOVE */
    bool is_over;            /* the former connection is to be closed */
    bool is_drained;         /* as in the former node's GOODBYE */
    bool must_move_again;    /* the new node drains, too */
    uint64_t last_seen_ns;   /* last frame from the former node */
    uint64_t pinged_ns;      /* when it was pinged, or was last seen to transfer bytes */
    struct traffic seen;     /* at that time */
    uint32_t pending_writes; /* and commands by ID that the former node has not answered */
    struct send_buffer held; /* later writes, which must not overtake those */
    struct merge merge;
};

/* Handles MOVE: begins the search for another node, once an earlier move has ended. Without memory
 * the session stays until its node ends it. An optional move gives way to any other search. */
void migration_on_move(struct weft_client *client, const struct message *message);

/* Begins or ends a quorum search, following wants_quorum_search. A drain takes precedence. */
void migration_update_quorum_search(struct weft_client *client);

/* Handles the scout's WELCOME. Returns the client that now has the scout's connection; NULL: that
 * node has not taken the session. */
struct weft_client *migration_on_welcome(struct weft_client *scout,
                                         const struct client_welcome *welcome);

/* Handles a control message on the former connection, such as GOODBYE. */
void migration_on_former_message(struct weft_client *client, const struct message *message);

/* Stops the scout after the current connection is lost. A former connection stays open. */
void migration_stop_search(struct weft_client *client);

/* Ends the migration of a closing client, and moves unsent calls to the current connection. */
void migration_return_unsent(struct weft_client *client);

/* Frees everything, as the session is over. The caller ends the calls. */
void migration_clear(struct weft_client *client);

/* Detaches the state that a scout borrowed from its client, before the scout is freed. */
void migration_detach_scout(struct weft_client *scout);

/* Returns whether a callback has ended the migration, or closed or destroyed the client. */
bool migration_is_aborted(const struct weft_client *client);

/* Frees the former connection and ends its unanswered calls, which may have been executed. */
void migration_end_former(struct weft_client *client);

#endif
