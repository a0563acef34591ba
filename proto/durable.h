/* durable.h - the stream of operations that carries named sessions to replicas, to their next node
 * and to the sessions file.
 * Memory: spans point into the frame or at the caller's bytes. */
#ifndef WEFT_PROTO_DURABLE_H
#define WEFT_PROTO_DURABLE_H

#include "proto/emit.h"
#include "proto/entry_letters.h"
#include "proto/topic.h"

enum {
    DURABLE_KEY_BYTES = 17, /* a directory path of OWNERSHIP_KIND_NAME: a letter and a digest */
    DURABLE_CLIENT_BYTES_MAX = 400, /* what a directory value has room for */
    DURABLE_NODES_MAX = 8, /* that share a session: its host, and present and former replicas */
    DURABLE_OP_BYTES_MAX = 1100 * 1024, /* fits a message of 1 MiB; more is sent in pieces */
    DURABLE_BLOCK_HEAD_BYTES = 17,
    DURABLE_KEPT_BYTES_MAX = 1 << 28, /* far above the subscriptions that a session may have */
    /* Sizes of the packed rows in struct durable_op. */
    DURABLE_ENTRY_BYTES = 42,
    DURABLE_RANGE_BYTES = 13,
    DURABLE_MARK_BYTES = 16,
    DURABLE_GAP_BYTES = 24,
    DURABLE_INTENT_BYTES = 25,
    DURABLE_CANCELLATION_BYTES = 16,
};

#define DURABLE_STAMP_MAX (UINT64_C(1) << 62)

/* KIND_REPLICATE. Body: groups of durable_op; empty: it only requests REPLICATED. */
struct durable_chunk {
    uint64_t stream;   /* a higher one starts over, and makes the sender's replicas stale */
    uint64_t index;    /* counts the stream's chunks with a body, from 0 */
    uint64_t probe;    /* returned in REPLICATED */
    uint64_t clock_ms; /* with `probe`, from a node that serves: its mesh/node/shared_clock.h */
};

/* KIND_REPLICATED: a cumulative acknowledgment. */
struct durable_ack {
    uint64_t stream;
    uint64_t index; /* of the next chunk that the sender of this message expects */
    uint64_t probe; /* the highest received */
    uint64_t head;  /* of its directory log */
    uint64_t view;  /* with `probe`: a digest of its members; see mesh/durable/recovery/census.h */
    uint64_t clock_ms;   /* with `probe`: its mesh/node/shared_clock.h */
    bool has_gap;        /* a later chunk arrived, so the missing ones must be resent */
    bool is_broken;      /* it cannot continue this stream */
    bool is_full;        /* with is_broken: for lack of memory */
    bool is_busy;        /* it may be about to adopt sessions */
    bool is_established; /* its cluster has been serving for a while */
    uint64_t refusals;   /* `index` is valid only after this many DURABLE_REFUSED of the stream */
};

enum durable_op_type {
    DURABLE_MESSAGE = 1, /* defines the message `id` for the entries that follow */
    DURABLE_FORGET = 2,  /* no later entry refers to the messages defined so far */
    DURABLE_STATE = 3,   /* the session `handle`, or its changes */
    DURABLE_DROP = 4,    /* the receiver drops its replica of the session `handle` */
    DURABLE_SWEEP = 5,   /* the receiver drops the sender's stale replicas; it has the buckets
                            whose bits are in `number`, as of the placement `version` */
    DURABLE_PIECE = 6,   /* `bytes` are the part at `offset` of an operation of `total` bytes */
    DURABLE_TAKE = 7, /* a client wants the name `bytes`, which has this `number`, at the sender */
    DURABLE_GONE = 8, /* answers TAKE: the session with that name and number has ended */
    DURABLE_RELEASE = 9,    /* answers a transfer: the session `handle` is safe at the sender */
    DURABLE_OUSTED = 10,    /* the sender adopted that name, number and version while the receiver
                            was considered dead, and has emitted the will or served the client;
                            number 0: it has emitted a will with that name or will key */
    DURABLE_SURVIVED = 11,  /* these buckets of the lost host `handle`, as in its SWEEP, have been
                              continued and replicated again */
    DURABLE_REFUSED = 20,   /* the sender has not kept the STATE with this `handle`, `version` and
                              `transfer` of the stream `number` */
    DURABLE_CONFIRM = 21,   /* the sender leaves, and its topic log has the head `number`; with
                              `is_whole`, the receiver also syncs its sessions file */
    DURABLE_CONFIRMED = 22, /* answers the CONFIRM `handle`; `is_whole`: the sender has a file */
    DURABLE_FENCE = 12, /* does nothing; its acknowledgment covers earlier messages on the link */
    DURABLE_OVERRIDDEN = 13, /* the sender's copy has ended with this `record`, which has
                                overrides that another copy may lack; `version` counts its relays */
    /* Only in a file: `bytes` are the part at `offset` of the directory shard of the lost node
     * `handle`, as of the `version` of its log. It is kept `until_ms` (Unix time). `is_whole` marks
     * the last part, and `is_fresh` a node that may still be running. Version 0 drops the shard. */
    DURABLE_SHARD = 35,
    /* Only in a file: `bytes` list the nodes that the writer expects, in place of earlier lists. */
    DURABLE_EXPECTED = 36,
    /* Only in a file: `bytes` are the directory path and value of the tombstone `handle`. Without
     * them, the tombstones below `handle` are obsolete. `rank` is 1 for names, and 0 for closes. */
    DURABLE_TOMBSTONE = 37,
    /* Only in a file: `bytes` list the writer's members; see mesh/service_base/last_members.h. */
    DURABLE_MEMBERS = 38,
    /* A client that claims to be that of the session `id` tried to log in `age_ms` ago. */
    DURABLE_POSTPONE = 30,
    /* Begins a block of a file that was written before the previous block had been synced. */
    DURABLE_TENTATIVE = 31,
    /* Asks whether the receiver has a copy of the name `bytes` that is later than the sender's, by
     * `number`, `served_version`, `epoch` and `version`. */
    DURABLE_POLL = 40,
    DURABLE_VOTE = 41, /* answers the POLL `handle` for the name `bytes`: the sender has none */
    /* Asks whether the receiver's members have the hash `number`, and with `is_fresh`, whether all
     * its copies of lost nodes' sessions have reached a host. */
    DURABLE_LEASE = 42,
    DURABLE_LEASED = 43, /* confirms the LEASE `handle` */
    /* Adds `entries` up to `last` to the partial inbox `stage`, and removes those below `number`.
     * With `is_whole`, it starts that inbox, or drops it if `number` is 0. With a `handle`, the
     * receiver takes the entries from its replica of that session. Never in a file. */
    DURABLE_SLICE = 44,
    DURABLE_COPYING = 45, /* the sender's commits, and thus its RELEASEs, wait for slices */
};

/* Why a STATE transfers the session to its receiver. */
enum durable_transfer { DURABLE_STAYS, DURABLE_HANDOVER, DURABLE_MERGE };

/* A MERGE of a copy that its sender does not host is an *offer*, and is ignored if it adds nothing.
 * A message counts as new if the receiver's marks lack it. Marks expire, so a CAUTIOUS offer needs
 * more: the receiver has a mark of that origin, or cannot have removed one. It is also ignored if
 * the receiver hosts another session that has not absorbed the offered one. */
enum durable_offer { DURABLE_NO_OFFER, DURABLE_OFFER, DURABLE_CAUTIOUS_OFFER };

/* A group: one operation. Packed rows are little-endian. */
struct durable_op {
    uint8_t type;         /* enum durable_op_type; unknown ones are skipped */
    uint64_t handle;      /* chosen by the writer of the stream */
    struct span bytes;    /* MESSAGE: a DELIVER message without per-receiver fields */
    struct session_id id; /* MESSAGE: its origin and seq, or for a replayed value 0 and a number */
    uint64_t age_ms;      /* of the message or the record */
    /* STATE: */
    uint64_t version; /* counts the session's changes */
    bool is_whole;    /* it replaces what the receiver has; RELEASE: all members know the host */
    uint8_t transfer; /* enum durable_transfer */
    /* With a record: the receiver's among the nodes that may adopt it. In a MERGE, it is an enum
     * durable_offer instead. */
    uint8_t rank;
    struct span record; /* one group of durable_record; empty: unchanged */
    /* its subscriptions follow this much of those in the previous record; never in a file */
    uint32_t kept_bytes;
    /* new ones: position u64, message id (0: a stub), tag u64, group u64, level u8, is_replay u8 */
    struct span entries;
    struct span ranges;  /* all that remain: first position u64, count u32, are stubs u8 */
    uint64_t last, sent; /* the highest position, and the highest that was sent to the client */
    uint64_t dropped, dropped_for, unannounced; /* as in struct inbox_drops */
    struct span marks;                          /* changed ones: origin u64, seq u64 */
    struct span retries; /* likewise: messages that arrived as a retry from another node */
    struct span gaps;    /* all, or none if unchanged: origin u64, from u64, to u64 */
    bool has_intents;    /* `intents` replace the previous ones */
    /* key u64, origin u64 (0: answered), seq u64, has_served_groups u8. Each may be followed by
     * 0 u64, 0 u64, the digest of its message u64, may_be_released u8, and then by three rows for
     * each chosen member of a group: 0 u64, 0 u64, its group, instance or serial u64, and in the
     * first its level u8 */
    struct span intents;
    /* TAKE, GONE and OUSTED: */
    uint64_t number;
    bool is_fresh;
    uint64_t until_ms; /* the deadline for starting it, on the receiver's clock */
    /* PIECE. In a file, the pieces of one operation also have the same `number`. */
    uint32_t offset, total;
    /* POLL, as in struct durable_record: */
    uint64_t served_version;
    uint32_t epoch;
    uint64_t stage;      /* of a whole STATE: its `entries` follow those of this partial inbox */
    uint64_t kept_stage; /* of a handover: the sender keeps the entries as this partial inbox */
};

/* A group: what a named session consists of, besides its inbox. */
struct durable_record {
    struct session_id session;
    uint32_t epoch;
    struct span key;               /* the directory path of its name */
    uint64_t number, fresh_number; /* as in struct durable_name */
    bool is_fresh;
    bool is_connected;
    bool has_password;    /* it ends when its user is deleted */
    bool must_release;    /* its client may hold level 2 positions from another copy */
    bool may_be_outdated; /* another copy may have further subscriptions */
    bool is_substitute;   /* it replaces an unreachable session, and has not sent WELCOME yet */
    uint32_t expiry_s, will_delay_s; /* as in HELLO */
    uint16_t window;
    uint16_t keepalive_s; /* as in struct session_terms */
    struct span will, will_value;
    uint64_t expires_in_ms, will_in_ms, grace_ms; /* without a connection: the times left */
    uint64_t will_limit_ms;    /* left for pending logins to postpone the will; 0: none has yet */
    struct span properties;    /* groups of struct property */
    struct span subscriptions; /* groups of struct subscription, with struct durable_stamp */
    struct span cancellations; /* the client's ended subscriptions: interest id u64, stamp u64 */
    uint64_t first_number;     /* of the login that opened the session; 0: unknown */
    struct span nodes;         /* u64 instances: its host and its replicas */
    uint64_t absent_copy;      /* a node that was lost while it had the session */
    uint64_t absent_ms;        /* for how much longer it may return from behind a partition */
    uint64_t placement;        /* counts the changes of its host's replica targets */
    /* what controllers have changed: stamp u64, kind u8, is_removed u8, is_granted u8, length u8,
     * and a key of that length */
    struct span overrides;
    /* the subscriptions that controllers have made or ended, sorted by selector: stamp u64,
     * state u8 (enum pushed_state), length u16, and the selector */
    struct span pushed;
    uint32_t held_subscriptions, held_registrations; /* as in struct session_record */
    uint64_t restored_ms;
    /* The last login, and the version of this copy when it left that login's node. 0: they are
     * `number` and the operation's `version`. */
    uint64_t served_number, served_version;
    /* If its user is missing: that user's last `credential` (struct session_record), and the time
     * until the session ends. */
    uint64_t missing_password, missing_ms;
    /* Level 2 positions that its client may hold from another copy: any below `releases_until`,
     * and those from `foreign_from` up to `foreign_end`, which the inbox has passed. */
    uint64_t releases_until, foreign_from, foreign_end;
};

/* Follows the fields of a subscription in its group of a record. Clients never receive it. */
struct durable_stamp {
    uint64_t stamp; /* orders the client's requests across copies; 0: older than any other */
};

enum durable_override {
    DURABLE_OVERRIDE_PROPERTY = 1,
    DURABLE_OVERRIDE_ROLE = 2,
    DURABLE_OVERRIDE_CONFLATION = 3, /* without a key; is_removed: it is off */
};

/* The value of a name in the directory. Of two sessions with one name, the one that is higher in
 * these fields keeps it, then the one on the higher instance. */
struct durable_name {
    uint64_t number;       /* rises with each login; see mesh/node/shared_clock.h */
    bool is_served;        /* that login took place on this node */
    uint32_t base_epoch;   /* of the replica from which this node adopted the session .. */
    uint64_t base_version; /* .. and its version */
    bool is_durable;
    bool is_fresh;     /* the session was opened to discard an older one */
    bool is_certified; /* its client has a certificate, so a token cannot take the name */
    /* It stands in for an unreachable session, and its client has not subscribed or unsubscribed
     * since. The messages for that session's subscriptions therefore still go to it. */
    bool is_heir;
    /* With a quorum: the other nodes on which its unanswered level 2 messages began, as a set of
     * durable_origin_bit. Their retries keep their identity. */
    uint64_t retry_origins;
    /* Of a durable session, for log events: its principal if that fits, a zero, and its name. */
    struct span client;
    uint64_t fresh_number; /* with is_fresh, the number of that login; 0: it is still `number` */
    uint64_t base_host;    /* the instance that had written that replica; 0: unknown */
};

static inline uint64_t durable_origin_bit(uint64_t instance)
{
    return UINT64_C(1) << instance % 64;
}

/* Returns whether the session was opened to discard one whose last login had that number. A later
 * one, from behind a partition or from a file, keeps its messages. */
static inline bool durable_name_discards(const struct durable_name *name, uint64_t number)
{
    return name->is_fresh && (name->fresh_number == 0 || number <= name->fresh_number);
}

/* A block of the sessions file: channel u8, run_ms u64, wall_ms u64, then groups of durable_op. */
enum durable_channel { DURABLE_CHANGES, DURABLE_DUMP, DURABLE_CHANNELS };
struct durable_block {
    uint8_t channel;  /* each is a stream of its own */
    uint64_t run_ms;  /* how long nodes have run with this file */
    uint64_t wall_ms; /* Unix time */
    struct span ops;
};

extern const struct schema durable_chunk_schema;
extern const struct schema durable_ack_schema;
extern const struct schema durable_op_schema;
extern const struct schema durable_record_schema;
extern const struct schema durable_stamp_schema;
extern const struct schema durable_name_schema;

/* Measure and write one group of a record's subscriptions. */
size_t durable_subscription_measure(const struct subscription *fields, uint64_t stamp);
void durable_subscription_encode(const struct subscription *fields, uint64_t stamp,
                                 struct writer *writer);

/* Reads the next one, and advances *groups. Returns false at their end, or if it is malformed. */
bool durable_subscription_next(struct span *groups, struct subscription *fields, uint64_t *stamp);

/* Returns whether the bytes are well-formed groups of durable_op. */
bool durable_ops_are_valid(struct span ops);

/* Decodes a block. Returns false if it is malformed. */
bool durable_block_decode(struct span content, struct durable_block *block);

/* Writes the DURABLE_BLOCK_HEAD_BYTES that precede the operations. */
void durable_block_encode_head(const struct durable_block *block, struct writer *writer);

#endif
