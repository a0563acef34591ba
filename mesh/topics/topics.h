/* topics.h - replicated topics and pub/sub: last values, message histories and subscriptions.
 * Every node holds every topic. One node, the topic's sequencer, orders its writes and appends them
 * to its own log; all nodes merge all logs. See docs/internals/replication.md.
 * Memory: values in MEMORY_TOPICS, the rest in MEMORY_DIRECTORY, MEMORY_TABLES and
 * MEMORY_QUEUES. */
#ifndef WEFT_MESH_TOPICS_TOPICS_H
#define WEFT_MESH_TOPICS_TOPICS_H

#include "mesh/node/context.h"
#include "mesh/sessions/sessions.h"

struct topics;

/* Creates the module. The handler of check_owners must iterate with topics_next_owner. */
struct topics *topics_new(struct context *context, struct sessions *sessions,
                          struct deadline check_owners);
void topics_destroy(struct topics **topics);

/* Handles SUBSCRIBE, UNSUBSCRIBE, SET, REMOVE, FETCH or KEEP from a local session. Returns ERROR_OK
 * if the session has received a reply or will receive one, an error if the message is malformed. */
enum error topics_from_session(struct topics *topics, struct session *session,
                               const struct message *message);

/* Handles SET, REMOVE, TOPIC or a LOG_* message from a peer. An error is a protocol violation. */
enum error topics_from_node(struct topics *topics, uint64_t peer, const struct message *message);

/* Returns whether a replication message belongs to the stream `topics`. */
bool topics_is_log_message(const struct message *message);

/* Backpressure: returns whether a SET from a session or a peer (NULL), or a peer's log entries,
 * should wait for slow subscribers after `waited_ns`. Other messages never wait. */
bool topics_must_wait(struct topics *topics, const struct session *session,
                      const struct message *message, uint64_t waited_ns);

enum { RULES_MAX = 1024 }; /* retention rules; further ones are ignored or refused */

/* Replaces the retention rules of the shared configuration. */
struct topic_rule;
void topics_configure_retention(struct topics *topics, const struct topic_rule *rules,
                                uint32_t count);

/* Persistence: see persist.h. */
size_t topics_persist_changes(struct topics *topics, uint8_t *block);
size_t topics_persist_all(const struct topics *topics, uint8_t *block, uint32_t *cursor);
bool topics_restore(struct topics *topics, struct span block);
bool topics_restore_was_outdated(const struct topics *topics);

/* Membership events. topics_joined: this node has joined and has every live node's directory. */
void topics_joined(struct topics *topics);
void topics_member_joined(struct topics *topics, uint64_t instance);
void topics_member_lost(struct topics *topics, uint64_t instance, bool is_permanent);
/* Stops sequencing before a graceful shutdown. Returns false if no peer had to be notified, in
 * which case the node may leave at once. */
bool topics_retire(struct topics *topics);
/* Returns whether that peer has announced its topics_retire. */
bool topics_has_retired(struct topics *topics, uint64_t peer);
/* Ends all writes just before the node leaves, so that its successors need no collection. */
void topics_seal(struct topics *topics);
/* Another member declared this node dead, and may have taken over its topics. */
void topics_declared_dead(struct topics *topics);
/* The same, if that member reports it on its new link and this node has not noticed it yet. */
void topics_death_reported(struct topics *topics, uint64_t peer, uint64_t known);

/* Returns `known` for such a report: how much of a returning member's log the others built on. */
uint64_t topics_known_of(struct topics *topics, uint64_t peer);

/* Sets the lost members that may still be running, and the instance that has the lowest name among
 * them and the live ones; 0 if they may be the larger side however few they are. See
 * write/larger_side.h. */
void topics_set_absent(struct topics *topics, const uint64_t *instances, uint32_t count,
                       uint64_t tiebreaker);

/* Returns whether this node refuses conditional writes and appends because of them. */
bool topics_is_on_smaller_side(const struct topics *topics);

/* Records whether this starting node waits for members that may have newer files, and returns
 * whether another member does. See write/cold_start.h. */
bool topics_set_awaiting(struct topics *topics, bool awaits_members);

/* Returns whether clients may be admitted: this node has what the other members had on disk. */
bool topics_open(struct topics *topics);

void topics_link_up(struct topics *topics, uint64_t instance);
void topics_link_lost(struct topics *topics, uint64_t instance); /* before its queue is dropped */

void topics_session_ended(struct topics *topics, struct session *session);

/* Applies a permission change of a session: revokes the topics that it may no longer read and
 * sends those that became readable. */
void topics_permissions_changed(struct topics *topics, struct session *session);

/* Applies a change of the reloadable configuration. Call it before sessions_reconfigured. */
void topics_reconfigured(struct topics *topics);

/* Like topics_subscribe, but exempt from limits, for a session that comes from another node. */
enum error topics_restore_subscription(struct topics *topics, struct session *session,
                                       struct span selector);

/* Adds a subscription of an open session on behalf of a command; the selector comes from
 * selector_parse. ERROR_LIMIT_REACHED changes nothing. */
enum error topics_subscribe(struct topics *topics, struct session *session, struct span selector);

/* Returns whether an open session subscribes to exactly that selector. O(1). */
bool topics_is_subscribed(const struct topics *topics, const struct session *session,
                          struct span selector);

/* Iterates over an open session's selectors in subscription order, from *at == NULL until it
 * returns false. Valid until a subscription changes. */
struct subscription_entry;
bool topics_next_selector(const struct topics *topics, const struct session *session,
                          const struct subscription_entry **at, struct span *selector);

/* Pops the next selector that matched no topic when it was subscribed; false if there is
 * none. The result is valid until the outbox pull ends. */
struct topics_missing {
    struct session_id session;
    struct span selector;
};
bool topics_next_missing(struct topics *topics, struct topics_missing *missing);

/* Returns whether a topic would be removed with the session. O(1). */
bool topics_has_owned(const struct topics *topics, const struct session *session);

/* Iterates over the sessions that own topics (remove_with_session), from *cursor == 0. The caller
 * looks each up in the directory and reports the result to topics_update_owner. */
bool topics_next_owner(const struct topics *topics, uint32_t *cursor, struct session_id *session);

/* GONE: no node lists the session. ENDED: a node that knew it has also recorded its end. */
enum topic_owner_state {
    TOPIC_OWNER_PRESENT,
    TOPIC_OWNER_NODE_LOST,
    TOPIC_OWNER_GONE,
    TOPIC_OWNER_ENDED
};

/* With is_minority, more nodes are silently absent than are members. This node is then probably the
 * one that is cut off, and keeps the topics of their sessions. Returns since when the session has
 * been missing if its topics are due for removal, and otherwise 0. */
uint64_t topics_update_owner(struct topics *topics, struct session_id session,
                             enum topic_owner_state state, uint32_t epoch, bool is_minority);

/* Resumes work that the last input unblocked. Called between inputs. */
void topics_advance(struct topics *topics);

/* Sends the results that have waited for the disk. */
void topics_file_synced(struct topics *topics);

/* Bracket a pull of the outbox. topics_flush pushes the changes since the previous one. */
void topics_flush(struct topics *topics);
void topics_pull_ended(struct topics *topics);

/* Return whether a member that serves clients has responded to this joiner, and whether the joiner
 * instead lost members of whose logs it had only a part. */
bool topics_has_met_serving_member(const struct topics *topics);
bool topics_join_was_cut_off(const struct topics *topics);

/* Accepts the files that this node has merged as current; see store/persist.h. */
void topics_confirm_files(struct topics *topics);

/* Returns whether this node has the topics of every member, and sequences its share. O(members). */
bool topics_are_synced(const struct topics *topics);

/* Returns whether another member has the topics, and sequences its share. */
bool topics_peer_is_serving(struct topics *topics, uint64_t instance);

/* Returns whether `writes.min_members` serve. Otherwise this node refuses writes. */
bool topics_has_min_members(const struct topics *topics);

/* Returns how many members count toward that minimum, this node included. */
uint32_t topics_serving_members(const struct topics *topics);

/* Call when context_min_members has fallen. */
void topics_min_members_changed(struct topics *topics);

bool topics_is_empty(const struct topics *topics); /* of values, messages and grants */
uint32_t topics_count(const struct topics *topics);
uint64_t topics_hash(const struct topics *topics);         /* equal topics, equal hashes */
uint32_t topics_full_percent(const struct topics *topics); /* of the mesh's limit of topics */
uint64_t topics_behind(const struct topics *topics);
const struct replica_set *topics_replicas(const struct topics *topics);
void topics_check(const struct topics *topics);

#endif
