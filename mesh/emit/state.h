/* state.h - the data that the files of mesh/emit share. emitter.c owns it.
 *
 *     EMIT -> publish -> routing ---- level 0 ----------------------> arrival -> recipient
 *                \-> window -> routing -> routes -> transfers -> link_receiver -/    | inbox
 *                                 \-> retained -> mesh/topics -> replay ----------->/
 *
 * Lower files do not call higher ones. They put work into lists that emitter_update processes. */
#ifndef WEFT_MESH_EMIT_STATE_H
#define WEFT_MESH_EMIT_STATE_H

#include "mesh/emit/delivery/inbox.h"
#include "mesh/emit/delivery/slow_start.h"
#include "mesh/emit/routing/interest_index.h"
#include "mesh/node/retry.h"
#include "mesh/queue/fanout.h"
#include "mesh/service_base/service_env.h"
#include "mesh/session_timeouts.h"
#include "mesh/sessions/session_table.h"
#include "mesh/sessions/subscription_limits.h"
#include "mesh/topics/index/subscription_index.h"
#include "proto/emit_node.h"
#include "proto/path.h"
#include "proto/selector.h"

/* Indexes of `emitter.timers`. */
enum emit_timer {
    EMIT_TIMER_PACING, /* of barriers */
    EMIT_TIMER_BARRIER,
    EMIT_TIMER_SYNC,      /* repeats the barrier of a starting node */
    EMIT_TIMER_LINGER,    /* withdraws unused node interest */
    EMIT_TIMER_TRANSFERS, /* sends what waited for a link, and retransmits */
    EMIT_TIMER_ROUTES,    /* looks for the new hosts of sessions */
    EMIT_TIMER_ROUTING,   /* ends the pause between two slices */
    EMIT_TIMER_SWEEP,     /* reviews the routes that are stalled or have hints */
    EMIT_TIMER_LOST_HOSTS,
    EMIT_TIMER_LOSSES,    /* logs dropped hints */
    EMIT_TIMER_MEMBERS,   /* repeats the barrier of subscriptions that a member may lack */
    EMIT_TIMER_WINDOW,    /* emit.timeout */
    EMIT_TIMER_RETAINED,  /* retries writes */
    EMIT_TIMER_CONGESTED, /* retries recipients whose queue was full */
    EMIT_TIMER_SLOW,      /* retries those that have reached their limit in slow_start.h */
    EMIT_TIMER_SHRINK,    /* frees the rings of empty inboxes */
    EMIT_TIMER_REPLAY,
    EMIT_TIMER_BROADCASTS,
    EMIT_TIMER_ABSENCE, /* reports possible losses after this node was considered dead */
    EMIT_TIMER_REPORTS, /* see absence.h */
    EMIT_TIMER_LOAD,    /* reviews the members of groups */
    EMIT_TIMER_WATCH,   /* continues the sweep of inbox_watch.h */
    EMIT_TIMERS
};

enum {
    EMIT_SCRATCH_BYTES = 128 * 1024,
    EMIT_WINDOW_BYTES_MAX = 64 * 1024 * 1024,
    EMIT_LINK_BYTES_MAX = 4 * 1024 * 1024, /* a link with more queued is congested */
};

/* The subscriptions of this node's sessions to one selector. */
struct local_selector {
    struct selector_node *node;
    uint64_t id;                /* interest_index_id of the selector alone */
    struct list listed;         /* subscriptions outside groups that are served one by one */
    struct list following;      /* those that are served in batches .. */
    struct groups *batches;     /* .. through these (mesh/queue/fanout.h); NULL: there are none */
    uint32_t references;        /* all subscriptions */
    uint32_t node_references;   /* those that need node interest */
    bool is_registered;         /* the directory has the node interest */
    struct list_node lingering; /* registered without need, until withdraw_ns */
    uint64_t withdraw_ns;
    uint64_t last_barrier; /* the highest first_barrier of its subscriptions */
    uint16_t bytes;
    uint8_t text[];
};

enum replay_state { REPLAY_NONE, REPLAY_AWAITS_REPLY, REPLAY_DUE, REPLAY_JOINT };

/* Whether the session may read a subscription's whole selector. */
enum subscription_access { ACCESS_PARTIAL, ACCESS_WHOLE, ACCESS_LOST };

struct emit_subscription {
    struct list_node of_selector, of_recipient, of_replay;
    struct recipient *recipient;
    struct local_selector *selector;
    uint64_t id; /* interest_index_id of group and selector */
    uint64_t tag;
    uint64_t stamp;         /* of its last SUBSCRIBE; see cancellations.h */
    uint64_t first_barrier; /* the first one that found it on this node, at its level */
    uint64_t raised_until;  /* it had level 0, which peers may assume until this barrier passes */
    uint64_t unknown_until; /* peers may lack it until this barrier passes */
    uint32_t number;
    uint32_t record_at;     /* its offset in the replicas' record; UINT32_MAX: it is new */
    uint32_t serial;        /* recipient->subscribes at its last SUBSCRIBE .. */
    uint32_t replay_serial; /* .. and at the one that asked for the replay */
    uint8_t replay_state;   /* enum replay_state */
    uint8_t access;         /* enum subscription_access */
    uint8_t level;
    bool wants_replay; /* its option `replay` is not `never` */
    bool may_be_stale; /* its barrier left writes open, so its replay may have had old values */
    bool skip_own;
    bool is_addressed; /* by session interest; otherwise by node interest */
    bool is_restored;  /* peers know it from its former host, whatever `unknown_until` is */
    bool is_suspended; /* a group member that may not read its whole selector */
    uint16_t group_bytes;
    uint8_t group[];
};

/* What keeps a recipient from sending more of its inbox. */
enum recipient_wait {
    RECIPIENT_IDLE,
    RECIPIENT_READY,
    RECIPIENT_COMMITTING,
    RECIPIENT_CONGESTED,
    RECIPIENT_SLOW, /* see slow_start.h */
    RECIPIENT_WAITS
};

/* What has changed in a recipient with is_tracked. */
enum recipient_change {
    RECIPIENT_CHANGED_INBOX = 1,
    RECIPIENT_CHANGED_RECORD = 2, /* its subscriptions, or its session */
    RECIPIENT_CHANGED_KEYS = 4,
    RECIPIENT_CHANGED_LAZILY = 8, /* with any of these: nothing waits for it to commit */
};

/* How far a session has moved to another node; mesh/durable/host/host_state.h has the diagram. */
enum recipient_handover {
    HANDOVER_NONE,
    HANDOVER_SENT,     /* its state is on its way, and the receiver has not answered */
    HANDOVER_ADOPTED,  /* likewise, but the directory shows that the receiver continues it */
    HANDOVER_RELEASED, /* it stays listed only for members that do not know the new host yet */
};

/* What ends a connection's input that is still queued; see emitter_session_hung_up. */
enum recipient_hangup { HANGUP_NONE, HANGUP_GOODBYE, HANGUP_LOST, HANGUP_ABANDONED };

enum { RECIPIENT_WINDOW_DEFAULT = 1024 };

/* All state of one local session. */
struct recipient {
    struct session *session;
    uint64_t number; /* never reused; references from the window name it */
    struct list subscriptions;
    struct list downgrades;              /* see downgrades.h */
    struct cancellations *cancellations; /* see cancellations.h; NULL: none */
    uint64_t last_stamp;                 /* the highest of those and of its subscriptions */
    uint64_t releases_until; /* a stub precedes new level 2 deliveries below it: recipient.c (R4) */
    uint64_t unchecked;      /* its first entry from the current suspension of grants; 0: none */
    uint32_t subscriptions_bytes;
    bool may_be_outdated; /* it was adopted, and another copy may have further subscriptions */
    bool awaits_logs;     /* it refuses messages until the end of the pause in routing_pause.h */
    bool has_had_group;   /* at level 1 or 2 */
    bool has_published;   /* at level 1 or 2, or with `retain` */
    uint8_t hangup;       /* enum recipient_hangup */
    uint32_t subscribes;  /* counts its SUBSCRIBEs */
    uint32_t kept_bytes;  /* this much of its encoded subscriptions is as its replicas have it */
    struct inbox inbox;
    uint64_t ticket;        /* of its newest operation that must commit; see struct emitter */
    uint8_t handover;       /* enum recipient_handover */
    bool holds_welcome;     /* its queue is blocked until its login has settled */
    bool skips_level_0;     /* .. and it has not subscribed since, so it counts as offline */
    bool is_being_replaced; /* a login awaits the rest of this connection's input */
    bool is_refusing;       /* addressed messages are refused */
    bool has_refused;       /* one was, for either reason */
    bool has_stranded;      /* entries stayed because their group had no connected member */
    bool has_returned;      /* other members have refused some of those */
    bool is_tracked;        /* its changes are reported to emitter->on_changed */
    uint64_t version;       /* set there; it counts them */
    uint64_t admitted;      /* its replicas count the entries below this position as in flight */
    uint32_t reassigning;   /* entries that stay until another member has acknowledged them */
    uint32_t link_breaks;   /* of the emitter, when its marks last took them into account */
    struct {
        uint64_t end;             /* the next position when emitter_drain_inbox began; 0: not yet */
        uint64_t first, since_ns; /* the oldest entry, and since when it has been that */
    } drain;

    /* As a publisher: */
    struct list keys;
    uint32_t connection;    /* counts its connections; replies belong to one */
    uint32_t unanswered;    /* replies that this connection awaits */
    uint32_t unconfirmed;   /* its replies that wait for all members; see replies.h */
    uint32_t emitting;      /* its entries in the window */
    uint64_t emitted_seq;   /* of its last message of level 1 or 2 */
    uint64_t accepted_seq;  /* the highest `seq` of the connection's accepted EMITs */
    uint16_t fence;         /* enum error for the EMITs behind one that was refused .. */
    uint64_t fenced_ns;     /* .. at this time .. */
    uint64_t fence_reply;   /* .. with this message of the outbound queue */
    uint64_t next_error_ns; /* when a level 0 failure may be reported again */

    /* Used by recipient.c: */
    enum recipient_wait wait;
    struct list_node waiting, shrinking;
    bool is_unlisted;         /* it is offline, and its subscriptions are in no `listed` */
    struct follower follower; /* of its only subscription, in batches */
    struct list losses;       /* level 0 messages that were dropped and not reported yet */

    /* For inbox_limits.c: */
    uint64_t timed_position, timed_ns; /* a sampled entry, and when it was appended */
    uint64_t next_scan_ns;             /* for expired messages */
    uint32_t spare_bytes; /* above a lowered limit: what drop_oldest has freed and not yet reused */
    bool has_warned;      /* see inbox_watch.c */

    uint64_t acknowledged; /* the highest position that this connection has acknowledged */
    uint64_t progress_ns;  /* of the last entry sent, or acknowledged while others waited */
    struct slow_start slow_start;
    struct {
        struct list messages;
        uint32_t bytes;
    } held; /* see holdback.h */

    struct {
        struct list_node link; /* in emitter->loaded */
        uint64_t position;     /* the end of its inbox at the last review */
        bool is_busy;
    } load; /* see group_load.h */

    /* Used by arrival.c: */
    uint64_t stamp;         /* the arrival that matched it last .. */
    uint8_t level;          /* .. at this level */
    struct recipient *next; /* among its matches */

    uint64_t broadcast;    /* the last one that it has had; see broadcasts.h */
    struct replay *replay; /* NULL: no subscription has one pending */
};

enum { INBOX_WARNINGS_MAX = 8 }; /* per sweep, so that a fleet's outage cannot flood the log */

/* What the running sweep of inbox_watch.c has found so far. */
struct inbox_sweep {
    uint32_t slot; /* the next one; 0: no sweep is running */
    uint64_t work; /* slots and entries that the current slice has visited */
    uint32_t nearly_full, dormant;
    uint32_t warned; /* inboxes that were logged, and have not been below 60% since */
    uint64_t fullest_permille, tenant_permille;
    struct session_id fullest;
    struct session_id tenant; /* a session of the fullest tenant that is near its quota */
    uint32_t warnings_count;
    struct inbox_warning {
        struct session_id session;
        uint64_t offline_ms;
    } warnings[INBOX_WARNINGS_MAX];
};

/* Refers to a recipient that may have ended since. */
struct recipient_ref {
    uint64_t number; /* 0: none */
    uint32_t slot, connection;
};

/* A message that this node has accepted, until all its destinations have it. */
struct window_entry {
    struct list_node of_window;
    struct list_node queued;      /* waits to be routed, and then for its retained write */
    struct list_node of_write;    /* in retained.pending */
    struct emit_message *message; /* NULL: a level 2 retry, which only waits for the original */
    uint64_t seq;
    uint64_t ticket; /* it is routed once this has committed, and all later ones after it */
    uint64_t deadline_ns;
    uint64_t write_number;       /* counts retained writes */
    struct window_entry *parent; /* waits for this one */
    struct session_id sender;
    struct recipient_ref owner; /* the publisher, or with `position` the previous group member */
    uint64_t correlation, key;
    uint64_t token;    /* for emitter->on_finished; 0: none */
    uint64_t group;    /* it is only for another member of this group than `sender` */
    uint64_t position; /* of the entry in the owner's inbox that it replaces */
    uint32_t pending;  /* what it still waits for */
    uint32_t dropped;
    uint16_t code; /* enum error: of the retained write */
    uint8_t level;
    uint8_t hops;           /* how often it was reassigned */
    bool may_modify;        /* the publisher has modify_topic at the path */
    bool may_be_unstored;   /* it succeeds even if the topic store has no space for it */
    bool is_unstored;       /* that has happened */
    bool is_awaited;        /* the owner's connection expects a reply */
    bool is_after_overflow; /* it was reassigned because an inbox was full */
    bool is_withdrawn;      /* its retained write is not started again */
    bool skips_groups;      /* it is a retry, and an earlier attempt serves them */
    bool is_left_behind;    /* its session has moved, and relies on this node to finish it */
    bool is_answered;
};

/* One EMIT_FORWARD with a link_seq, until it is acknowledged. */
struct transfer {
    struct list_node of_peer;
    struct emit_message *message;
    struct window_entry *entry; /* set if it is also for ordinary subscriptions */
    uint64_t seq, link_seq;
    uint64_t opened_ns;
    uint64_t ticket; /* to this node: it is acknowledged once this has committed */
    struct list targets;
    uint32_t dropped;
    uint8_t level;
    bool was_sent;
    bool has_hint;
};

/* An addressed delivery of a window entry, or a hint (hints.h). */
struct target {
    struct list_node of_route, of_transfer;
    struct window_entry *entry;   /* NULL: it is a hint .. */
    struct hint_queue *queue;     /* .. in this queue, at `position` */
    struct emit_message *message; /* the entry or the queue holds it */
    uint64_t seq;                 /* of the entry; 0: a hint that is out of order */
    struct route *route;
    struct transfer *transfer; /* NULL: not on its way */
    uint64_t group;
    uint16_t position;
    uint16_t refusal; /* enum error, as in struct emit_exception */
    uint8_t level;
    bool may_have_arrived; /* in an earlier transfer, to a node that was lost */
    bool is_continued, is_inherited, is_repeat; /* as in struct emit_target */
};

/* The pending targets of one session, in order. */
struct route {
    struct session_id session;
    struct list targets;
    struct target *unsent; /* the first that is not on its way */
    struct list *list;     /* routes.touched, routes.polled or NULL */
    struct list_node link;
    uint64_t instance; /* where they were last sent .. */
    uint32_t epoch;    /* .. and for which epoch */
    uint32_t number;
    uint64_t parked_ns;           /* since when they have had no host; 0: they have one */
    uint32_t idle_ms;             /* for how long sweeps have seen no progress */
    uint32_t hints;               /* among its targets */
    uint32_t overflowed;          /* retained messages beyond memory.hints since conflate_hints */
    struct emit_message *address; /* for its next hint; NULL: it has had none */
    uint64_t expires_ns;          /* the end of its hint window */
    bool has_group_hints;
    bool is_merging;  /* see session_routes_note_merge */
    bool was_resumed; /* a live node has listed its session since its host was last lost */
    bool is_swept;    /* it was touched by a sweep */
};

/* Sessions that another node has continued: from which epoch, and when this node learned that. */
struct continued_sessions {
    struct hashmap epochs, ticks;
};

/* What this node knows of a member, or of itself. */
struct emit_peer {
    uint64_t instance;      /* 0: the slot is free */
    uint64_t stamp;         /* the last level 0 message for its ordinary subscriptions */
    bool wants_entry;       /* they match the entry being routed */
    bool is_selected;       /* it has transfers of the entry being routed .. */
    struct emit_peer *next; /* .. as have these: see emitter->selected */
    uint64_t congested_ns;  /* since when its link is congested; 0: it is not */
    uint64_t returned_ns;   /* when it came back from being declared dead; 0: never */

    struct {
        struct emit_barrier fields; /* of this node's own */
        uint64_t id, received_id;
        bool is_due;          /* its own is not confirmed yet */
        uint64_t received_ns; /* 0: it has sent none */
        uint64_t recipients;  /* recipients_made at that time */
    } report;                 /* that one node had declared the other dead */

    struct {
        struct list transfers;
        struct transfer *unsent; /* the next to send */
        struct list_node active; /* in emitter->sending */
        uint64_t link_seq;       /* the last one given */
        uint64_t acknowledged;
        uint64_t bytes;
        uint64_t progress_ns; /* of the last acknowledgement or probe */
        uint64_t
            acknowledged_ns; /* of the last acknowledgement, or when it last had no transfers */
        uint64_t hint_bytes; /* of the transfers that carry hints */
    } out;

    struct {
        uint64_t received, committed, acknowledged; /* link_seqs */
        uint64_t correlation;                       /* the highest of its messages, which ascend */
        struct chain commits;                       /* of received ones that wait for a ticket */
        struct chain exceptions;                    /* that the sender may not have yet */
        struct list_node due;                       /* in emitter->acknowledging */
        uint64_t gap_ns;                            /* when a gap was last reported */
        uint32_t last_break;                        /* emitter->link_breaks at the link's last */
        bool has_gap;
    } in;

    struct {
        struct list_node awaited, lagging, requesting;
        bool has_answered;
        bool is_silent; /* it missed a barrier, and is not awaited until it answers */
        bool is_busy;   /* it has the interest for the running barrier, but a write is pending */
        uint64_t confirmed;      /* the last barrier that it has answered, even if late */
        uint64_t directory_head; /* of its log, as needed here */
        uint64_t topics_head;
        uint64_t leased_until_ns; /* it may route with this node's consent until then */
        uint64_t correlation, head, write_number; /* of its own request */
        struct retry asked;
        uint64_t asked_number; /* of the barrier in the last request to it */
    } barrier;

    /* The Unix time at which it first joined, if this node had accepted messages; or 0. */
    uint64_t unknown_ms;

    struct {
        uint64_t head;    /* this much of its directory log is needed to end the pause */
        bool is_surveyed; /* it is known which logs it has */
        bool wants_logs;  /* in the answer to its own request */
    } survey;             /* see routing_pause.h */
};

struct emitter {
    struct service_env env;
    struct interest_index index;
    struct inbox_store store;
    struct chain_pool chains;
    struct deadline timers[EMIT_TIMERS];
    struct recipient **recipients; /* by session slot */
    struct emit_peer *peers;       /* by the slot in env.peers; the first is this node */
    uint8_t *scratch;              /* EMIT_SCRATCH_BYTES, for encoding one message's fields */
    uint64_t recipients_made;
    uint32_t link_breaks;  /* how often a member has skipped messages on its link to this node */
    uint64_t seq;          /* of the last message that was accepted here */
    uint64_t sync_barrier; /* that emitter_is_synced awaits .. */
    uint64_t synced_ns;    /* .. and when it last returned true; 0: not yet */
    uint64_t stamp;        /* counts walks over matches */
    uint64_t superseded_bytes; /* of the orphans whose sessions another node has adopted */
    struct marks marks;        /* of the messages for ordinary subscriptions */

    /* The commit gate. Whoever replicates a session gives its recipient ascending tickets.
     * Deliveries, acknowledgements and replies wait until emitter_committed has passed them. */
    uint64_t committed;
    uint64_t held_seq; /* entries up to it that have an intent are not routed yet */
    uint64_t lease_ns; /* no entry is routed from then on; 0: this node needs no lease */
    uint64_t heard_ns; /* when a client was last known to be reachable */

    /* Reports the outcome of publish_internal. It must not call into mesh/emit. */
    void (*on_finished)(void *owner, uint64_t token, enum error code);
    /* Reports bits of enum recipient_change, and may raise the recipient's ticket. */
    void (*on_changed)(void *owner, struct recipient *recipient, unsigned change);
    bool (*may_lack_logins)(const void *owner); /* after a stall, until peers have answered */
    /* See emit_offline_ms; may be NULL. */
    uint64_t (*offline_ms)(const void *owner, const struct session *session);
    /* Reports a session whose awaits_logs was just set. The owner must end its refusal later. */
    void (*on_refusing)(void *owner, struct session *session);
    /* Reports a session that may have missed acknowledged messages, and cannot receive MISSED. */
    void (*on_missed)(void *owner, struct session *session);
    /* Reports that a barrier begins, whose frames can take other messages along; may be NULL. */
    void (*on_barrier)(void *owner);
    /* Reports a directory entry of OWNERSHIP_KIND_NAME; may be NULL. */
    void (*on_name_registered)(void *owner, const struct handler *handler);
    /* Adds a target to a hint queue, and returns the ticket that covers it; 0 without memory. */
    uint64_t (*on_hint_added)(void *owner, struct target *target, struct emit_message *address,
                              uint64_t serial);
    void (*on_hint_removed)(void *owner, const struct target *target); /* may be NULL */
    void *owner;

    /* See mesh_observe_messages; may be NULL. */
    void (*on_refused)(void *observer, struct span principal, struct span value);
    void (*on_assigned)(void *observer, struct session_id member, uint64_t group, struct span value,
                        bool is_reassigned);
    void *observer;

    struct list waiting[RECIPIENT_WAITS]; /* recipients; the list RECIPIENT_IDLE is unused */
    struct list shrinking, loaded;
    uint64_t held_bytes;                /* see holdback.h */
    struct list sending, acknowledging; /* peers */
    struct emit_peer *selected;
    uint64_t transfers_made, forwards_made;
    bool is_congested;     /* some link may be down or congested; see routing_find_obstacle */
    uint64_t inspected_ns; /* when that was last verified */
    uint64_t link_log_ns;  /* when a loss may be logged again */

    /* The last survey of inbox_limits.c. */
    struct {
        uint64_t number, next_ns;
        uint64_t largest_bytes; /* of one tenant's inboxes */
        bool spares_prompt;     /* subscribers that keep up were left out */
    } survey;

    struct {
        struct inbox_sweep sweep;
        struct session_id fullest, tenant; /* in the last complete one, as the following */
        bool is_inbox_nearly_full, is_memory_nearly_full;
    } watch;

    struct {
        struct slots slots;
        struct hashmap by_id; /* from recipient and id */
        struct subscription_limits limits;
        struct list lingering;
    } subscriptions;

    struct chain replies[3]; /* DONEs that wait for a barrier, for all members, and for a ticket */

    struct {
        struct list entries, unrouted;
        struct window_entry *routing; /* a broadcast between two slices; NULL: none */
        struct window_entry *timed;   /* the oldest whose deadline has not passed */
        uint64_t bytes;
        uint32_t left_behind; /* entries */
        struct slots keys;
        struct hashmap by_key;
    } window;

    struct {
        struct slots slots;
        struct hashmap by_session;
        struct list touched;
        struct list polled; /* parked ones without hints, and those with a backlog */
        uint64_t directory_hash, scanned_ns; /* when the last poll began */
        uint32_t poll_left, sweep_cursor;
    } routes;

    struct {
        uint64_t bytes;          /* of MEMORY_INBOXES, for this node's hints .. */
        uint64_t replica_bytes;  /* .. and about this much for those of others */
        struct chain committing; /* window entries */
        struct hashmap logged;   /* the sessions whose losses were logged, until log_ns */
        struct slots tallies;    /* their losses since */
        uint64_t log_ns;
    } hints;

    struct {
        struct list hosts;
        deadline_fn *review;
        struct continued_sessions continued[2]; /* the newer one first */
        uint64_t continued_ns;                  /* when the older is dropped */
        bool has_accepted; /* a message of level 1 or 2, since this node started */
        bool has_names;    /* some node has listed a durable session since then */
    } lost;

    struct {
        uint64_t survey_ns;   /* when the members are surveyed again; 0: routing is not paused */
        uint64_t barrier;     /* the first of the current survey */
        uint64_t divided_ns;  /* the nodes that were lost since then are expected back .. */
        bool is_overdue;      /* .. unless they have had their time */
        struct list listings; /* see session_listing.h */
    } pause;                  /* see routing_pause.h */

    struct {
        uint64_t started, passed, wanted; /* numbers of barriers */
        uint64_t head, write_number;      /* of this node when the current one started */
        uint64_t started_ns;
        bool is_partial;        /* the current one has skipped a member */
        bool wants_logs;        /* it began during a pause of routing */
        uint64_t incomplete;    /* the last one that did, or timed out */
        uint64_t complete;      /* the last one that did neither */
        uint64_t held_until_ns; /* when the leases of lost nodes end */
        uint64_t whole;         /* the last complete one, while no node was absent or catching up */
        struct list awaited, lagging, requesting; /* peers */
        struct retry repeated;                    /* paces barrier_repeat */
    } barrier;

    struct {
        struct slots paths;
        struct hashmap by_path;
        struct list pending;     /* window entries, by write_number */
        struct list due, failed; /* paths */
        uint64_t write_number;
        uint64_t recent_until_ns;    /* other nodes may still lack a write until then */
        uint64_t returned_ns;        /* the latest of all peers */
        uint64_t recipients_at_loss; /* recipients_made when a member was last lost */
        uint64_t barrier_at_loss;    /* barrier.started at that time */
        uint64_t retry_until_ns;     /* a retry may store an abandoned write until then */
        uint64_t barrier_at_retry;   /* the latest barrier in which some node expected that */
    } retained;

    struct {
        struct last_retained *ring; /* NULL: none has arrived yet */
        struct hashmap by_path;
        uint32_t next;
    } last_retained;

    struct {
        struct list ready, blocked, late;
        uint64_t round_ns, blocked_ns;
        uint64_t late_until_ns; /* until then, some subscription may be stale */
        uint32_t budget;        /* left in the round */
    } replays;

    struct {
        struct list pending;
        uint64_t bytes, made;
        uint32_t selector; /* the index of the one that the oldest has reached .. */
        uint32_t left;     /* .. and its subscriptions to visit; 0: it has not begun */
    } broadcasts;

    struct {
        uint32_t cursor;     /* the next subscription for EMIT_TIMER_ABSENCE */
        uint64_t recipients; /* recipients_made at this node's return, until that is reported */
        uint32_t silent;     /* lost nodes that may only be cut off */
    } absence;
};

static inline void emit_note_refusal(const struct emitter *emitter, const struct session *session,
                                     const struct emit_message *message)
{
    if (emitter->on_refused != NULL)
        emitter->on_refused(emitter->observer,
                            session == NULL ? span_text("") : session_table_principal(session),
                            emit_message_value(message));
}

static inline uint64_t emit_now_ns(const struct emitter *emitter)
{
    return emitter->env.context->now_ns;
}

static inline void emit_note_change(struct emitter *emitter, struct recipient *recipient,
                                    unsigned change)
{
    if (recipient->is_tracked)
        emitter->on_changed(emitter->owner, recipient, change);
}

/* Records that a subscription changes or ends, so replicas need it and all later ones again. */
static inline void emit_note_subscription(const struct emit_subscription *subscription)
{
    if (subscription->record_at < subscription->recipient->kept_bytes)
        subscription->recipient->kept_bytes = subscription->record_at;
}

/* Makes the session's later stamps exceed this one, whatever this node's clock shows. */
static inline void emit_note_stamp(struct recipient *recipient, uint64_t stamp)
{
    if (stamp > recipient->last_stamp)
        recipient->last_stamp = stamp;
}

/* Returns how long a durable session has been offline, on any node; 0 for all other sessions. */
static inline uint64_t emit_offline_ms(const struct emitter *emitter, const struct session *session)
{
    return emitter->offline_ms == NULL ? 0 : emitter->offline_ms(emitter->owner, session);
}

/* Makes a timer expire at that time or earlier. */
static inline void emit_wake_at(struct emitter *emitter, enum emit_timer timer, deadline_fn *expire,
                                uint64_t at_ns)
{
    struct deadline *deadline = &emitter->timers[timer];
    if (!timer_wheel_is_set(deadline) || deadline->at_ns > at_ns) {
        deadline->expire = expire;
        deadline->owner = emitter;
        timer_wheel_set(emitter->env.context->deadlines, deadline, at_ns);
    }
}

static inline void emit_wake_in(struct emitter *emitter, enum emit_timer timer, deadline_fn *expire,
                                uint64_t ms)
{
    emit_wake_at(emitter, timer, expire, emit_now_ns(emitter) + ms * MS_NS);
}

/* Returns a live member, or this node; NULL for any other instance. */
static inline struct emit_peer *emit_peer_of(const struct emitter *emitter, uint64_t instance)
{
    const struct node *node = peers_sender(emitter->env.peers, instance);
    return node == NULL ? NULL : &emitter->peers[node->slot];
}

/* Returns the link to a member if it is up. */
static inline struct link *emit_link_of(const struct emitter *emitter, const struct emit_peer *peer)
{
    struct link *link = links_of_instance(emitter->env.context->links, peer->instance);
    return link != NULL && link->forward_up ? link : NULL;
}

static inline struct recipient_ref emit_ref_of(const struct recipient *recipient)
{
    return (struct recipient_ref){.number = recipient->number,
                                  .slot = recipient->session->slot,
                                  .connection = recipient->connection};
}

static inline struct recipient *emit_deref(const struct emitter *emitter, struct recipient_ref ref)
{
    struct recipient *recipient = ref.number == 0 ? NULL : emitter->recipients[ref.slot];
    return recipient != NULL && recipient->number == ref.number ? recipient : NULL;
}

static inline struct hashmap_key emit_key_of(const struct recipient *recipient, uint64_t id)
{
    return (struct hashmap_key){.high = recipient->number, .low = id};
}

/* Returns the recipient's subscription with that interest_index_id; NULL: none. */
static inline struct emit_subscription *
emit_subscription_of(const struct emitter *emitter, const struct recipient *recipient, uint64_t id)
{
    uint32_t number = hashmap_get(&emitter->subscriptions.by_id, emit_key_of(recipient, id));
    return number == HASHMAP_NONE ? NULL : slots_get(&emitter->subscriptions.slots, number);
}

/* Returns the route of a session; NULL: nothing is pending for it. */
static inline struct route *emit_route_of(const struct emitter *emitter, struct session_id session)
{
    uint32_t number = hashmap_get(&emitter->routes.by_session, hashmap_key_of_id(session));
    return number == HASHMAP_NONE ? NULL : slots_get(&emitter->routes.slots, number);
}

static inline struct span emit_selector_text(const struct local_selector *selector)
{
    return span_of(selector->text, selector->bytes);
}

/* Returns whether a message may be copied into a queue now. Copying a large one for all of its
 * receivers at once would keep the node from answering probes. Other input stops at the work
 * budget, so it cannot use up twice that and starve these. */
static inline bool emit_admit_copy(struct emitter *emitter, const struct emit_message *message)
{
    enum { BYTES_PER_WORK = 40 }; /* it is copied again on its way to the socket */
    struct context *context = emitter->env.context;
    if (message == NULL || message->bytes <= CLIENT_MESSAGE_BYTES_MAX)
        return true;
    if (outbox_work(context->outbox) > 2 * (uint64_t)context->config->work_budget)
        return false;
    outbox_charge(context->outbox, message->bytes / BYTES_PER_WORK);
    return true;
}

#define EMIT_SYSTEM_PREFIX "$SYS/brokers/"

/* Returns whether a path or selector is among those of system_events.h. */
static inline bool emit_is_system(struct span path)
{
    const size_t bytes = sizeof EMIT_SYSTEM_PREFIX - 1;
    return path.data[0] == '$' && path.bytes > bytes &&
           memcmp(path.data, EMIT_SYSTEM_PREFIX, bytes) == 0;
}

/* Returns whether MQTT clients expect only nodes to write the path: it is among those events, or
 * under $SYS/broker with the statistics, and is not the state of a bridge. */
static inline bool emit_is_reserved(struct span path)
{
    return path.data[0] == '$' &&
           (emit_is_system(path) || path_is_at_or_above(span_text("$SYS/broker"), path)) &&
           !selector_matches(span_text(EMIT_BRIDGE_STATES), path);
}

static inline uint8_t emit_lower_level(uint8_t a, uint8_t b)
{
    return a < b ? a : b;
}

/* Returns the item of a list node, or NULL for NULL. */
#define EMIT_ITEM(node, type, member)                                                              \
    ((node) == NULL ? NULL : CONTAINER_OF(node, struct type, member))

#endif
