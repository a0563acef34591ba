/* recipient.h - delivers to one local session: level 0 through its outbound queue, and levels 1 and
 * 2 from its inbox, within its window of unacknowledged deliveries.
 * Memory: a record in MEMORY_TABLES for each session that has needed one. */
#ifndef WEFT_MESH_EMIT_DELIVERY_RECIPIENT_H
#define WEFT_MESH_EMIT_DELIVERY_RECIPIENT_H

#include "mesh/emit/state.h"
#include "mesh/sessions/client_events.h"

static inline struct recipient *recipient_find(const struct emitter *emitter,
                                               const struct session *session)
{
    return emitter->recipients.by_slot[session->slot];
}

/* Returns the session's recipient, which it creates if necessary; NULL without memory. */
struct recipient *recipient_get(struct emitter *emitter, struct session *session);

/* Frees a recipient without subscriptions, with its inbox and keys. */
void recipient_free(struct emitter *emitter, struct recipient *recipient);

/* Returns whether the session is moving to another node. It then refuses addressed messages and
 * sends nothing, because the copy on that node would not reflect either. */
static inline bool recipient_is_frozen(const struct recipient *recipient)
{
    return recipient->handover != HANDOVER_NONE;
}

/* Returns whether the session receives level 0 messages and values. A disconnected one does while
 * its client can resume its outbound queue. */
static inline bool recipient_is_listening(const struct recipient *recipient)
{
    const struct session *session = recipient->session;
    return session->phase == SESSION_PHASE_OPEN && !recipient_is_frozen(recipient) &&
           (sessions_is_attached(session) || !session->is_durable);
}

static inline uint32_t recipient_window(const struct recipient *recipient)
{
    return recipient->session->window == 0 ? RECIPIENT_WINDOW_DEFAULT : recipient->session->window;
}

/* Returns whether a session receives the events under $SYS/brokers, or else what clients write
 * there. The next transport of an offline session is unknown, so its inbox is checked again. */
static inline bool recipient_takes_system(const struct session *session, bool is_event)
{
    return !sessions_is_attached(session) ||
           is_event == (session->transport == MESH_TRANSPORT_MQTT);
}

static inline bool recipient_may_read_events(const struct emitter *emitter,
                                             const struct session *session)
{
    return recipient_takes_system(session, true) &&
           sessions_is_permitted(emitter->env.sessions, session, PERMISSION_VIEW_SESSION,
                                 (struct span){0});
}

static inline bool recipient_may_read(const struct emitter *emitter,
                                      const struct recipient *recipient, struct span path,
                                      bool is_event)
{
    if (is_event)
        return recipient_may_read_events(emitter, recipient->session);
    if (emit_is_reserved(path) && !recipient_takes_system(recipient->session, false))
        return false;
    return sessions_is_permitted(emitter->env.sessions, recipient->session, PERMISSION_READ_TOPIC,
                                 path);
}

/* Returns whether the session's permissions are unknown, because grants are suspended. */
bool recipient_is_paused(const struct emitter *emitter, const struct recipient *recipient);

/* Returns whether the inbox and replays may be passed to the session's queue. */
bool recipient_can_send(const struct emitter *emitter, const struct recipient *recipient);

/* Queues a shared message, or drops it if the update is lossy and the queue half full. */
void recipient_send_update(struct emitter *emitter, struct recipient *recipient,
                           const struct update *update);

/* Queues a DELIVER made of shared fields, per-receiver fields and a value, which it copies. */
void recipient_send(struct emitter *emitter, struct recipient *recipient, struct span fields,
                    const struct emit_delivery *own, struct span value);

/* Records that the session does not get a message on that path. */
static inline void recipient_note_drop(const struct emitter *emitter,
                                       const struct recipient *recipient, enum drop_reason reason,
                                       struct span path)
{
    client_events_dropped(emitter->env.sessions, recipient->session,
                          (struct drop){.reason = reason, .path = path});
}

/* Sends MISSED once the queue has space: for one message of a path, or for an unknown number of a
 * selector. */
void recipient_report_missed(struct emitter *emitter, struct recipient *recipient, struct span path,
                             bool is_selector);

/* Counts and reports a dropped level 0 message. */
void recipient_note_loss(struct emitter *emitter, struct recipient *recipient, struct span path);

/* Charges the inbox to the session's tenant. Call it after changing the inbox directly. */
void recipient_charge(struct emitter *emitter, const struct recipient *recipient);

/* Appends an entry that inbox_limits.h has admitted. It is sent by the next recipient_update. */
void recipient_append(struct emitter *emitter, struct recipient *recipient,
                      const struct inbox_entry *entry);

/* Removes an entry from the inbox. */
void recipient_settle(struct emitter *emitter, struct recipient *recipient, uint64_t position);

/* Frees the message of an entry that was sent. It still awaits its ACK, but is not sent again. */
void recipient_drop_message(struct emitter *emitter, struct recipient *recipient,
                            uint64_t position);

/* Drops the expired messages from that position on that an adopter only presumes to have been sent.
 * Their host may have dropped them and sent later ones, which they must not follow. O(window). */
void recipient_drop_expired(struct emitter *emitter, struct recipient *recipient, uint64_t from);

/* Applies the positions of an ACK. */
void recipient_acknowledge(struct emitter *emitter, struct recipient *recipient,
                           const struct emit_ack *ack);

/* Treats the level 2 messages of groups from that position on as never sent, so that other members
 * get them when the connection ends. O(window). */
void recipient_mark_unread(struct recipient *recipient, uint64_t from);

/* Counts and logs the level 2 messages of groups that an ending session has not acknowledged. */
void recipient_report_abandoned(struct emitter *emitter, const struct recipient *recipient);

static inline bool recipient_may_reassign(const struct inbox_entry *entry)
{
    return entry->group != 0 && entry->message != NULL && !entry->is_reassigned &&
           (entry->level == EMIT_AT_LEAST_ONCE || !entry->was_sent);
}

enum reassignment {
    REASSIGN_IF_CONNECTED, /* entries stay unless a connected member takes them */
    REASSIGN_ALL,          /* the session leaves the group, or ends */
    REASSIGN_ALL_HELD,     /* likewise, but entries stay until another member has taken them */
};

/* Passes the level 1 and unsent level 2 entries of a group (0: of all) to its other members.
 * O(inbox). */
void recipient_reassign(struct emitter *emitter, struct recipient *recipient, uint64_t group,
                        enum reassignment how);

/* Does that for the newest entry, if its group has a connected member. */
void recipient_reassign_last(struct emitter *emitter, struct recipient *recipient);

/* Does that for all entries, if one of the session's groups now has a connected member. */
void recipient_reassign_stranded(struct emitter *emitter, struct recipient *recipient);

/* Passes up to half of a busy member's unsent entries to members that keep up. Those of level 2
 * stay, because the loss of this node during their transfer would duplicate them. */
void recipient_share_backlog(struct emitter *emitter, struct recipient *recipient);

/* Starts a new connection of the session: earlier replies are void, and the inbox is sent again. */
void recipient_restart(struct emitter *emitter, struct recipient *recipient);

/* Makes the next recipient_update send what the recipient may send. */
void recipient_wake(struct emitter *emitter, struct recipient *recipient);

/* Does that for all recipients that wait for a commit, or for space in their queue. */
void recipient_wake_all(struct emitter *emitter, enum recipient_wait wait);

/* Serves the recipients that were woken. */
void recipient_update(struct emitter *emitter);

/* Allocates recipients.by_slot, which stays NULL without memory. */
void recipient_init_table(struct emitter *emitter);

/* Frees it, after all recipients. */
void recipient_clear_table(struct emitter *emitter);

#endif
