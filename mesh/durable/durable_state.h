/* durable_state.h - the data that the files of mesh/durable share. durable.c owns it.
 *
 *     HELLO -> named_login -> hosting <- adoption <- replica_store <- REPLICATE, or the file
 *                               |  \-> will
 *                               \-> replicator -> state_codec -> REPLICATE, or the file
 *
 * One mechanism moves a session: its state is written to a stream (op_stream.h), and a node that
 * has read it adopts it. That serves failover, handover, restarts and the healing of partitions. If
 * two nodes end up with one name, the directory ranks them (name_index.h), and the lower one sends
 * its inbox to the higher one in the same way.
 *
 * Lower files do not call higher ones. They wake a session, and durable_update advances it. */
#ifndef WEFT_MESH_DURABLE_DURABLE_STATE_H
#define WEFT_MESH_DURABLE_DURABLE_STATE_H

#include "mesh/durable/durable.h"
#include "mesh/durable/host/mark_expiry.h"
#include "mesh/durable/moves/departure.h"
#include "mesh/durable/moves/migration.h"
#include "mesh/durable/moves/rebalance.h"
#include "mesh/durable/recovery/census.h"
#include "mesh/durable/replicas/op_stream.h"
#include "mesh/emit/state.h"
#include "mesh/node/retry.h"
#include "proto/session_record.h"

enum {
    TARGETS_OF_BUCKET_MAX = 3, /* the upper limit of copies.number */
    HOLDERS_MAX = DURABLE_NODES_MAX - 1,
    SURVIVED_MAX = 256, /* lost hosts; far more than restart while one of them is down */
    STRANDED_MS = 1000, /* an offline member looks for a connected one to take its messages */
};

_Static_assert(TARGETS_OF_BUCKET_MAX >= (int)SETTING_COPIES_MAX &&
                   HOLDERS_MAX >= 2 * SETTING_COPIES_MAX,
               "a session has space for its present and its former replicas");

/* For outbox_charge: looking at a session, and opening, sending or closing one. */
enum { VISIT_WORK = 8, MOVE_WORK = 500 };

/* Marks the handle of a transfer that must not replace the receiver's replica of the session. */
#define TRANSFER_HANDLE_BIT (UINT64_C(1) << 63)

#define PPM UINT64_C(1000000)

/* A pass over all sessions and replicas, in slices. */
struct named_scan {
    bool is_running;
    uint32_t slot;
    uint64_t round; /* see durable_admit_slice */
};

/* The members that should hold the replicas of a bucket, best first. A *bucket* is one of the
 * RECORD_BUCKETS classes into which a host's sessions fall by their ID. Placing buckets instead of
 * sessions keeps a change of membership cheap, and lets one word describe what a member holds. */
struct replica_targets {
    uint32_t count;
    struct durable_peer *peers[TARGETS_OF_BUCKET_MAX];
};

struct name_key {
    uint8_t bytes[DURABLE_KEY_BYTES];
};

/* How much of a session a stream has carried, by the counters of its parts. Zeroed: nothing. */
struct state_cursor {
    uint64_t record, keys, marks;
    uint64_t position;   /* the next inbox entry */
    uint32_t kept_bytes; /* of the record's subscriptions; see record_delta.h */
};

/* A pass over an inbox that continues across iterations, while the inbox changes. */
struct inbox_walk {
    struct named *named;     /* NULL: it has not begun, or the session has gone */
    struct inbox_walk *next; /* of the same session */
    uint64_t position;       /* the next entry; 0: it starts over, because the inbox was replaced */
    uint64_t peer;           /* of an inbox_copy.h; 0: it is a draft */
};

/* A STATE for a file whose entries are being collected; see state_draft.h. Zeroed: none. */
struct state_draft {
    struct inbox_walk walk;
    struct op_writer rows;
    uint64_t since, forgets; /* of the cursor and of the writer, when it began */
    uint64_t seen;           /* the end of the inbox at the last slice */
};

/* A member that stores a replica of a hosted session. */
struct holder {
    struct durable_peer *peer;
    uint64_t ticket; /* of its first, whole state; 0: not written yet */
};

/* How much a copy knows of its client; see revision.h. */
struct revision {
    uint64_t number, version; /* of a login, and of the session on that login's node */
};

/* The votes for one copy of a name; see ballot.h. */
struct ballot {
    uint64_t id; /* 0: it has not begun */
    struct revision revision;
    struct retry retry;
    uint32_t count;
    uint64_t voters[TARGETS_OF_BUCKET_MAX];
};

/* See routing_lease.h. */
struct routing_lease {
    uint64_t requested_ns; /* of the last request that enough members have granted */
    uint64_t renew_ns;
    uint64_t seq;     /* of the last message before the last request */
    uint64_t barrier; /* that followed the first grants; 0: there were none yet */
};

/* The life of a hosted session; host_state.h has the diagram. */
enum host_life {
    HOST_OFFLINE,
    HOST_CONNECTED,
    HOST_ENDING, /* it has no subscriptions, and stays for its will and its groups' messages */
    HOST_OVER,   /* it has been closed for good, and is freed when that event is dispatched */
};

/* The wait of an offline session whose expiry has passed; see expiry.h. */
struct overdue {
    uint64_t since_ns; /* 0: it is not overdue */
    uint64_t census;   /* after which it may end; 0: it needs another one */
    bool is_evicted;   /* it must end anyway, because the node is full */
    struct list_node in_waiting;
};

/* Whether a connection that is to be replaced has passed on its input; see hosting.c. */
enum takeover_input { INPUT_UNKNOWN, INPUT_REQUESTED, INPUT_CONFIRMED };

/* The part of a session that this node hosts. */
struct hosted_part {
    struct durable_name name; /* as in the directory */
    enum host_life life;
    enum close_reason reason; /* why it is ending or over */
    bool is_discarded;        /* its client ends it or its user is barred, so other copies end */
    bool has_expired;         /* by proof, and on the node of its last login */
    bool is_substitute;       /* as in struct durable_record */
    bool must_release;        /* likewise */
    bool is_stored;           /* it is replicated and persisted */
    bool has_will_key;        /* the directory has `will_key` */
    bool must_place;          /* it needs replicas before anything commits */
    bool is_unreplicated;
    bool is_only_copy; /* messages may have committed that none of its holders has confirmed */
    bool is_member;    /* it is not durable, and has had a group at level 1 or 2 */
    bool has_ousted;   /* `adopted_from` will be informed */
    struct name_key will_key;
    uint32_t settling;     /* logins and transfers that await a commit and a barrier */
    uint32_t arriving;     /* the transfers among them */
    uint64_t adopted_from; /* the node that was considered dead, until a client or a merge comes */
    uint64_t expires_ns;   /* if it is offline; if it is ending, when it may close */
    uint64_t absent_copy;  /* a node that was lost or fell silent while it had the session */
    uint64_t first_number; /* as in struct durable_record */
    uint64_t jumped_ms;    /* of the shared clock, as far as its numbers include it */
    uint64_t login_census; /* after it, the directory has all earlier logins with its name */
    struct {
        uint64_t number, census; /* of a tombstone that is yet to be applied; 0: none */
        uint64_t merged; /* the first login of the newest other session that has merged into it */
    } revived;           /* see name_tombstones_apply */
    struct revision revision; /* unless `name.is_served` */
    struct overdue overdue;
    uint64_t will_ns, grace_ns;
    uint64_t outlast_ns;   /* until then, it keeps its name against a session that it replaced */
    uint64_t connected_ns; /* when its last login completed */
    uint64_t contested_ns; /* since when another node has had its name; 0: none has */
    struct {
        uint64_t instance; /* at which a client waits for it; 0: none */
        uint64_t since_ns, until_ns;
        uint64_t drain_ns; /* since when only its messages on their way have kept it; 0: not yet */
        bool is_fresh;
        uint8_t input;   /* enum takeover_input */
        bool may_resume; /* this node's client may continue it now */
    } taker;
    struct {
        uint64_t receiver; /* see host_state_receiver */
        uint64_t sent_ns, version, stream;
        uint64_t end_bytes; /* it has arrived when the stream has popped so many */
        enum durable_transfer kind;
    } transfer; /* the last one, which matters only while the session is frozen */
    struct state_cursor replicated; /* what its holders have been sent */
    uint32_t holder_count;
    struct holder holders[HOLDERS_MAX]; /* by rank; former ones come last */
    struct list *dirty;                 /* durable->urgent or ->lazy; NULL: neither */
    struct list_node in_dirty, in_placing, in_blocking, in_awake;
};

/* replica_state.h has the diagram. */
enum replica_life {
    REPLICA_FOLLOWING,  /* a stream or the file is writing it */
    REPLICA_ORPHANED,   /* no live node is known to host the session */
    REPLICA_SUPERSEDED, /* a live node has continued it, but may not have replicated it yet */
};

/* The part of a session that another node hosts, or that was read from the file. */
struct replica_part {
    struct durable_peer *source; /* NULL: the file */
    uint64_t source_handle;
    uint64_t stream; /* of its source, which wrote it last */
    struct inbox inbox;
    struct span record, intents; /* as received; owned */
    uint64_t record_ms;          /* when the record was written, by durable_run_ms */
    uint64_t seen_at;            /* a live node that has hosted it since its source was lost */
    uint64_t successor;          /* the last such node, even if it is lost too */
    uint64_t listed_ns;          /* when unhosted.h last listed it; 0: it is not listed */
    uint64_t offered_ns;         /* when it was last sent to a host for a merge; 0: never */
    uint64_t superseded_bytes;   /* its part of that sum in struct emitter */
    uint32_t file_holes;         /* file.holes when it was last read whole */
    uint8_t rank;
    uint8_t state;     /* enum replica_life */
    bool is_overflow;  /* it is an orphan that was due, but did not fit */
    bool is_continued; /* a host has adopted or merged this very state, or a later one */
    struct list_node in_orphans;
    struct named *next; /* replica with the same name */
    struct ballot ballot;
    struct list_node in_returning;
    /* Of a hint queue, which is never among the orphans; see hint_queues.h: */
    struct list_node in_queues;
    uint64_t adopted_ticket; /* covers its hints in this node's queues; 0: they are not there */
    uint64_t queue_bytes;    /* an estimate; 0: it has changed since */
};

struct named {
    uint32_t slot;
    uint64_t handle; /* identifies it in this node's streams */
    struct session_id id;
    struct name_key key;
    uint64_t version;                  /* counts its changes, across nodes */
    uint64_t record_count, keys_count; /* count the changes of these parts here, from 1 */
    struct state_cursor saved;         /* in the file */
    bool is_in_file;
    struct list_node in_unsaved;
    struct inbox_walk *walks;
    struct deadline timer;
    struct session *session; /* NULL: it is a replica */
    union {
        struct hosted_part host;
        struct replica_part replica;
    };
};

/* An *oust* notifies a node that was considered dead that this one has acted for one of its
 * sessions, by serving the client or emitting the will. It waits here until that node returns,
 * which must then not do the same; see DURABLE_OUSTED. */
struct oust {
    struct name_key key;
    uint64_t number, version;
    struct span record; /* if not empty, it is DURABLE_OVERRIDDEN instead */
    uint64_t stream;    /* that it was last written to; 0: none */
};

/* The buckets of a lost host that this node or its predecessors have continued. */
struct survived_host {
    uint64_t instance, buckets, placement;
    uint64_t lender, lent; /* a member that has passed these of the buckets on to this node */
};

/* A member, or a former one. */
struct durable_peer {
    uint64_t instance;
    uint32_t slot;
    bool is_member;
    bool has_streams;  /* FEATURE_EMIT; kept while it is not a member */
    bool was_linked;   /* before that it gets no replicas, which would stall every commit */
    bool had_replicas; /* here, when it was lost */
    bool is_gone;      /* it never returns */
    uint64_t lost_ns;  /* when it ceased to be a member */
    uint64_t lease_ns; /* of the last request for a routing lease that it has granted */
    struct list_node in_active;
    struct member_status status; /* zeroed until it has published one */
    struct migration_target push;
    struct departure_peer departure;

    struct {
        struct op_writer ops;    /* until they are acknowledged */
        struct op_chunk *unsent; /* the next to send */
        uint64_t stream;
        uint64_t acknowledged, sent; /* indexes of chunks */
        uint64_t progress_ns;        /* of the last acknowledgment, or the first chunk after it */
        struct retry ping;
        uint64_t rewind_ns; /* when that may happen again */
        uint64_t pause_ns;
        uint64_t first_ticket;  /* of this stream; a holder with an earlier one has no replica */
        uint64_t refusals;      /* DURABLE_REFUSED received for this stream */
        uint64_t full_until_ns; /* it gets no further replicas; 0: it does */
        bool refuses_small;     /* until then, it is full even for small inboxes */
        uint64_t hints_full_ns; /* until then, it gets no hint queues */
        uint64_t placement;     /* of the last DURABLE_SWEEP */
        bool has_failed;        /* it gets no replicas until it answers after pause_ns */
        bool needs_sweep;
        bool has_bulk;         /* it has carried slices since it was last idle */
        uint8_t timeouts;      /* of streams since then */
        uint64_t window_extra; /* see peer_stream_has_bulk_space */
        struct chain ousts;    /* until they are acknowledged */
        bool has_new_ousts;
    } out;

    struct {
        struct op_reader ops;
        uint64_t stream, index, probe;
        struct disk_progress saved; /* of `index` */
        bool has_stale;
        uint64_t buckets, placement; /* of its last DURABLE_SWEEP */
        uint32_t replicas;
        uint64_t refusals;        /* DURABLE_REFUSED sent for this stream */
        uint64_t refused_buckets; /* of which it may therefore lack replicas */
        uint64_t copying_ns;      /* of its last DURABLE_COPYING */
        bool must_acknowledge, has_gap, is_broken, is_full;
    } in;

    struct {
        uint64_t probe, answered; /* see peer_sync.h */
        uint64_t answered_ns;
        uint64_t head, view; /* as in struct durable_ack */
        bool is_busy, is_awaited;
    } sync;
};

/* login_state.h has the diagram. */
enum login_wait {
    LOGIN_AWAITS_NODE,      /* it is new, or this node may be cut off or was stalled */
    LOGIN_AWAITS_LOCAL,     /* the session on this node: its connection, its will or its end */
    LOGIN_AWAITS_HANDOVER,  /* or the end of the session, after a TAKE to its host */
    LOGIN_AWAITS_ADOPTION,  /* of a lost node's session */
    LOGIN_AWAITS_DIRECTORY, /* a barrier, which proves that no member has the name */
    LOGIN_AWAITS_BALLOT,    /* which proves that no majority has a later copy */
    LOGIN_OVER_LIMIT,       /* its session has come, but did not fit */
    LOGIN_ENDED,            /* it was welcomed or refused, and has been freed */
};

/* An authenticated HELLO that waits for its name. */
struct named_login {
    uint32_t slot;
    struct session *session; /* it has ended if the slot's id or phase has changed */
    struct session_id id;
    struct name_key key;
    enum login_wait state;
    uint64_t began_ns;
    uint64_t doubt_ns;                          /* of its first barrier */
    uint64_t taken_from, taken_number, take_ns; /* the last TAKE */
    uint64_t gone_number;                       /* names up to this number have ended */
    bool gone_is_fresh;                         /* .. even if they reappear */
    uint64_t barrier;         /* after which the directory has every earlier login; 0: none */
    uint64_t reserved_number; /* see name_reservation.h; 0: it has no reservation */
    bool has_slot; /* this node hosted the name, so a new session only replaces another */
    struct ballot ballot;
    struct deadline timer;
    struct list_node in_awake;
};

/* A *settlement* is the deferred answer to a login or a transfer: a WELCOME or a RELEASE. It waits
 * until the replicas have the session (its ticket commits), and then until all members know the
 * session's host (its barrier passes). */
struct settlement {
    uint64_t ticket, barrier; /* barrier 0: it only confirms replicas */
    uint64_t handle;
    uint64_t number; /* of the login whose WELCOME it releases; 0: none */
    struct {
        uint64_t instance, handle, version; /* of the transfer that it answers; 0: none */
        uint64_t copy, replica_ns; /* the session here, and until when it may await its replica */
        uint64_t until_ns; /* it is repeated until then, as long as barriers skip a member */
    } release;
};

/* The suspicion that this node is cut off; see isolation.h. */
struct isolation {
    uint64_t since_ns;  /* 0: there is none */
    uint64_t until_ns;  /* it outlasts the contact until then */
    uint64_t rejoin_ns; /* after a long silence, members are awaited until then; 0: they are not */
    uint64_t silent_ns; /* wills wait until then while all members are silent */
    uint64_t poll_ns;
    uint64_t death_ns;     /* since when a view is awaited in place of answers; 0: none is */
    uint32_t slot, pinged; /* the next sessions to look at, and to ping */
    bool lacks_contact;
};

/* The tombstones of one kind that belong into the file; see tombstone_file.h. */
struct tombstone_log {
    struct list all;           /* the oldest first */
    struct list_node *unsaved; /* the first of them that the file lacks; NULL: none */
    uint64_t first, next;      /* the lowest valid number in the file, and the next one to give */
};

enum { TOMBSTONE_KINDS = 2 }; /* closes and names */

enum sync_phase { SYNC_DONE, SYNC_PROBING, SYNC_SETTLING };

enum durable_stage {
    DURABLE_STARTING,
    DURABLE_SERVING,
    DURABLE_LEAVING,
    DURABLE_STOPPING,
    DURABLE_LEFT
};

struct durable {
    struct service_env env;
    struct emitter *emitter;
    struct durable_hooks hooks;
    struct session_backup *backup; /* NULL: no cluster backup is running */
    enum durable_stage stage;
    bool has_work;   /* for durable_update */
    bool has_output; /* for durable_flush */
    bool must_push;  /* see durable_push_with_flush */
    bool is_tick_due;
    struct deadline tick;
    uint64_t round; /* of durable_admit_slice, from 1 */
    struct durable_iteration {
        bool has_slice, has_refused;
        uint32_t logins, settlements; /* advanced so far */
        uint32_t entries;             /* see durable_admit_entry */
    } iteration;
    uint64_t handles; /* the last one given; they begin at a random number */
    uint64_t run_base_ms, run_since_ns;

    struct slots named;
    struct hashmap by_handle; /* by source and handle; hosted ones have this node as the source */
    struct hashmap by_key;    /* hosted ones */
    struct hashmap replicas_by_key; /* the first of each name */
    struct named **by_slot;         /* hosted ones, by their session's slot */
    struct list awake;
    struct named_scan wake_scan;
    uint32_t unreplicated;
    uint32_t contested;  /* hosted ones whose name another node has too */
    bool has_seen_names; /* of other nodes */

    struct slots logins;
    struct hashmap logins_by_key;
    struct list awake_logins;

    struct slots peers;
    struct hashmap peers_by_instance;
    struct list active; /* peers with something to send, or to wait for */
    bool has_new_peers, needs_sweep;
    bool has_forgotten_peer;        /* it may return as a new one, with replicas that are stale */
    struct named_scan hosted_scan;  /* compares holders with targets */
    struct named_scan replica_scan; /* finds orphans, and replicas that are no longer needed */
    struct replica_targets targets[RECORD_BUCKETS];
    uint64_t placement;   /* counts their changes */
    bool reports_buckets; /* it has a file, and has had a session */

    uint64_t ticket;     /* covers the changes since the last flush */
    uint64_t taken;      /* the last ticket that durable_take_ticket has returned */
    struct list urgent;  /* sessions with changes that something waits for */
    struct list lazy;    /* with others, which are written by lazy_ns */
    struct list placing; /* whose holders differ from their targets */
    uint64_t lazy_ns;
    struct chain committing; /* settlements */
    struct chain passing;
    struct chain repeating; /* those that get another barrier at the next tick */
    uint64_t repeat_ns;     /* not before then */
    struct list returning;  /* replicas of handovers that wait for a released session to close */
    struct op_chunk *spent; /* a link may refer to them until the pull ends */
    uint64_t stop_ticket;

    struct {
        struct list copies;            /* see inbox_copy.h */
        struct list stages, discarded; /* see inbox_stage.h */
        uint64_t discarded_bytes;
        struct list blocking; /* sessions without whose new replicas nothing commits */
        uint64_t notice_ns;   /* when DURABLE_COPYING is due */
    } slices;

    struct list orphans;      /* replicas whose source is lost */
    struct hashmap offered;   /* those that were sent to a host, by handle */
    uint32_t unhosted;        /* of these, those that no live node is known to host */
    uint32_t overflow;        /* of these, those that did not fit */
    uint64_t overflow_log_ns; /* when they may be logged again */
    uint64_t orphans_round;
    uint64_t adoption_barrier;   /* covers earlier adoptions .. */
    uint32_t adoption_uncovered; /* .. but not so many */
    uint32_t orphans_left;       /* in the running review */
    uint64_t orphans_ns;         /* when they are reviewed next */
    uint64_t restored_ns;        /* since when those from the file may be adopted; 0: not yet */

    struct {
        enum sync_phase phase;
        uint64_t probe;
        uint64_t began_ns;
        uint64_t seen_ns;  /* of the last input */
        uint64_t stale_ns; /* logins that began earlier may have waited out a long stall */
        uint64_t refutations, refuted_ns; /* COUNTER_refutations, and when it last rose */
        uint64_t rejoined_ns;            /* when it last regained writes.min_members, or its disk */
        uint64_t stalled_ns, resumed_ns; /* the inputs around the last stall; see will.c */
        uint64_t login_held_ns; /* when a login last had to wait for this, or for isolation.h */
        bool may_be_dead, has_sent_clock;
        bool has_joined_established; /* the cluster was serving before this node started */
        bool lacks_members;          /* of writes.min_members */
        bool lacks_answers;          /* from that many, since a replica fell silent */
    } sync;

    struct {
        struct member_status own, published;
        uint64_t next_ns;      /* when `own` is published again; 0: it never was */
        struct deadline timer; /* also advances pushes, rounds and confirmations */
    } status;
    struct migration migration;
    struct departure departure;
    struct rebalance rebalance;

    struct {
        struct list queues, dirty; /* this node's */
        struct list replicas;      /* of other nodes' queues, and those from the file */
        struct hashmap adopted;    /* the hints in its queues that other nodes have made */
        uint64_t ticket, placed;   /* of the last change, and of the last queue for a new holder */
        uint64_t review_ns;
    } hints;

    struct {
        uint32_t replicas; /* without which nothing commits; see quorum.h */
        bool is_majority;  /* with their host, they are writes.min_members nodes */
        bool is_repairing; /* a change that has not committed may lack some of them */
        uint64_t ticket;   /* earlier ones commit only together with it */
    } quorum;
    struct routing_lease lease;

    struct census census;
    uint64_t reunion_ns;     /* when a member that was considered dead last returned */
    uint64_t reunion_census; /* after it, logins know the copies on all such members */
    struct {
        struct list waiting; /* sessions, for their census */
        uint64_t round;
    } overdue;

    struct {
        struct chain written; /* by this node, the oldest first; see name_tombstones.h */
        uint32_t count;
        uint64_t census, requested_ns; /* the one that is awaited; 0: none */
        uint64_t confirmed_ns;         /* a census that began then or later has passed */
        uint64_t round;
        bool are_ignored; /* a member has listed a session that one of them ends */
    } tombstones;

    struct isolation isolation;
    struct mark_expiry mark_expiry;

    struct {
        struct list unsaved;
        struct disk_progress tickets;
        struct op_writer writers[DURABLE_CHANNELS];
        struct op_reader readers[DURABLE_CHANNELS];
        struct state_draft drafts[DURABLE_CHANNELS];
        struct list shards[DURABLE_CHANNELS]; /* see shard_file.h */
        struct tombstone_log tombstones[TOMBSTONE_KINDS];
        uint64_t age_ms;  /* of the last block that was restored */
        uint64_t read_ms; /* the wall clock when it was read */
        uint32_t holes;   /* the damaged places before that block */
        bool is_restoring, has_sessions;
        bool is_emptied;     /* by a drain */
        bool is_continuing;  /* the last block of changes was full */
        uint32_t round_left; /* sessions */
        uint64_t written_ns; /* of the last block */
        uint64_t batch;      /* with `topics.fsync: always`, the one that syncs it */
        uint64_t dumping;    /* handle of the session whose dump spans blocks; 0: none */
        uint32_t dumping_slot;
        bool is_dump_outdated;
        uint64_t nodes_saved[DURABLE_CHANNELS]; /* 1 + lost_nodes.changes then; 0: not yet */
    } file;

    struct {
        struct survived_host hosts[SURVIVED_MAX]; /* a ring; see survivors.h */
        uint32_t count;
        bool is_due; /* the targets may lack some */
    } survived;
};

static inline uint64_t durable_now_ns(const struct durable *durable)
{
    return durable->env.context->now_ns;
}

/* Returns the ticket that covers all changes so far, and requests the flush that closes it. A
 * ticket that nobody has taken stays open, because closing it would cost a tick or an fsync. */
static inline uint64_t durable_take_ticket(struct durable *durable)
{
    durable->has_output = true;
    return durable->taken = durable->ticket;
}

/* Makes the next flush send the new directory entries, in one frame with the streams' chunks. */
static inline void durable_push_with_flush(struct durable *durable)
{
    durable->must_push = durable->has_output = true;
}

/* Returns a clock that continues across restarts with the file, and stands still in between. */
static inline uint64_t durable_run_ms(const struct durable *durable)
{
    return durable->run_base_ms + (durable_now_ns(durable) - durable->run_since_ns) / MS_NS;
}

/* Makes a timer expire at that time or earlier. */
static inline void durable_arm(struct durable *durable, struct deadline *timer, uint64_t at_ns)
{
    if (!timer_wheel_is_set(timer) || timer->at_ns > at_ns)
        timer_wheel_set(durable->env.context->deadlines, timer, at_ns);
}

static inline void durable_tick_in(struct durable *durable, uint64_t ms)
{
    durable_arm(durable, &durable->tick, durable_now_ns(durable) + ms * MS_NS);
}

static inline void durable_review_in(struct durable *durable, uint64_t ms)
{
    durable_arm(durable, &durable->status.timer, durable_now_ns(durable) + ms * MS_NS);
}

/* Returns whether this iteration has done enough work that background tasks should wait. */
static inline bool durable_is_busy(const struct durable *durable)
{
    const struct context *context = durable->env.context;
    return outbox_work(context->outbox) >= context->config->work_budget / 3;
}

/* Returns whether a background task may run a slice now. Each task gets one slice per round. After
 * a failure many tasks run at once, and their slices would add up, so a round extends over further
 * iterations if one is busy. A task that is refused asks again in the next iteration.
 *   last  the round of its last slice; 0: none */
static inline bool durable_admit_slice(struct durable *durable, uint64_t *last)
{
    if (*last == durable->round)
        return false;
    if (durable->iteration.has_slice && durable_is_busy(durable)) {
        durable->iteration.has_refused = true;
        return false;
    }
    *last = durable->round;
    durable->iteration.has_slice = true;
    return true;
}

static inline uint64_t durable_slice_bytes(const struct durable *durable)
{
    return durable->env.context->config->inbox_slice_bytes;
}

/* Returns whether the inbox from that position on is small enough to be written in one step. */
static inline bool durable_fits_step(const struct durable *durable, const struct inbox *inbox,
                                     uint64_t from)
{
    return inbox_rest_is_below(inbox, from, 2 * durable_slice_bytes(durable));
}

enum { ENTRIES_AT_ONCE = 16384 }; /* about a millisecond of work */

/* Returns whether this iteration may duplicate or free another entry, or else requests the next. */
static inline bool durable_admit_entry(struct durable *durable)
{
    if (durable->iteration.entries++ < ENTRIES_AT_ONCE)
        return true;
    durable_tick_in(durable, 0);
    return false;
}

/* Returns whether this node is about to adopt sessions. */
static inline bool durable_is_adopting(const struct durable *durable)
{
    return durable->unhosted > durable->overflow || durable->replica_scan.is_running;
}

/* Returns whether the holders of some sessions may differ from their targets. */
static inline bool durable_is_placing(const struct durable *durable)
{
    return durable->placing.count > 0 || durable->hosted_scan.is_running;
}

static inline uint32_t durable_replicas_wanted(const struct durable *durable)
{
    return mesh_config_session_replicas(durable->env.context->config);
}

/* Returns whether too few members can take replicas. All buckets have equally many targets. */
static inline bool durable_lacks_replicas(const struct durable *durable)
{
    return durable->targets[0].count < durable->quorum.replicas;
}

/* Returns whether other members of a quorum would replace this node because of its disk. */
static inline bool durable_is_disk_stalled(const struct durable *durable)
{
    return durable->quorum.replicas > 0 && durable->env.context->config->syncs_always &&
           disk_sync_delay_ns(durable->env.context, MESH_FILE_SESSIONS) >=
               REPLICA_TIMEOUT_MS * MS_NS;
}

/* Returns when to look again at something that has been awaited since then: soon at first. */
static inline uint64_t durable_poll_ns(const struct durable *durable, uint64_t since_ns)
{
    uint64_t now_ns = durable_now_ns(durable), wait_ns = (now_ns - since_ns) / 4 + MS_NS;
    return now_ns + (wait_ns < 100 * MS_NS ? wait_ns : 100 * MS_NS);
}

static inline struct durable_peer *durable_peer_of(const struct durable *durable, uint64_t instance)
{
    uint32_t slot = hashmap_get(&durable->peers_by_instance, (struct hashmap_key){.low = instance});
    return slot == HASHMAP_NONE ? NULL : slots_get(&durable->peers, slot);
}

static inline bool durable_is_reachable(const struct durable *durable,
                                        const struct durable_peer *peer)
{
    const struct link *link = links_of_instance(durable->env.context->links, peer->instance);
    return peer->is_member && link != NULL && link->forward_up;
}

#endif
