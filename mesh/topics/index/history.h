/* history.h - per-path message history and its delivery position; history_merge.h modifies it.
 *
 * A path has either a value or messages, whichever has the highest version. A history is anchored
 * in the tree by a head entry of type TREE_HISTORY, which is in no log, sorts among the topics so
 * that selector scans find it, and carries the path's newest version. Every message is an entry of
 * its own. A FLOOR entry deletes all messages up to its version, on every node.
 *
 * A run is the series of messages that one sequencer gave the path: one (term, instance), with `n`
 * counting from 1 without holes. The last message of a run survives trimming as a stub without
 * payload, so a node always knows how many messages precede a version. An entry's number is that
 * count, or the number that its sequencer stored if that is higher. Both sides of a partition
 * store the same numbers; after healing, those of the higher run rise.
 *
 * The rule for gaps follows: a reader lacks as many messages as the node's number for its cursor
 * exceeds the cursor's own, and all after the cursor that cannot be delivered.
 * Memory: MEMORY_TOPICS. */
#ifndef WEFT_MESH_TOPICS_INDEX_HISTORY_H
#define WEFT_MESH_TOPICS_INDEX_HISTORY_H

#include "mesh/topics/internal.h"

enum {
    HISTORY_MESSAGES_MAX = 10000, /* of one path */
    HISTORY_STUBS_MAX = 16,      /* of one path; the oldest goes, and what is below it is ignored */
    HISTORY_ATTEMPT_SCAN = 4096, /* messages searched for the first attempt of a retry */
    /* Amendments that a path retains in addition to its messages. Even a superseded one keeps an
     * entry of about 200 bytes, because a hole in a run would be reported as a lost message. */
    HISTORY_UNCOUNTED_MAX = 10000,
    /* The `n` of a crash stub: more messages than a path gets between two writes of the file, so
     * that no lost number is reused. */
    HISTORY_CRASH_SPAN = 10 * 1000 * 1000,
};

/* Bits of topic.marks. */
enum history_mark {
    HISTORY_STUB = 1,
    HISTORY_CRASH = 2,       /* a stub that stands for messages that a crash may have lost */
    HISTORY_LATE = 4,        /* arrived below the delivery position, and is not yet reported */
    HISTORY_RETRY = 8,       /* an earlier attempt may exist under a lower version */
    HISTORY_DUPLICATE = 16,  /* such an earlier attempt: hidden, and not counted as lost */
    HISTORY_ERASED = 32,     /* has no payload any more: hidden, and not counted as lost */
    HISTORY_AMENDMENT = 64,  /* erases or replaces an earlier message, see amendments.h */
    HISTORY_UNCOUNTED = 128, /* an amendment, possibly superseded, that `last` does not count */
};

/* A position in a history: a version and the number that was shown for it. */
struct history_cursor {
    struct topic_version version;
    uint64_t number;
};

/* Messages that a reader will not receive. */
struct history_loss {
    uint64_t count;
    bool is_unknown; /* the count is a guess */
};

struct history {
    struct topic *head;            /* its entry of type TREE_HISTORY: path, hash, version */
    uint32_t key;                  /* identifies the history in send queues; equals head->key */
    struct topic *oldest, *newest; /* messages and stubs, linked by version */
    uint32_t count, stubs;         /* of messages; of stubs */
    uint64_t bytes;                /* accounted size of both */
    uint32_t uncounted;            /* those of `count` with HISTORY_UNCOUNTED */
    /* Those of `count` and `uncounted` above `after`, which each trim advances to `delivered`. */
    struct history_pending {
        struct topic_version after;
        uint32_t count, uncounted;
    } pending;
    struct topic_version dropped; /* newest message lost to retention, not to REMOVE */
    struct topic_version removal; /* the last one: entries up to it do not even count */
    struct history_cursor base;   /* the newest stub that was discarded */
    bool is_disordered;           /* history_order_numbers must run before numbers are read */
    bool has_retries;             /* a message with HISTORY_RETRY has arrived */
    bool has_amendments;          /* an amendment or an erased message has arrived */
    bool floor_is_removal;
    struct topic *floor; /* its entry of type FLOOR; NULL: none */
    uint64_t floor_number;
    uint64_t changed_ns; /* when the last message or floor was merged */

    /* State of live_delivery.c: */
    struct history_cursor delivered; /* the last entry delivered or reported as missed */
    struct list_node waiting;
    uint64_t wait_until_ns; /* 0: not waiting */
    bool has_late;          /* entries arrived at or below `delivered` and are not yet reported */

    /* Cached retention rule: */
    uint64_t age_ms;      /* 0: of any age */
    uint32_t rule_number; /* rules.number when it was looked up */
    uint32_t last;        /* number of messages to retain, at least 1 */
    bool authors;
    bool retains; /* messages are available to later subscribers */
    /* The topics file has messages that a rule retained, but no rule for them is known yet. The
     * shared configuration may have been lost, so they stay until the path is forgotten. */
    bool awaits_rule;

    bool is_touched; /* with next_touched: used within history_merge_confirmed */
    bool is_resync;  /* the next delivered message follows a gap */
    bool is_removed; /* by REMOVE, and no message has arrived since */
    struct history *next_touched;
    struct history *older, *newer; /* by changed_ns */
};

static inline struct span history_path(const struct history *history)
{
    return topic_tree_path(history->head);
}

/* Returns how many entries count toward the rule's `last`. Undelivered ones do not, because readers
 * would lose an old message before they can see the new one. */
static inline uint32_t history_length(const struct history *history)
{
    const uint32_t most = HISTORY_UNCOUNTED_MAX;
    uint32_t uncounted = history->uncounted - history->pending.uncounted;
    return history->count - history->pending.count - (uncounted < most ? uncounted : most);
}

/* Return the history of a path, in O(log topics), or of a key, in O(1); NULL if there is none. */
struct history *history_find(const struct topics *topics, struct span path);
struct history *history_of_key(const struct topics *topics, uint32_t key);

/* Returns the history if the entry is its head, otherwise NULL. */
static inline struct history *history_at(const struct topic *topic)
{
    return topic != NULL && topic->type == TREE_HISTORY ? topic->history : NULL;
}

/* Returns the history's first message or stub above that version; NULL: none. O(log topics). */
struct topic *history_message_after(const struct topics *topics, const struct history *history,
                                    const struct topic_version *version);

/* Decodes the parts of a MESSAGE, FLOOR or RULE. */
struct topic_parts history_parts(const struct topic *topic);

/* Fills in the UPDATE fields of a message, without marks. Its payload is topic_tree_value. */
void history_message_fields(const struct topic *message, struct topic_update *update);

static inline bool history_is_stub(const struct topic *entry)
{
    return (entry->marks & HISTORY_STUB) != 0;
}

/* Returns whether the entry is a message that readers may receive. */
static inline bool history_is_visible(const struct topic *entry)
{
    return (entry->marks & (HISTORY_STUB | HISTORY_DUPLICATE | HISTORY_ERASED)) == 0;
}

/* Returns whether it is also not an amendment, which only readers that ask for them receive. */
static inline bool history_is_listed(const struct topic *entry)
{
    return history_is_visible(entry) && (entry->marks & HISTORY_AMENDMENT) == 0;
}

/* Returns whether readers pass the entry without having lost a message. */
static inline bool history_is_void(const struct topic *entry)
{
    return (entry->marks & (HISTORY_DUPLICATE | HISTORY_ERASED)) != 0;
}

static inline struct topic_version history_target_of(const struct topic_parts *amendment)
{
    return (struct topic_version){.term = amendment->amends_term,
                                  .instance = amendment->amends_instance,
                                  .n = amendment->amends_n};
}

static inline bool history_is_same_run(const struct topic_version *a, const struct topic_version *b)
{
    return a->term == b->term && a->instance == b->instance;
}

/* Returns the oldest entry that is not a stub; NULL: none. */
struct topic *history_oldest_message(const struct history *history);

/* Raises an entry's number to what its predecessor implies. */
void history_number_entry(const struct history *history, struct topic *entry);

/* Does so for all entries up to `until` (NULL: all). O(entries) after an out-of-order insertion,
 * otherwise O(1). */
void history_order_numbers(struct history *history, const struct topic *until);

/* Returns how many messages up to that version are known. The version need not exist here. */
uint64_t history_number_at(const struct topics *topics, struct history *history,
                           const struct topic_version *version);

/* Recomputes the numbers from the stored ones. A joiner calls it when a removal drops messages that
 * had raised them, because nodes that received the removal first never counted those. */
void history_reset_numbers(const struct topics *topics, struct history *history);

/* Returns whether the history has an entry of the version's run, or cannot have one any more. */
bool history_knows_run(const struct topics *topics, const struct history *history,
                       const struct topic_version *version);

/* Moves a cursor to a later entry, and adds the messages in between to the loss. The entry itself
 * is lost too if it is a stub or !is_delivered. The cursor's number always rises. */
void history_step(struct history_cursor *cursor, const struct topic *entry, bool is_delivered,
                  struct history_loss *loss);

/* Marks the earlier attempt of a retried message as a duplicate, if the history has it. That
 * happens when a sequencer returns with a message that no peer had. */
void history_hide_earlier_attempt(const struct topic *retry);

/* Returns the hidden duplicates in the run before the version's, whose retries are in its own. */
uint64_t history_duplicates_before(const struct history *history,
                                   const struct topic_version *version);

/* Returns the loss that `numbers` missing numbers up to that version stand for. */
struct history_loss history_loss_below(const struct history *history,
                                       const struct topic_version *version, uint64_t numbers);

/* Returns the number of the newest message, even if that is no longer retained. */
uint64_t history_number(struct history *history);

/* Derives the age of every message from its timestamp and that wall clock. O(messages). */
void history_reset_ages(struct topics *topics, uint64_t wall_ms);

/* Returns whether the path has messages, or had some and was not removed. */
bool history_exists(const struct history *history);

/* The index of current amendments by target; all O(1). history_reserve_amendment returns false
 * without memory, and otherwise makes room for one history_index_amendment. */
bool history_reserve_amendment(struct topics *topics);
void history_index_amendment(struct topics *topics, const struct topic *amendment);
struct topic *history_find_amendment(const struct topics *topics, const struct history *history,
                                     const struct topic_version *target);

/* Removes an entry from that index and clears its HISTORY_AMENDMENT. Accepts any entry. */
void history_forget_amendment(struct topics *topics, struct topic *entry);

#endif
