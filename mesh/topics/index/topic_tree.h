/* topic_tree.h - ordered index of all topics, messages and rules, with lookup by path or selector.
 * Memory: one block of MEMORY_TOPICS per entry, with the path at its end. */
#ifndef WEFT_MESH_TOPICS_INDEX_TOPIC_TREE_H
#define WEFT_MESH_TOPICS_INDEX_TOPIC_TREE_H

#include "common/list.h"
#include "mesh/base/records.h"
#include "mesh/base/slots.h"
#include "mesh/base/sorted_set.h"
#include "proto/topic_entry.h"

enum {
    TREE_LEVELS = 12, /* each holds a quarter of the one below: enough for TREE_ENTRIES_MAX */
    TREE_INDEXED_SEGMENTS = 8,
    TREE_SLOT_BITS = 24,
    /* Four times the highest topics.max: topics and tombstones take half, and the rest is for
     * messages, grants, and the sides of a partition that each filled up. More slot bits would
     * leave a key fewer bits for its generation. */
    TREE_ENTRIES_MAX = 1 << TREE_SLOT_BITS,
};

/* Type of the head entry of a history (history.h), which is in no log. It reuses the number of a
 * wire type that never enters the tree. */
enum { TREE_HISTORY = TOPIC_ENTRY_SERVING };

struct log_writer;
struct topic_owner;
struct history;
struct append_buffer;

/* Exponential backoff of the search for a value's delta; see topic_delta.c. */
struct delta_backoff {
    uint8_t skips; /* searches still to skip */
    uint8_t doublings;
};

constexpr uint64_t TOPIC_TIME_MAX = UINT64_MAX >> 2; /* of written_ms */

/* A current entry, one that no later version supersedes: a value (SET), a tombstone (REMOVED), the
 * head of a history, a MESSAGE, FLOOR or RULE, or a type from a later release. */
struct topic {
    struct topic_version version;
    uint8_t type; /* enum topic_entry_type, or a later one */
    uint8_t value_type;
    union {
        uint8_t policy;
        uint8_t marks; /* MESSAGE: bits of enum history_mark. Also of a STUB or AMENDMENT */
    };
    uint8_t levels;
    uint16_t path_bytes;
    uint16_t value_at; /* in rest */
    uint32_t rest_bytes;
    union {
        uint32_t arrived_s; /* MESSAGE, RULE: local arrival time, on the monotonic clock */
        struct {
            struct delta_backoff backoff; /* SET */
            bool is_emitted; /* SET: an EMIT stored the value, and `rest` has its options */
        };
    };
    uint8_t *rest; /* as encoded in the log entry, value last; see topic_append.h */
    union {
        uint64_t path_hash; /* topic_path_hash; for a MESSAGE, use its history's head */
        uint64_t number;    /* MESSAGE: its number within the path, see history.h */
    };
    uint32_t slot; /* in tree.slots */
    /* Identifies the topic in send queues; changes when it is recreated or its policy changes. */
    uint32_t key;
    /* The log that holds the entry, its position there, and its neighbors in that log's list. */
    struct log_writer *log_writer;
    uint64_t position;
    /* SET, REMOVED: see later_writes.h. Of another node's undated write, it is not known. */
    uint64_t written_ms : 62;
    bool is_dated : 1;
    bool is_unconfirmed : 1; /* as in the entry of another node's write */
    struct topic *older, *newer;
    union {
        struct topic_owner *owner; /* SET: the session whose end removes it; NULL: none */
        struct history *history;   /* TREE_HISTORY, MESSAGE, FLOOR */
    };
    union {
        struct list_node tombstone; /* REMOVED: in topics.tombstones */
        struct {
            struct topic *older_message, *newer_message; /* MESSAGE: in its history, by version */
        };
        struct {
            uint64_t expires_ns; /* SET: see expiry_index.h; 0: never */
            uint32_t expiry_at;
            uint32_t withheld_ms; /* SET: by which written_ms is too early; see later_writes.h */
        };
    };
    union {
        uint64_t removed_ns;          /* REMOVED */
        uint64_t delivered_at;        /* MESSAGE: subscribers.changes at delivery; 0: not yet */
        struct append_buffer *append; /* SET: non-NULL once the value has been appended to */
    };
    struct topic *next[]; /* by level; the path follows */
};

/* The topics in the order of their nth segment, and then of their paths. It lets a selector such as
 * `+/17/state` find its matches without visiting every first segment. */
struct segment_index {
    struct sorted_set topics;
    uint32_t slots;  /* it has the topics in the slots below this; UINT32_MAX: it is complete */
    uint32_t misses; /* steps of scans that it might have saved */
};

struct topic_tree {
    struct memory *memory;
    struct topic *first[TREE_LEVELS];
    uint32_t count;
    uint64_t salt; /* secret, so that clients can't choose paths with bad heights */
    struct slots slots;
    uint32_t keys; /* number of keys given so far */
    struct segment_index by_segment[TREE_INDEXED_SEGMENTS];
};

void topic_tree_init(struct topic_tree *tree, struct memory *memory, uint64_t salt);

/* Returns the path, or the key of an entry of an unknown type. */
struct span topic_tree_path(const struct topic *topic);

/* Returns the value of a topic that is not removed. */
struct span topic_tree_value(const struct topic *topic);

static inline bool topic_tree_has_value(const struct topic *topic)
{
    return topic != NULL && topic->type == TOPIC_ENTRY_SET;
}

/* Compares paths segment by segment, like strcmp. A path sorts before its descendants. */
int topic_tree_compare(struct span a, struct span b);

/* Finds an entry by type and path; SET, REMOVED and TREE_HISTORY find each other. O(log topics). */
struct topic *topic_tree_find(const struct topic_tree *tree, uint8_t type, struct span path);

/* Finds the message of that path and version; NULL: none. O(log topics). */
struct topic *topic_tree_find_message(const struct topic_tree *tree, struct span path,
                                      const struct topic_version *version);

/* Returns the first entry after that message, which need not exist, or NULL. O(log topics). */
struct topic *topic_tree_next_after_message(const struct topic_tree *tree, struct span path,
                                            const struct topic_version *version);

/* Inserts a new entry and fills in its type, path, hash and slot. Returns NULL without memory. */
struct topic *topic_tree_add(struct topic_tree *tree, uint8_t type, struct span path);

/* The same for a message, with its version. */
struct topic *topic_tree_add_message(struct topic_tree *tree, struct span path,
                                     const struct topic_version *version);

/* Gives the topic a new key, which invalidates the old one. */
void topic_tree_rekey(struct topic_tree *tree, struct topic *topic);

/* Returns the topic that has this key now; NULL: none. O(1). */
struct topic *topic_tree_of_key(const struct topic_tree *tree, uint32_t key);

/* Frees the tree, which must be empty. */
void topic_tree_clear(struct topic_tree *tree);

/* Removes and frees a topic. The caller has freed its `rest`. */
void topic_tree_remove(struct topic_tree *tree, struct topic *topic);

/* Returns the first match after the path `after` (empty: from the start), tombstones included, or
 * NULL. Skips subtrees that cannot match: O(log topics x children that a `+` stands for). */
struct topic *topic_tree_next_selected(const struct topic_tree *tree, struct span selector,
                                       struct span after);

/* The same after a given topic. O(1) if the next topic matches, as within a subtree. */
struct topic *topic_tree_next_selected_after(const struct topic_tree *tree, struct span selector,
                                             const struct topic *topic);

/* Performs one step of such a scan and returns whether the topic matches. *next is where to
 * continue, or NULL at the end. O(1) on a match, otherwise O(log topics). */
bool topic_tree_is_selected(const struct topic_tree *tree, struct span selector,
                            const struct topic *topic, struct topic **next);

/* Does the same, but skips ahead by the literals that follow a `+`. A segment's index takes 12
 * bytes per topic, so these calls build it, one topic each, only once its lack proves costly. */
bool topic_tree_step_indexed(struct topic_tree *tree, struct span selector,
                             const struct topic *topic, struct topic **next);

/* Returns the first entry of any type after that path (empty: the very first). O(log topics). */
struct topic *topic_tree_next_after(const struct topic_tree *tree, uint8_t type, struct span path);

/* Returns the first entry of that type or a later one; NULL: none. O(log topics). */
struct topic *topic_tree_first(const struct topic_tree *tree, uint8_t type);

/* Iterates over all entries, from NULL to NULL. */
struct topic *topic_tree_next(const struct topic_tree *tree, const struct topic *topic);

void topic_tree_check(const struct topic_tree *tree);

#endif
