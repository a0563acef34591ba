/* sessions.h - this node's client sessions: lookup, sending, changes and closing.
 *
 * State changes are queued as events, which the core passes to the other modules. An open session
 * is active or disconnected; see session_resume.h.
 *
 *     FREE -session_open_hello-> OPENING -session_lifecycle_welcome-> OPEN -sessions_close-> ENDED
 *      ^ ^----sessions_reject-------+                                                          |
 *      +----------------------------------sessions_free----------------------------------------+
 *
 * A session is OPENING during authentication (mesh/auth) and until the directory has it. No lookup
 * finds it, its messages are ignored, and a lost connection ends it. A session from another node is
 * ARRIVING instead; see session_import.h.
 * Memory: a fixed table of sessions_max and some spare slots, touched only as used. */
#ifndef WEFT_MESH_SESSIONS_SESSIONS_H
#define WEFT_MESH_SESSIONS_SESSIONS_H

#include "mesh/node/context.h"
#include "mesh/queue/conflation.h"
#include "mesh/sessions/auth_chain.h"
#include "mesh/sessions/permissions.h"
#include "mesh/sessions/properties.h"
#include "mesh/sessions/transport_traits.h"
#include "proto/command.h"

#define SESSION_NONE UINT32_MAX /* no slot */

enum {
    SESSION_TOKEN_HASH_BYTES = 32,
    /* Bytes of one session's properties that may be rewritten at one timestamp. */
    SESSION_REWRITTEN_BYTES_MAX = 64 * 1024 * 1024,
};

enum MEMORY_COMPACT session_phase {
    SESSION_PHASE_FREE,
    SESSION_PHASE_OPENING,  /* HELLO was accepted; authentication or the directory is pending */
    SESSION_PHASE_ARRIVING, /* failing over from another node: session_import.h */
    SESSION_PHASE_OPEN,
    SESSION_PHASE_ENDED, /* closed; the other modules have not been notified yet */
};

/* Whether a session has a connection. session_table_set_attachment is the only setter.
 *
 *                    its connection is lost
 *     ATTACHED  ------------------------------>  DETACHED
 *       |  ^    <------------------------------    |  ^
 *       |  |           its client resumes          |  | a controller subscribes it
 *       |  |                               (park)  v  |
 *       |  +----------  a login with its name  --  PARKED
 *       +-------------  (park)  ---------------->
 *
 * A session that comes from another node or from the file, without its client, begins DETACHED.
 * A named session is parked when it is closed but kept, or is restored; see session_named.h. */
enum MEMORY_COMPACT session_attachment {
    SESSION_ATTACHED,
    SESSION_DETACHED, /* nothing can be sent now; if OPEN, it is disconnected */
    SESSION_PARKED,   /* likewise, and sweeps skip it; see sessions_next_unparked */
};

/* What changed about an open session; bits. */
enum session_change {
    SESSION_CHANGED_PROPERTIES = 1,
    SESSION_CHANGED_ROLES = 2,
    SESSION_CHANGED_STATE = 4,    /* disconnected, or connected again */
    SESSION_CHANGED_AWAY = 8,     /* it has handlers, and is still disconnected */
    SESSION_CHANGED_BACK = 16,    /* resumed: unacknowledged messages are queued again */
    SESSION_CHANGED_RECORD = 32,  /* its conflation switch, subscriptions or registrations */
    SESSION_CHANGED_LOSSY = 64,   /* resumed, but messages to it were lost */
    SESSION_CHANGED_GRANTS = 128, /* the grant record of its principal */
};

/* Progress of an open session's migration in a drain or a rebalancing round
 * (mesh/loop/drain.h). session_leaving_set is the only setter; parking clears all of `leaving`.
 *
 *     STAYS -> MOVE_SENT                     the drain or a round reaches it
 *     STAYS -> UNLISTED                      a round chooses a named session
 *     MOVE_SENT, UNLISTED -> STAYS           its client resumes here, or the round gives up
 *     MOVE_SENT -> UNLISTED                  its client cannot move, or has not moved in time
 *     STAYS, MOVE_SENT, UNLISTED -> MOVED    another node claims it
 *     MOVED -> MOVED_UNLISTED                all nodes know its handlers at the other node
 *     UNLISTED, MOVED_UNLISTED -> closed     nothing that it began here is in flight */
enum MEMORY_COMPACT session_leaving {
    SESSION_STAYS,
    SESSION_MOVE_SENT,      /* its client was asked to move to another node */
    SESSION_UNLISTED,       /* its handlers were removed from the directory */
    SESSION_MOVED,          /* another node hosts it; work begun here still finishes here */
    SESSION_MOVED_UNLISTED, /* as MOVED, and its local handlers were removed from the directory */
};

struct renewal;
struct session_terms;

/* The separately limited quantities of a session. */
enum rate_count {
    RATE_CALLS,
    RATE_SETUPS, /* subscriptions and registrations, which come in a burst after a reconnect */
    RATE_BYTES,
    RATE_COUNTS
};

/* A session's rate limiter state; see rate_limits.c. */
struct session_rate {
    struct mesh_rate limit;
    uint64_t tat_ns[RATE_COUNTS]; /* theoretical arrival time; a call adds 1 s / limit */
    uint32_t second;              /* the current second .. */
    struct mesh_rate now;         /* .. and the demand in it */
    struct mesh_rate peak;        /* the highest demand of any earlier second */
    uint32_t refilling_to_s; /* until this second, its burst may be empty because of an import */
};

/* What a session is charged for; see quotas.h. */
enum quota_resource {
    QUOTA_SUBSCRIPTIONS,
    QUOTA_SUBSCRIPTION_BYTES,
    QUOTA_INBOX_BYTES,
    QUOTA_RESERVED_SUBSCRIPTIONS, /* what it has yet to restore; see restoration.h */
    QUOTA_RESERVED_REGISTRATIONS,
    QUOTA_RESOURCES
};

struct session_quota {
    struct quota_account *account; /* of its tenant; NULL until it opens */
    struct list_node link;
    uint64_t used[QUOTA_RESOURCES];
};

/* What a session held before a move, as in its record; see restoration.h. */
struct session_holdings {
    uint32_t subscriptions, registrations;
    uint64_t tat_ms;
};

struct session_restoration {
    uint64_t exempt_calls;    /* messages that the rate limits will not charge */
    uint64_t tat_ms;          /* wall clock; each exempt restoration adds RESTORATION_MS */
    struct deadline deadline; /* ends the exemption and the reservations */
};

/* What has happened to a session on this node; see client_events.h. */
struct session_stats {
    uint64_t received, dropped; /* messages; those sent are in outbound.deliveries */
    uint64_t active_ms;         /* wall clock of its client's last message */
    uint32_t since_s;           /* context_now_s when it got its slot */
    uint32_t requested_ms;      /* low bits of the wall clock at its last request or response */
    uint16_t keepalive_s;       /* as in HELLO */
    uint8_t disconnect_reason;  /* of its last connection; see trace_reason_name */
    uint8_t minute, entries;    /* what it has added to the recent events in that minute */
    bool is_connected;          /* a connect was recorded, and no disconnect since */
    bool is_admitted, has_failed_login;
};

/* The node that last received a session's record, and may be about to claim it. */
struct session_handover {
    uint64_t instance, correlation, until_ns;
    bool is_offer;    /* it takes the session without its client */
    bool has_changed; /* the session has changed since, which that node may not have learned */
};

/* The state that a session needs only if it moves, disconnects, is changed by a controller or
 * misbehaves. The table has reserved one record for each slot, which takes no resident memory until
 * a session uses it. */
struct session_extras {
    struct record record;
    struct session *session;
    struct span goodbye;   /* ENDED: text for the client; valid until sessions_free */
    struct span overrides; /* owned; see session_overrides.h */
    struct span pushed;    /* owned; see mesh/topics/read/pushed_subscriptions.h */
    uint64_t arrived;      /* its number among the arrivals from other nodes; 0: it opened here */
    uint64_t arrived_ns;
    struct list_node changed; /* see session_table_changed_arrivals */
    /* when its properties last changed, and the bytes rewritten at that timestamp */
    uint64_t rewritten_ns, rewritten_bytes;
    uint8_t dropped[PROPERTIES_DROPPED_BYTES]; /* as in WELCOME */
    struct session_restoration restoration;
    uint64_t invalid_ns[2]; /* times of its last two invalid messages, newest first; 0: none */
    struct session_handover handover;
    uint64_t reconnect_deadline_ns; /* disconnected: when it closes */
    uint64_t leaving_since_ns;      /* when `leaving.state` began */
};

struct session {
    struct session_id id;
    uint32_t slot;
    uint32_t connection;
    enum close_reason reason; /* ENDED */
    enum session_attachment attachment : 2;
    /* Independent facts; the life cycles are `phase`, `attachment` and `leaving.state`. */
    bool is_announced : 1;      /* it is in the event queue */
    bool supports_packs : 1;    /* its client understands REQUESTS */
    bool supports_paths : 1;    /* and packs with paths or numbers */
    bool supports_pieces : 1;   /* its client understands appended pieces */
    bool supports_deltas : 1;   /* its client retains large values, and applies deltas to them */
    bool can_move : 1;          /* its client supports failover to other nodes */
    bool takes_any_node : 1;    /* as in HELLO */
    bool takes_rechecks : 1;    /* its client wants PERMISSIONS_CHANGED */
    bool takes_addresses : 1;   /* its client wants those of members that join */
    bool returns_at_once : 1;   /* its client reconnects as soon as its connection is lost */
    bool resends_calls : 1;     /* as in HELLO */
    bool closes_at_limit : 1;   /* as in HELLO */
    bool has_cookie : 1;        /* it logged in with a cookie, which each connection resends */
    bool has_served : 1;        /* it has registered a handler of any kind */
    bool is_as_arrived : 1;     /* its properties and roles are as they came from another node */
    bool has_missed : 1;        /* a request to it ended while it was disconnected */
    bool has_operator_slot : 1; /* it opened beyond sessions.max; see session_capacity.h */
    bool is_over_rate : 1;      /* exceeding its rate limit has been logged */
    bool is_durable : 1; /* it has a name and an expiry, so its inbox outlives its connection */
    bool is_retired : 1; /* a named session that a controller closed, or another node took */
    bool is_overdue : 1; /* expired but still kept, so it counts toward no tenant's quota */
    bool is_replica_listed : 1; /* `replica.link` is in a bucket */
    enum session_phase phase;
    uint8_t transport; /* enum mesh_transport; see transport_traits_of */
    uint8_t changes;   /* pending bits of enum session_change */
    uint16_t window;   /* unacknowledged deliveries allowed, as in HELLO */
    uint32_t login;    /* used by mesh/auth: number of its authentication + 1; 0: none */
    struct session_extras *extras; /* NULL: not needed yet; see sessions_extras */
    struct send_queue outbound;    /* to its client; use sessions_send */
    struct properties properties;
    struct permission_set permissions; /* what its roles, claims and grants allow */
    /* OPEN: the next heartbeat check, or the reconnect timer */
    struct deadline deadline;
    uint32_t reconnect_ms; /* 0: the session ends with its connection */
    uint32_t reloads;      /* of the table, when `permissions` was resolved */
    uint32_t epoch;        /* counts its hosts, from 0; the claim in the ownership log */
    uint32_t change;       /* counts changes of its record (proto/session_record.h) */
    uint8_t token_hash[SESSION_TOKEN_HASH_BYTES];
    uint64_t owner; /* envelope_mesh_name_hash of the owner of its client's key; 0: none */
    /* Messages pass the backlog's admission check once this many are queued; 0: always. */
    uint32_t admission_threshold;
    uint32_t next_event;
    struct mesh_inbox_limits inbox_limits; /* of its roles; see inbox_limits_of */
    uint64_t received_seq; /* numbered messages received from the client, see kind_is_numbered */
    uint64_t acknowledged_seq, unacknowledged_bytes; /* last acknowledged; bytes since */
    uint64_t hello_correlation;
    uint64_t last_seen_ns; /* when its client last sent anything */
    struct session_rate rate;
    struct session_stats stats;
    struct session_quota quota;
    struct list_node link; /* among the open sessions */
    struct list_node unparked;
    uint32_t registrations; /* its handlers, listeners, rooms and watched rooms */
    uint32_t next_free;
    uint32_t next_of_principal, previous_of_principal; /* used by session_table.c */
    uint64_t credential;         /* fingerprint of its credential (mesh_config.revoked); 0: none */
    struct renewal *renewal;     /* NULL: its login does not expire */
    struct session_terms *terms; /* NULL: it has no name; see session_named.h */
    uint32_t large_bytes_max;    /* see large_messages.h; 0: its client takes only 1 MiB */
    uint32_t emitted_subscriptions; /* set by mesh/emit */
    uint64_t
        connected_event_ms; /* used by mesh/emit/publish/system_events.c; 0: it is not connected */
    uint32_t operations;    /* used by mesh/topics: its pending SETs and REMOVEs */
    uint32_t removals;      /* of those, the REMOVEs of many topics */
    struct {
        uint32_t sent;        /* MOVE_SENT: messages sent to it by the last poll .. */
        bool had_backlog : 1; /* .. and whether more were waiting for credit */
        bool withholds_will : 1;
        bool
            is_invited : 1; /* STAYS: it was sent an optional MOVE, and may be about to follow it */
        bool is_drained : 1;          /* MOVED_UNLISTED: see emitter_drain_inbox */
        bool is_direct_announced : 1; /* see moving_handlers_announce_direct */
        bool is_steered : 1;          /* MOVE_SENT: it knows only the nodes that its MOVE listed */
        bool is_paused : 1;   /* UNLISTED: its new calls stay in the backlog, for the next node */
        bool awaits_pong : 1; /* MOVE_SENT: it may not have read MOVE yet; see brief_drain.h */
        enum session_leaving state;
        uint8_t cause; /* enum goodbye_cause, from session_lifecycle_disconnect to a resume */
    } leaving;
    /* Used by mesh/failover: */
    uint32_t arrival; /* ARRIVING, and some seconds longer: slot of its arrival + 1; 0: none */
    uint32_t unseen_epochs; /* as in its record; its client cannot resume the queue then */
    struct {
        struct list_node link;  /* in its bucket */
        uint32_t round, change; /* round and `change` when its record was last sent */
    } replica;
};

enum session_event_kind {
    SESSION_EVENT_OPENING, /* register it, then call session_lifecycle_welcome or sessions_reject */
    SESSION_EVENT_ARRIVED, /* its client has confirmed the failover: mesh/failover/failover.h */
    SESSION_EVENT_CHANGED, /* notify the directory (state) and the modules that use sessions */
    SESSION_EVENT_ENDED,   /* likewise, then call sessions_free */
};

struct session_event {
    enum session_event_kind kind;
    struct session *session;
    uint8_t changes; /* CHANGED: bits of enum session_change */
};

typedef void session_departure_fn(void *owner, const struct session *session);

/* The sessions that have changed nodes, so that a command by filter can follow them. */
struct session_moves {
    uint64_t arrivals;    /* the last number that an arrival got; starts at 1 */
    uint64_t departed;    /* the highest number of a session that has left again */
    uint64_t departed_ns; /* when a session last left; 0: none has */
    session_departure_fn *on_departure;
    void *owner;
};

struct sessions;

/* Creates the table. on_timer is session_lifecycle_due, which is in a higher layer. */
struct sessions *sessions_new(struct context *context, deadline_fn *on_timer);
void sessions_destroy(struct sessions **sessions);

static inline bool sessions_is_attached(const struct session *session)
{
    return session->attachment == SESSION_ATTACHED;
}

static inline bool sessions_is_parked(const struct session *session)
{
    return session->attachment == SESSION_PARKED;
}

/* Returns the session's extras for reading. They are all zero if it has none. */
static inline const struct session_extras *sessions_extras(const struct session *session)
{
    static const struct session_extras none;
    return session->extras != NULL ? session->extras : &none;
}

/* Sends the nodes' addresses if the slot has a connected client that wants them. Returns their
 * size, or 0 if nothing was sent. It never closes the session. */
size_t sessions_send_addresses(struct sessions *sessions, struct session *session);

/* Copies the addresses for WELCOME and REFUSED: groups of node_address, beginning with own_bytes
 * for this node. ERROR_LIMIT_REACHED leaves the old ones. */
enum error sessions_set_addresses(struct sessions *sessions, struct span groups, size_t own_bytes);

/* Sets whether new sessions may open: only while the node is ready and not stopping. */
void sessions_set_ready(struct sessions *sessions, bool is_ready);

/* Look up a local session in O(1), or return NULL. sessions_find finds only open ones. */
struct session *sessions_find(struct sessions *sessions, struct session_id id);
struct session *sessions_of_connection(struct sessions *sessions, uint32_t connection);

/* Returns whether the connection is closing after its session ended; its frames are ignored. */
bool sessions_is_closing(const struct sessions *sessions, uint32_t connection);

/* Returns the session in a slot below sessions_used, in any phase. */
struct session *sessions_at(struct sessions *sessions, uint32_t slot);

/* Iterates over the open sessions, oldest first, from NULL to NULL. */
struct session *sessions_next(struct sessions *sessions, const struct session *after);

/* Iterates likewise over the sessions, in any phase, that are not parked. A parked session is a
 * named one without a client, which has only its inbox, its will and emitted subscriptions. */
struct session *sessions_next_unparked(struct sessions *sessions, const struct session *after);

/* Moves the first of those to the end and returns it; NULL: there are none. A sweep in slices needs
 * no cursor then: sessions_unparked calls reach all that existed at its start. */
struct session *sessions_rotate_unparked(struct sessions *sessions);
uint32_t sessions_unparked(const struct sessions *sessions);

uint32_t sessions_open(const struct sessions *sessions);     /* including disconnected ones */
uint32_t sessions_opening(const struct sessions *sessions);  /* OPENING */
uint32_t sessions_capacity(const struct sessions *sessions); /* all slots are below this */
uint32_t sessions_used(const struct sessions *sessions);     /* slots used so far are below this */

/* Return the authentication chain, and the roles of clients without a principal. */
const struct auth_chain *sessions_chain(const struct sessions *sessions);
struct span sessions_anonymous_roles(const struct sessions *sessions);

/* Returns the rules that session->permissions refers to, which may be those from before a reload
 * (mesh/loop/reload.h). Call it before reading that set, because it may update it. */
const struct permissions *sessions_permissions_of(struct sessions *sessions,
                                                  const struct session *session);

/* Returns whether the session has the permission at a parsed path; see permissions_allow. */
bool sessions_is_permitted(struct sessions *sessions, const struct session *session,
                           enum permission permission, struct span path);

/* Returns whether grants are suspended, and one might give the session that permission at a path
 * that the parsed selector matches. A denial would then look like a revocation. */
bool sessions_awaits_grants(const struct sessions *sessions, const struct session *session,
                            enum permission permission, struct span selector);
extern const char sessions_grants_suspended[]; /* the text of NOT_READY in that case */

/* Formats the error text for a permission that the session lacks at a path or selector. Returns
 * ERROR_ACCESS_DENIED, or ERROR_NOT_READY if it awaits grants. */
enum error sessions_format_denied(const struct sessions *sessions, const struct session *session,
                                  enum permission permission, struct span path,
                                  struct strbuf *message);

/* Returns the text of a denial by a node that does not host the session, in scratch memory: the
 * lead, such as "creating it requires", then the permission and the path. Empty without memory. */
struct span sessions_describe_required(struct sessions *sessions, const char *lead,
                                       enum permission permission, struct span path);

/* Return the latest rules, and those after that many reloads. The last few are kept. */
enum { SESSIONS_GENERATIONS = 4 };
const struct permissions *sessions_permissions(const struct sessions *sessions);
const struct permissions *sessions_generation(const struct sessions *sessions, uint32_t reloads);

/* Removes and adds roles; removing an absent role or adding a held one is no error. Permissions
 * change at once, and an event follows. Returns ERROR_INVALID_ARGUMENT as roles_validate_change
 * does, or ERROR_LIMIT_REACHED beyond ROLES_MAX or without memory. An error changes nothing. */
enum error sessions_change_roles(struct sessions *sessions, struct session *session,
                                 const struct roles *remove, const struct roles *add);

/* Replaces all roles by the output of roles_print. */
enum error sessions_set_roles(struct sessions *sessions, struct session *session,
                              struct span roles);

/* Compiles a new configuration, which outdates the permissions of every session. */
void sessions_reconfigured(struct sessions *sessions);

/* Queues a message to the client. A full queue closes the session with queue_limit_reached. */
void sessions_send(struct sessions *sessions, struct session *session,
                   const struct outgoing *message);

/* Returns whether a reply of that size fits into the queue, beside `owed` short ones that are still
 * to come. If not, counts and logs it, and the caller sends an error instead. */
bool sessions_admit_reply(struct sessions *sessions, const struct session *session, size_t bytes,
                          uint32_t owed);
#define SESSIONS_REPLY_DROPPED                                                                     \
    "the result did not fit into the session's queue; make fewer calls at once"

/* Logs that something did not fit into the session's queue, at most once a minute. */
void sessions_log_congested(struct sessions *sessions, const struct session *session,
                            const char *why);

/* Like sessions_send for a topic update, which may be conflated (mesh/queue/conflation.h). */
void sessions_send_update(struct sessions *sessions, struct session *session,
                          const struct update *update);

/* Iterates from NULL to NULL over the sessions whose queues skipped updates (conflation.h). */
struct session *sessions_next_passed(const struct sessions *sessions, const struct session *after);

/* Pops a subscription that ended because its queue was full; returns false if there is none. `key`
 * identifies the topic, whose updates have left the queue. The caller removes the subscription and
 * sends the client a final update. Call it after each fan-out, and after each incoming message,
 * because any message can fill a queue. O(1). */
bool sessions_next_ended_subscription(struct sessions *sessions, struct session **session,
                                      uint32_t *key);

/* Records a call that has ended with that code, if it has failed.
 * sessions_send_error does so itself. */
void sessions_note_failure(struct sessions *sessions, const struct session *session, unsigned code,
                           struct span why);

/* Reply with DONE or ERROR; the _at variant can carry a line and column. */
void sessions_send_done(struct sessions *sessions, struct session *session, uint64_t correlation);
void sessions_send_error_at(struct sessions *sessions, struct session *session,
                            uint64_t correlation, const struct client_error *error);
static inline void sessions_send_error(struct sessions *sessions, struct session *session,
                                       uint64_t correlation, enum error code, struct span text)
{
    const struct client_error error = {.code = (uint16_t)code, .text = text};
    sessions_send_error_at(sessions, session, correlation, &error);
}

/* Closes an open session and queues its event; further calls do nothing. Copies the text, which is
 * for the client. */
void sessions_close(struct sessions *sessions, struct session *session, enum close_reason reason,
                    struct span text);

/* Queues an event for changes to an open session; call it after making them. Listeners are notified
 * before the next message is processed. Does nothing unless the session is OPEN. O(1). */
void sessions_changed(struct sessions *sessions, struct session *session, enum session_change what);

/* Changes an open session's properties, with an event if any value differs. ERROR_LIMIT_REACHED
 * changes nothing. */
enum error sessions_change_properties(struct sessions *sessions, struct session *session,
                                      const struct property_set *changes);

/* Turns conflation on or off, and returns the number of queued updates that this merged. It starts
 * on, because the default topic policy `conflate` depends on it. O(queued messages). */
uint32_t sessions_set_conflated(struct sessions *sessions, struct session *session,
                                bool is_conflated);

/* Returns the state as the directory and listeners see it. */
enum session_state sessions_state(const struct session *session);

bool sessions_has_event(const struct sessions *sessions);

/* Pops the next event, or returns false. Handle each event before popping the next. */
bool sessions_next_event(struct sessions *sessions, struct session_event *event);

/* Refuses an OPENING or ARRIVING session with REFUSED, and frees its slot. */
void sessions_reject(struct sessions *sessions, struct session *session, enum error code,
                     struct span text);

/* Like sessions_reject, with all fields of REFUSED. */
void sessions_reject_with(struct sessions *sessions, struct session *session,
                          const struct client_refused *refused);

/* Sends REFUSED to a connection that has no session, and closes it. */
void sessions_refuse(struct sessions *sessions, uint32_t connection, uint64_t correlation,
                     enum error code, struct span text);

/* Completes SESSION_EVENT_ENDED once the other modules are notified: sends what is queued, then
 * GOODBYE, closes the connection and frees the slot. */
void sessions_free(struct sessions *sessions, struct session *session);

/* Drops pointers into the arena, which is reset when the pull ends. */
void sessions_pull_ended(struct sessions *sessions);

void sessions_check(const struct sessions *sessions);

/* Returns whether another node hosts the session, so that it only finishes pending work here. */
static inline bool sessions_drain_has_moved(const struct session *session)
{
    return session->leaving.state >= SESSION_MOVED;
}

/* Returns whether the session has moved or was closed, and stays only to finish its work here.
 * Commands and filters do not see it. */
static inline bool sessions_is_remnant(const struct session *session)
{
    return session->is_retired || sessions_drain_has_moved(session);
}

/* Record that a session has come from another node, or continues on one. For a departure, NULL
 * stands for a replica from which the session of a lost node is resumed. */
void sessions_note_arrival(struct sessions *sessions, struct session *session);
uint64_t sessions_count_arrival(struct sessions *sessions); /* of a replica; returns its number */
void sessions_note_departure(struct sessions *sessions, const struct session *session);
void sessions_watch_departures(struct sessions *sessions, session_departure_fn *call, void *owner);
const struct session_moves *sessions_moves(const struct sessions *sessions);

/* Sends MOVE, which asks the client to migrate. mesh/loop/drain.h schedules the drain.
 * nodes: as in struct client_move. addresses: groups of node_address; empty: those of all other
 * nodes. */
void sessions_drain_send_move(struct sessions *sessions, struct session *session, struct span nodes,
                              struct span addresses);

uint32_t
sessions_drain_connected(const struct sessions *sessions); /* open sessions with a connection */

#endif
