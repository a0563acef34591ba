/* named_state.h - the record of a named session or replica, and named.h's table of them. */
#ifndef WEFT_MESH_DURABLE_NAMED_STATE_H
#define WEFT_MESH_DURABLE_NAMED_STATE_H

#include "mesh/base/slots.h"
#include "mesh/base/timer_wheel.h"
#include "mesh/durable/durable.h"
#include "mesh/durable/replicas/op_stream.h"
#include "mesh/node/retry.h"
#include "proto/session_record.h"

enum {
    TARGETS_OF_BUCKET_MAX = 3, /* the upper limit of copies.number */
    HOLDERS_MAX = DURABLE_NODES_MAX - 1,
};

static_assert(TARGETS_OF_BUCKET_MAX >= (int)SETTING_COPIES_MAX &&
                  HOLDERS_MAX >= 2 * SETTING_COPIES_MAX,
              "a session has space for its present and its former replicas");

/* Marks the handle of a transfer that must not replace the receiver's replica of the session. */
#define TRANSFER_HANDLE_BIT (UINT64_C(1) << 63)

/* A pass over all sessions and replicas, in slices. */
struct named_scan {
    bool is_running;
    uint32_t slot;
    uint64_t round; /* see durable_admit_slice */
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
    struct list *dirty;                 /* the table's `urgent` or `lazy`; NULL: neither */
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

/* All sessions and replicas, and the lists that they enter as their states change. */
struct named_table {
    struct slots named;
    struct hashmap by_handle; /* by source and handle; hosted ones have this node as the source */
    struct hashmap by_key;    /* hosted ones */
    struct hashmap replicas_by_key; /* the first of each name */
    struct named **by_slot;         /* hosted ones, by their session's slot */
    struct list awake;
    struct named_scan wake_scan;
    uint32_t unreplicated;
    uint32_t contested; /* hosted ones whose name another node has too */

    struct list urgent; /* sessions with changes that something waits for */
    struct list lazy;   /* with others, which are written by lazy_ns */
    uint64_t lazy_ns;

    struct list orphans;    /* replicas whose source is lost */
    struct hashmap offered; /* those that were sent to a host, by handle */
    uint32_t unhosted;      /* of these, those that no live node is known to host */
    uint32_t overflow;      /* of these, those that did not fit */
};

#endif
