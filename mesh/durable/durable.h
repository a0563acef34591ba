/* durable.h - named sessions: at most one per principal and name in the cluster. A durable one
 * outlives its connection and its node, with its subscriptions and inbox. A will is emitted when a
 * connection is lost. See docs/internals/named-sessions.md.
 * Memory: about 500 bytes of MEMORY_TABLES per session or replica; the rest is MEMORY_INBOXES. */
#ifndef WEFT_MESH_DURABLE_DURABLE_H
#define WEFT_MESH_DURABLE_DURABLE_H

#include "mesh/service_base/service_env.h"

struct durable;
struct emitter;

/* What this module needs from the layers above it. */
struct durable_hooks {
    void *owner;
    void (*opened)(void *owner, struct session *session); /* announces it to the services */
    bool (*has_input)(void *owner, const struct session *session); /* in the backlog */
};

struct durable *durable_new(const struct service_env *env, struct emitter *emitter);
void durable_destroy(struct durable **durable);
void durable_set_hooks(struct durable *durable, struct durable_hooks hooks);

/* Handles SESSION_EVENT_OPENING of a session with a name. WELCOME or REFUSED follows. */
void durable_login(struct durable *durable, struct session *session);

/* Handles SESSION_EVENT_ENDED of a session with a name. Returns true if only its connection has
 * ended, so that the caller must park it (session_named.h) instead of freeing it. */
bool durable_session_ended(struct durable *durable, struct session *session);

/* Handles bits of enum session_change of a session with a name. */
void durable_session_changed(struct durable *durable, struct session *session, unsigned changes);

/* Lets a session with a name follow a change of its user: see mesh/sessions/user_changes.h. */
void durable_user_changed(struct durable *durable, const struct session *session);

/* Returns whether the messages of named sessions must stay in the backlog: this node has stalled,
 * and their clients may have repeated them on another one. */
bool durable_holds_input(const struct durable *durable);

/* Fills in the expiry and replicas of a named session. */
void durable_describe(const struct durable *durable, const struct session *session,
                      struct session_row *row);

/* Returns sessions_unreplicated, without the sessions for which waiting would not help because
 * copies.number is 0 or no member supports their replicas. */
uint32_t durable_sessions_due(const struct durable *durable);

/* Updates the gauge of the capacity ratio. */
void durable_report(struct durable *durable);

/* Pauses shedding on this node and rebalancing in the cluster until then; 0 resumes them. */
void durable_pause_migration(struct durable *durable, uint64_t until_ns);

/* Handles REPLICATE or REPLICATED from a member. An error is a protocol violation. */
enum error durable_from_node(struct durable *durable, uint64_t instance,
                             const struct message *message);

void durable_node_joined(struct durable *durable, uint64_t instance);
void durable_node_gone(struct durable *durable, uint64_t instance, bool is_permanent);
void durable_link_up(struct durable *durable, uint64_t instance);

/* A host has refused a connection, which shows that the network works. */
void durable_link_refused(struct durable *durable);

/* Commits and acknowledges the changes that have waited for the disk. */
void durable_file_synced(struct durable *durable);

/* Records that other members may have declared this node dead. */
void durable_held_dead(struct durable *durable);

/* Detects stalls. Call it first for each input. */
void durable_observe_time(struct durable *durable);

/* Continues the work that the last input made possible. It may queue session events. */
bool durable_has_work(const struct durable *durable);
void durable_update(struct durable *durable);

/* Bracket a pull: durable_flush sends this iteration's changes to the replicas. */
void durable_flush(struct durable *durable);
void durable_pull_ended(struct durable *durable);

/* Returns whether this node has no named session, not even a replica or one from its file. */
bool durable_is_empty(const struct durable *durable);

/* Returns whether the file had any session at the start. */
bool durable_has_restored(const struct durable *durable);

/* Adopts the sessions of the file, unless it is outdated. Returns whether clients may be admitted:
 * every session that a live node is about to adopt is in this node's directory. */
bool durable_open(struct durable *durable, bool is_file_outdated);

/* The steps of a shutdown: refuses logins; stops adopting; stops acknowledging, because replicas
 * adopt the sessions as soon as the node has left. */
void durable_refuse_logins(struct durable *durable);
void durable_stop(struct durable *durable);
void durable_leave(struct durable *durable);

/* Returns whether the replicas have all sessions, and after durable_stop all changes before it. */
bool durable_is_flushed(const struct durable *durable);

void durable_check(const struct durable *durable);

#endif
