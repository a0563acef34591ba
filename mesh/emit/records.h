/* records.h - the records that pass between the modules of mesh/emit: subscriptions, recipients,
 * window entries, transfers, routes and peers. state.h has the tables that hold them. */
#ifndef WEFT_MESH_EMIT_RECORDS_H
#define WEFT_MESH_EMIT_RECORDS_H

#include "mesh/emit/delivery/inbox.h"
#include "mesh/emit/delivery/slow_start.h"
#include "mesh/emit/routing/interest_index.h"
#include "mesh/node/retry.h"
#include "mesh/queue/fanout.h"
#include "mesh/service_base/service_env.h"
#include "mesh/sessions/session_table.h"
#include "mesh/topics/index/subscription_index.h"
#include "proto/emit_node.h"

struct emitter;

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
    bool is_addressed;   /* by session interest; otherwise by node interest */
    bool is_restored;    /* peers know it from its former host, whatever `unknown_until` is */
    bool is_suspended;   /* a group member that may not read its whole selector */
    bool is_withholding; /* likewise, but it stays listed as a last resort; see denials.h */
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

/* Positions that the client may hold from another copy of its session; see releases.h. */
struct foreign_positions {
    uint64_t from, end; /* 0: none */
    uint64_t cursor;    /* this connection has been sent the stubs below it */
};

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
    uint64_t ticket;        /* of its newest operation that must commit; see commit_gate.h */
    uint8_t handover;       /* enum recipient_handover */
    bool holds_welcome;     /* its queue is blocked until its login has settled */
    bool skips_level_0;     /* .. and it has not subscribed since, so it counts as offline */
    bool is_being_replaced; /* a login awaits the rest of this connection's input */
    bool is_refusing;       /* addressed messages are refused */
    bool has_refused;       /* one was, for either reason */
    bool has_stranded;      /* entries stayed because their group had no connected member */
    bool has_returned;      /* other members have refused some of those */
    bool is_tracked;        /* its changes are reported to emitter->hooks.on_changed */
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

    struct foreign_positions foreign;

    /* Used by losses.c: */
    struct list losses;     /* not reported yet */
    bool has_logged_losses; /* of this connection */
    struct {
        uint64_t count, position; /* of inbox.drops, and the first entry sent behind their report */
    } reported;

    /* For inbox_limits.c: */
    uint64_t timed_position, timed_ns; /* a sampled entry, and when it was appended */
    uint64_t next_scan_ns;             /* for expired messages */
    uint32_t spare_bytes; /* above a lowered limit: what drop_oldest has freed and not yet reused */
    bool has_warned;      /* see inbox_watch.c */

    struct {
        uint64_t from; /* no entry below this position is or will be withheld */
        uint64_t next_move_ns;
    } withheld; /* see denials.h */

    uint64_t acknowledged; /* the highest position that this connection has acknowledged */
    uint64_t progress_ns;  /* of the last entry sent, or acknowledged while others waited */
    struct slow_start slow_start;
    struct {
        struct list messages;
        uint32_t bytes;
    } held; /* see holdback.h */

    struct {
        struct list_node link; /* in emitter->group_load.loaded */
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
    uint64_t token;    /* for emitter->hooks.on_finished; 0: none */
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
    bool is_dropped;        /* it is only sent so that a member learns of its loss */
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

/* What this node knows of a member, or of itself. */
struct emit_peer {
    uint64_t instance;      /* 0: the slot is free */
    uint64_t stamp;         /* the last level 0 message for its ordinary subscriptions */
    bool wants_entry;       /* they match the entry being routed */
    bool is_selected;       /* it has transfers of the entry being routed .. */
    struct emit_peer *next; /* .. as have these: see emitter->routing.selected */
    uint64_t congested_ns;  /* since when its link is congested; 0: it is not */
    uint64_t returned_ns;   /* when it came back from being declared dead; 0: never */

    struct {
        struct emit_barrier fields; /* of this node's own */
        uint64_t id, received_id;
        bool is_due;          /* its own is not confirmed yet */
        uint64_t received_ns; /* 0: it has sent none */
        uint64_t recipients;  /* recipients.made at that time */
    } report;                 /* that one node had declared the other dead */

    struct {
        struct list transfers;
        struct transfer *unsent; /* the next to send */
        struct list_node active; /* in emitter->transfers.sending */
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
        struct list_node due;                       /* in emitter->receiver.acknowledging */
        uint64_t gap_ns;                            /* when a gap was last reported */
        uint32_t last_break; /* emitter->receiver.link_breaks at the link's last */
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
        uint64_t requested_ns;                    /* since when it has been in `requesting` */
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

/* Returns the item of a list node, or NULL for NULL. */
#define EMIT_ITEM(node, type, member)                                                              \
    ((node) == NULL ? NULL : CONTAINER_OF(node, struct type, member))

#endif
