/* topic_entry.h - the codec for entries of the topics log: the body of LOG_ENTRIES and LOG_SNAPSHOT
 * in stream LOG_TOPICS.
 *
 *      0       4      5          13     21         29   37           39
 *      +-------+------+----------+------+----------+----+------------+------+---------+
 *      | bytes | type | position | term | instance | n  | path_bytes | path | by type |
 *      | u32   | u8   | u64      | u64  | u64      | u64| u16        |      |         |
 *      +-------+------+----------+------+----------+----+------------+------+---------+
 *      SET        value type u8, policy u8, has u8, [creator: instance u64, serial u64], [parts],
 *                 value
 *      REMOVED    nothing; an `n` from TOPIC_REMOVAL_MS_MIN on is its time, like `published_ms`
 *      SERVING    nothing, and no path: the first entry of every log
 *      MESSAGE    parts, value
 *      RULE       parts; the path is a selector
 *      FLOOR      parts
 *      PIECE      parts, what is added to the value
 *      STUB       parts
 *      AMENDMENT  parts, the new value
 *      GRANT      parts, value
 *      AGE        parts; only its term matters
 *      RECEIPT    parts; the version is that of the write. The path is always the same, so
 *                 releases that do not know the type store only one
 *
 * `has` has a bit for the creator (1) and one for the parts (2). Parts are a u16 length and that
 * many bytes; in the types from MESSAGE on, they are the fields of struct topic_parts. In a SET,
 * they hold the identity of the write, its time and the TTL, and are dropped when it is stored.
 * Other parts of a SET are stored and forwarded, for later versions.
 *
 * `bytes` counts what follows it. `position` is the entry's version in its log, stored because a
 * snapshot omits entries. The topic's version is (term, instance, n). `instance` is the log's
 * writer, or a dead sequencer whose entry the writer adopted unchanged.
 *
 * Unknown types have the same head, and are stored and forwarded.
 * Memory: spans point into the input. */
#ifndef WEFT_PROTO_TOPIC_ENTRY_H
#define WEFT_PROTO_TOPIC_ENTRY_H

#include "proto/reader.h"
#include "proto/topic.h"
#include "proto/writer.h"

enum {
    TOPIC_ENTRY_HEAD_BYTES = 39,
    TOPIC_PARTS_BYTES_MAX = 4096, /* this version writes about 3,500 at most */
    TOPIC_ENTRY_BYTES_MAX = TOPIC_ENTRY_HEAD_BYTES + PATH_BYTES_MAX + 3 + 16 + 2 +
                            TOPIC_PARTS_BYTES_MAX + LARGE_MESSAGE_BYTES_MAX
};

/* No term has so many writes, and every clock that was ever set is beyond it. */
constexpr uint64_t TOPIC_REMOVAL_MS_MIN = UINT64_C(1) << 39;

enum topic_entry_type {
    TOPIC_ENTRY_SET = 1,
    TOPIC_ENTRY_REMOVED = 2,
    TOPIC_ENTRY_SERVING = 3,   /* the writer is a sequencer from here on */
    TOPIC_ENTRY_MESSAGE = 4,   /* a message was published */
    TOPIC_ENTRY_RULE = 5,      /* a retention rule */
    TOPIC_ENTRY_FLOOR = 6,     /* the path's messages up to this version are gone */
    TOPIC_ENTRY_PIECE = 7,     /* an append, after the value that it extends */
    TOPIC_ENTRY_STUB = 8,      /* the last message of a run, trimmed to its number */
    TOPIC_ENTRY_AMENDMENT = 9, /* a message that erases or replaces an earlier one */
    TOPIC_ENTRY_GRANT = 10,    /* an authorization grant */
    TOPIC_ENTRY_AGE = 11,      /* the cluster has restarted from disk */
    TOPIC_ENTRY_RECEIPT = 12,  /* the result of an identified write, in a file or from one */
    TOPIC_ENTRY_TYPES
};

/* Fields of an entry. An AMENDMENT also has those of a MESSAGE. */
struct topic_parts {
    uint64_t number; /* MESSAGE: counts the path's messages. FLOOR: the last one that is gone */
    uint64_t at_ms;  /* MESSAGE: wall clock of the sequencer. SET: when ttl_ms was left */
    struct span principal;     /* MESSAGE, emitted SET: the publisher; empty: not recorded */
    struct session_id session; /* MESSAGE: the publisher's session */
    uint64_t age_ms;           /* RULE: as in struct topic_rule. RECEIPT: its age at `at_ms` */
    /* FLOOR: version, with n = 1, of the path's last removal, whose floor this one replaces */
    uint64_t removal_term, removal_instance;
    struct session_id producer; /* SET, MESSAGE, PIECE: with seq, the identity of the write */
    uint64_t seq;
    uint64_t settled; /* with a producer: as in struct topic_set */
    uint64_t ttl_ms;  /* SET: the time until the value expires; 0: it does not */
    /* AMENDMENT: the version of its target. PIECE that begins a term: that of the previous value */
    uint64_t amends_term, amends_instance, amends_n;
    uint64_t amended_ms; /* MESSAGE: `at_ms` of the amendment that replaced its value */
    uint32_t
        last; /* RULE: as in struct topic_rule. MESSAGE: 1 if a configured rule may retain it */
    /* PIECE: length of the previous value. In a snapshot, it combines several appends, and `number`
     * is the n since which the value has only been appended to. */
    uint32_t from;
    uint8_t type;    /* MESSAGE, and a PIECE that refers to one: enum value_type */
    bool authors;    /* RULE: as in struct topic_rule */
    bool is_removed; /* RULE: it is removed. FLOOR: the messages were deleted, not expired */
    bool is_retry;   /* MESSAGE, SET: it may exist under a lower version too */
    bool is_keyed;   /* the producer stands for an idempotency key */
    /* STUB: stands for what a crash of the whole cluster may have lost. Dated SET or PIECE: the
     * larger side had yet to confirm it when it was logged */
    bool is_unknown;
    bool is_erased;    /* AMENDMENT: it erases the target. STUB: stands for an erased message */
    bool is_uncounted; /* AMENDMENT, and its STUB: does not count toward the rule's `last` */
    bool is_emitted;   /* SET: a retained message, with the next two as in struct emit */
    uint8_t delivery;
    struct span headers;
    uint64_t published_ms; /* SET, PIECE: on the shared clock; 0: no member was absent */
};
extern const struct schema topic_parts_schema;

/* A group in LOG_SNAPSHOT: the result of an identified write, whose entry may be superseded. */
struct topic_receipt {
    struct session_id producer; /* the first four as in struct topic_parts */
    uint64_t seq, settled;
    bool is_keyed;
    uint64_t path_hash; /* 0: the receipt was restored from a file */
    uint64_t position;  /* the log includes the write from here on */
    uint64_t term, instance, n, number;
    uint64_t age_ms; /* time since the write */
};
extern const struct schema topic_receipt_schema;

struct topic_entry {
    uint8_t type; /* enum topic_entry_type, or a later one */
    uint64_t position;
    uint64_t term, instance, n;
    struct span path;
    struct span rest; /* the encoded part after the path; forwarded unchanged */
    /* Encoded if `rest` is empty: */
    uint8_t value_type, policy; /* SET; value_type is also decoded of a MESSAGE */
    uint32_t from;              /* only decoded: as in the parts of a PIECE */
    bool is_identified;         /* only decoded: the parts have a producer */
    bool is_erased;             /* only decoded: as in the parts */
    bool is_emitted;            /* only decoded: as in the parts of a SET */
    bool is_retry;              /* only decoded: as in the parts of a SET */
    uint64_t ttl_ms;            /* only decoded: as in the parts of a SET or PIECE */
    /* Of a SET, PIECE or REMOVED: its time, if it is dated. Not encoded, but a writer may pass the
     * time of an undated entry here. */
    uint64_t written_ms;
    bool is_dated, is_unconfirmed; /* only decoded */
    /* only decoded: the bytes of a SET's `rest` that topic_entry_store leaves out */
    uint16_t transient_bytes;
    struct session_id creator; /* SET; none: the topic outlives the session */
    uint64_t base_n;           /* only decoded: `number` in the parts of a PIECE */
    struct span parts;         /* SET, MESSAGE, RULE, FLOOR, PIECE: encoded fields */
    struct span value;         /* SET, MESSAGE, PIECE */
};

/* Copies the identity of a write, if it has one, into the parts of its entry. */
void topic_entry_identify(struct topic_parts *parts, const struct topic_set *set);

/* Fills in the receipt of a decoded entry. Returns false if it is not an identified write. */
bool topic_entry_receipt(const struct topic_entry *entry, struct topic_receipt *receipt);

/* Decodes the parts in the stored `rest` of a SET, in which the value begins at value_at. Returns
 * false if it has none. */
bool topic_entry_stored_parts(struct span rest, size_t value_at, struct topic_parts *parts);

/* Copies a decoded entry's `rest` without the identity, time and TTL of a SET, which are stored
 * elsewhere. `copy` must have topic_entry_stored_bytes. */
void topic_entry_store(const struct topic_entry *entry, uint8_t *copy);

static inline size_t topic_entry_stored_bytes(const struct topic_entry *entry)
{
    return entry->rest.bytes - entry->transient_bytes;
}

/* Returns the number of bytes that topic_entry_encode writes. */
size_t topic_entry_measure(const struct topic_entry *entry);

/* Appends the entry. The writer must have topic_entry_measure bytes left. */
void topic_entry_encode(const struct topic_entry *entry, struct writer *writer);

/* Decodes the next entry and advances *rest. Returns false, with *rest unchanged, at the end
 * (*error is ERROR_OK) or for malformed input (ERROR_INVALID_MESSAGE). */
ERROR_MUST_CHECK
bool topic_entry_next(struct span *rest, struct topic_entry *entry, enum error *error);

#endif
