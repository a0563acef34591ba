/* directory.h - the replicated directory: which node hosts each session, handler and room entry.
 * Every node has all of it in memory, and replicates its own part through its log.
 * Memory: MEMORY_DIRECTORY. */
#ifndef WEFT_MESH_DIRECTORY_DIRECTORY_H
#define WEFT_MESH_DIRECTORY_DIRECTORY_H

#include "mesh/base/random.h"
#include "mesh/directory/directory_shard.h"
#include "mesh/node/context.h"
#include "mesh/replication/replica.h"
#include "mesh/replication/replica_set.h"
#include "proto/command.h"
#include "proto/log.h"

struct directory;

struct directory *directory_new(struct context *context);
void directory_destroy(struct directory **directory);

/* Adds a session that this node opened to the directory and to the log. ERROR_OK, or
 * ERROR_LIMIT_REACHED: nothing changed. */
enum error directory_session_opened(struct directory *directory, struct session_id id);

/* Claims a session that another node hosted, and that continues here in this epoch (> 0). ERROR_OK,
 * or ERROR_LIMIT_REACHED: nothing changed. */
enum error directory_session_claimed(struct directory *directory, struct session_id id,
                                     uint32_t epoch);

/* Returns the next local session that another live node has won, after a healed partition or a
 * handover. It may have ended there since. Returns false if there is none. */
bool directory_next_lost(struct directory *directory, struct session_id *session, uint64_t *winner);

/* Returns whether there may be such a session. */
bool directory_has_lost(const struct directory *directory);

void directory_session_changed(struct directory *directory, struct session_id id,
                               enum session_state state);
void directory_session_closed(struct directory *directory, struct session_id id);

/* Registers a handler for a session of this node. The path is as path_parse gave it. The value has
 * up to OWNERSHIP_VALUE_BYTES_MAX bytes, which every node finds with the handler.
 * ERROR_HANDLER_CONFLICT: the session has one of that kind at that path. ERROR_NO_SUCH_SESSION: not
 * hosted here. ERROR_LIMIT_REACHED: 1,024 a session, or no memory. Unregistering returns
 * ERROR_NO_HANDLER if there is none. A session that closes takes its registrations with it. */
enum error directory_handler_registered(struct directory *directory, enum handler_kind kind,
                                        struct span path, struct session_id session,
                                        struct span value);
enum error directory_handler_unregistered(struct directory *directory, enum handler_kind kind,
                                          struct span path, struct session_id session);

/* Find, add, replace or remove a registration of this node. Only a pseudo-session, which need not
 * exist, may get a new one. Only session, handler_kind, path and value of the entry count.
 * ERROR_LIMIT_REACHED changes nothing. */
const struct handler *directory_find_own(const struct directory *directory,
                                         const struct directory_entry *entry);
enum error directory_put(struct directory *directory, const struct directory_entry *entry);
void directory_delete(struct directory *directory, const struct directory_entry *entry);

/* Sends this node's new entries now, so that they precede whatever it sends next. */
void directory_push(struct directory *directory);

/* Returns whether the current input has caused a push, whose frames have not left yet. */
bool directory_is_pushing(const struct directory *directory);

/* Makes the scheduled push now, so that the next one follows a whole interval later. */
void directory_advance_push(struct directory *directory);

/* Sends the entries that await the next push to one peer, which needs them now. */
void directory_push_to(struct directory *directory, uint64_t peer);

/* Advances *id to the next session that another node, live or lost, has listed. Starts with a
 * zeroed id, and returns false at the end. */
bool directory_next_session_of(const struct directory *directory, uint64_t instance,
                               struct session_id *id);

/* Returns all nodes' registrations at exactly that path, in shards of any visibility; NULL:
 * none. It is not for rooms, interests or names. */
const struct handler_path *directory_registered_at(const struct directory *directory, uint8_t kind,
                                                   struct span path);

/* Iterates over those paths, of all kinds and in no order, from *cursor = 0 until NULL. The
 * directory may change in between. */
const struct handler_path *directory_next_path(const struct directory *directory, uint32_t *cursor);

/* Returns the most specific path at or above this one that has a registration, live or not, or
 * nullptr. Paths with the same result have the same handlers. Request handlers only. Sets *is_leaf
 * if all paths below the result are known to have it too. */
const struct handler_path *directory_find_path(struct directory *directory, struct span path,
                                               bool *is_leaf);

/* Returns one such registration of OWNERSHIP_KIND_NAME. handler_index_next_name finds others. */
const struct handler *directory_first_name(const struct directory *directory, struct span path);

uint32_t directory_registrations(const struct directory *directory); /* of this node, of any kind */
void directory_set_observer(struct directory *directory, struct registration_observer observer);

/* Returns how many registrations a session of this node has, or all its sessions for NULL. */
uint32_t directory_count_own(const struct directory *directory, const struct session_id *session);

/* Returns whether this node had no memory for a member's entry, and has not caught up since. It may
 * then lack subscriptions, so it must not acknowledge messages. O(1) unless that has happened. */
bool directory_is_incomplete(struct directory *directory);

/* Returns whether that member's log is a reason, and then keeps it one up to that version. */
bool directory_stay_incomplete(struct directory *directory, uint64_t instance, uint64_t version);

/* Returns whether a member had been lost before it joined again, and has registrations under
 * pseudo-sessions. */
bool directory_has_lost_interest(const struct directory *directory, uint64_t instance);

/* Returns a registration of the session on any node; see handler_index_next_of_session. */
const struct handler *directory_first_of_session(const struct directory *directory,
                                                 struct session_id session);

/* Postpones the removal of a lost node's shard, or allows it again. Returns the version up to which
 * its log is here; 0: the shard is gone. */
uint64_t directory_keep_lost(struct directory *directory, uint64_t instance, bool keeps);

/* Pulls a lost node's log from a member. Call it until it returns true; a head of 0 gives up. */
bool directory_pull_lost(struct directory *directory, uint64_t instance, uint64_t member,
                         uint64_t head);

/* Returns the shard of another node, live or lost; NULL: there is none. */
const struct directory_shard *directory_find_shard(const struct directory *directory,
                                                   uint64_t instance);

/* Adds a lost node's shard from its entries as of `head`. Returns false, and adds nothing, if that
 * node is known, or the entries are malformed or do not fit. O(entries). */
bool directory_restore_lost(struct directory *directory, uint64_t instance, uint64_t head,
                            struct span entries);

/* Returns whether this node has another's log up to that version. */
bool directory_has_log(const struct directory *directory, uint64_t instance, uint64_t version);

/* Defers the confirmation of a local registration; call it right after
 * directory_handler_registered. directory_next_confirmed returns it once all live nodes that are
 * reachable and reply within a second have it. Returns false if it is confirmed now. Without
 * is_new, it only keeps its position after the pending ones. */
bool directory_confirm_later(struct directory *directory, struct session_id session,
                             uint64_t correlation, bool is_new);
bool directory_next_confirmed(struct directory *directory, struct session_id *session,
                              uint64_t *correlation);              /* O(1) if there is none */
uint32_t directory_unconfirmed(const struct directory *directory); /* that wait */

/* Iterates over the registrations of a local session in no order, from a zeroed cursor.
 * Returns false at the end. *path is valid until the directory changes. The caller may remove the
 * registration just returned. O(1). */
struct handler_cursor {
    bool has_started;
    const struct handler *next;
};
bool directory_handler_of_session(const struct directory *directory, struct session_id session,
                                  struct handler_cursor *cursor, enum handler_kind *kind,
                                  struct span *path);

/* Register or remove a local session as a listener to session events. `number` identifies the
 * LISTEN to other nodes and replaces the previous one. Returns ERROR_OK, or ERROR_LIMIT_REACHED as
 * for handlers. A listener ends with its session; removing a missing one does nothing. */
enum error directory_listener_registered(struct directory *directory, struct session_id session,
                                         uint64_t number);
void directory_listener_removed(struct directory *directory, struct session_id session);

/* Iterates over the listeners of live nodes, starting with *cursor = 0. */
struct listener_entry {
    uint64_t instance; /* the node */
    struct session_id session;
    uint64_t number;
};
bool directory_next_listener(const struct directory *directory, uint32_t *cursor,
                             struct listener_entry *entry);

/* Returns a version that changes whenever the set of listeners may have changed. O(1). */
uint64_t directory_listeners_changes(const struct directory *directory);

/* Returns a version that changes whenever a handler may have registered or reconnected, or its
 * move has begun or ended (OWNERSHIP_KIND_MOVING). Both functions are O(1). */
uint64_t directory_handler_changes(const struct directory *directory);
bool directory_has_moving_handlers(const struct directory *directory);

uint32_t directory_listeners(const struct directory *directory); /* those of lost nodes included */

/* Handles LOG_ENTRIES, LOG_PULL, LOG_SNAPSHOT or LOG_HEADS from the instance `peer`, and replies on
 * the forward link if it is up. Returns ERROR_OK, or ERROR_INVALID_MESSAGE: a violation, and
 * nothing changed. */
enum error directory_receive(struct directory *directory, uint64_t peer,
                             const struct message *message);

/* Inputs about members. A forward link that came up gets the entries that the peer lacks. */
void directory_member_joined(struct directory *directory, uint64_t instance);
void directory_member_failed(struct directory *directory, uint64_t instance); /* now LOST */
/* It left, or was replaced, and does not come back: LOST until its sessions could not be resumed
 * any more (sessions.reconnect), then dropped. */
void directory_member_gone(struct directory *directory, uint64_t instance);
void directory_link_up(struct directory *directory, uint64_t instance);
void directory_link_lost(struct directory *directory, uint64_t instance); /* not on purpose */
void directory_log_head(struct directory *directory, uint64_t instance, uint64_t version);

uint64_t directory_log_version(const struct directory *directory); /* this node's own head */

/* Returns whether each live member's log is replicated up to the first head that it announced. A
 * node is ready once it has joined and this has been true. Later joins make it false again for a
 * few milliseconds. O(members). */
bool directory_is_synced(const struct directory *directory);

/* Returns the instance that hosts the session, or 0. Among several, the highest claim wins, then
 * the highest instance. *is_host_down: only lost nodes have it, and the best of them is returned.
 * O(1). */
uint64_t directory_find_session(const struct directory *directory, struct session_id id,
                                bool *is_host_down);

/* Like directory_find_session, with the session's epoch on that node and the highest on any
 * node. */
struct session_location {
    uint64_t instance; /* 0: none */
    bool is_host_down;
    bool is_kept; /* .. and has durable sessions that are awaited; see directory_keep_lost */
    bool is_disconnected; /* its host waits for its client */
    uint32_t epoch, epoch_highest;
    uint64_t lost_ns; /* is_host_down: since when */
};
struct session_location directory_locate(const struct directory *directory, struct session_id id);

/* Finds the registrations at the most specific path at or above `path` that has one on a live node.
 * Fills up to `max` entries and returns how many. Active sessions come before disconnected ones,
 * and among each those on this node come first. If the path has more than `max`, the result is a
 * random sample with local and remote ones in proportion. O(depth + max), and skipping those that
 * are lost or disconnected. */
struct handler_entry {
    uint64_t instance; /* the node */
    struct session_id session;
    struct span path;  /* of the registration; valid until the directory changes */
    struct span value; /* its value; valid as long as the path */
    enum session_state state;
};
size_t directory_find_handlers(struct directory *directory, enum handler_kind kind,
                               struct span path, struct handler_entry *entries, size_t max);

/* Finds a session's request handler of exactly that path on a live node. O(its registrations). */
bool directory_find_worker(const struct directory *directory, struct span path,
                           struct session_id session, struct handler_entry *entry);

/* Returns whether a session hosted here has a registration at or above the path. O(depth x the
 * session's registrations). */
bool directory_session_serves(const struct directory *directory, enum handler_kind kind,
                              struct span path, struct session_id session);

/* Iterates over the registrations of live nodes by kind, path, node and session, starting with
 * *cursor = 0. */
bool directory_next_handler(const struct directory *directory, uint64_t *cursor,
                            enum handler_kind *kind, struct handler_entry *entry);

/* Returns the replication lag: announced entries of live members' logs that are missing.
 * O(members). */
uint64_t directory_lag(const struct directory *directory);
const struct replica_set *directory_replicas(const struct directory *directory);

/* Adds or updates a local session's entry in a room, and sets its `number`. Returns
 * ERROR_LIMIT_REACHED if the session, its node or the mesh has too many entries
 * (presence_entries.h), the entry is too long, or memory is exhausted. The spans may point into the
 * directory. */
enum error directory_room_entered(struct directory *directory, struct session_id session,
                                  const struct room_entry *entry);
void directory_room_left(struct directory *directory, struct session_id session, struct span room);

/* Return the rooms of all nodes, and the entries that determine who is present. */
struct presence_index *directory_rooms(struct directory *directory);
struct presence_entries *directory_entries(struct directory *directory);

uint32_t directory_session_count(const struct directory *directory); /* in the live directory */
uint32_t directory_handler_count(const struct directory *directory);
uint64_t
directory_content_hash(const struct directory *directory); /* equal directories, equal hashes */
void directory_check(const struct directory *directory);

#endif
