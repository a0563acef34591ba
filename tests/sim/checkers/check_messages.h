/* check_messages.h - checks that each reader gets each published message once and in order, or is
 * told that it missed some (I47, I48).
 * Readers do what client libraries do: they remember the last message of each path, say so when
 * they subscribe after an absence, and ignore what comes before that is answered.
 * A message's value is its number here, which tells where it came from.
 * Memory: check_messages_clear frees it. */
#ifndef WEFT_TESTS_SIM_CHECKERS_CHECK_MESSAGES_H
#define WEFT_TESTS_SIM_CHECKERS_CHECK_MESSAGES_H

#include "proto/topic.h"
#include "tests/sim/simulator/faults.h"
#include "tests/sim/workloads/sim_clients.h"

enum {
    CHECK_MESSAGES_PATHS = 4,
    CHECK_MESSAGES_KEPT = 2,   /* the rule holds for paths from this one on ... */
    CHECK_MESSAGES_LAST = 30,  /* ... and keeps so many messages of each */
    CHECK_MESSAGES_MISSED = 8, /* versions that fall so often in a row are rare */
};

/* A message that a client published. */
struct published {
    uint32_t client, visit, path;
    bool is_told;
    enum error code;
    uint64_t asked_ns;
    struct topic_version version; /* as was told or seen; term 0: not known */
    uint32_t heard;               /* by readers, a bit each */
    bool is_everywhere;           /* it outlives its sequencer */
};

/* A MISSED that a reader was told: it excuses what was asked for before it, up to that version. */
struct missed_until {
    struct topic_version version;
    uint64_t told_ns;
};

/* What a reader knows of a path. */
struct reader_place {
    bool is_known;
    struct topic_version version;
    uint64_t number;
    uint64_t told_ns;          /* when it was told that */
    uint64_t since_ns;         /* what is asked for from then on must come */
    struct topic_version from; /* and past messages from this one on; term 0: none for sure */
    bool is_exact;             /* and none before */
    struct missed_until missed[CHECK_MESSAGES_MISSED]; /* versions fall, times rise */
    uint32_t missed_count;
    uint64_t missed_total; /* sum of the counts; UINT64_MAX after one that was a guess */
    uint64_t missed_ns;    /* of a MISSED that no message has followed; 0: none */
};

struct message_reader {
    uint32_t last;       /* past messages of each path that it wants */
    uint32_t asked;      /* number of the SUBSCRIBE under way; 0: none */
    bool must_subscribe; /* its session is new, or may have lost messages */
    bool has_subscribed; /* it was told DONE once: it says its places from now on */
    struct reader_place places[CHECK_MESSAGES_PATHS];
};

struct check_messages {
    const struct faults *faults;
    struct sim_clients *clients;
    struct published *messages; /* [number - 1] */
    uint32_t count, capacity;
    struct message_reader *readers; /* by client */
    uint32_t numbers;               /* of other questions */
    uint32_t counted;               /* messages, as obligations */
    uint32_t removal_asked;
    bool has_rule, is_removing;
    uint64_t removed_ns[CHECK_MESSAGES_PATHS];          /* when a removal was over */
    struct topic_version removed[CHECK_MESSAGES_PATHS]; /* what is not above that is gone, too */
    /* Nothing disturbs the mesh, and all readers had all messages: they miss only what was not
     * kept. */
    bool is_strict;
    uint64_t strict_ns; /* since when */
};

void check_messages_init(struct check_messages *check, struct world *world,
                         const struct faults *faults, struct sim_clients *clients);
void check_messages_clear(struct check_messages *check);

void check_messages_publish(struct check_messages *check, struct world *world, uint32_t client,
                            uint32_t path);

/* Remove the messages of a path, and set the rule that keeps messages. has_rule and is_removing
 * tell when that is done. */
void check_messages_remove(struct check_messages *check, struct world *world, uint32_t client,
                           uint32_t path);
void check_messages_keep(struct check_messages *check, struct world *world, uint32_t client);

/* Lets a reader forget all that it had: a program that starts. It wants so many past messages. */
void check_messages_forget(struct check_messages *check, uint32_t client, uint32_t last);

/* Sets whether nothing disturbs the mesh. To be called when no reader lacks anything. */
void check_messages_set_strict(struct check_messages *check, const struct world *world,
                               bool is_strict);

/* Notes that all nodes have the messages that were published in the undisturbed mesh: nodes may end
 * now. */
void check_messages_settle(struct check_messages *check);

/* Returns how many of the messages that a client published in its session have no answer. */
uint32_t check_messages_open(const struct check_messages *check, uint32_t client);

/* In quiet: says what a present reader lacks, or NULL. state: the struct check_messages. */
const char *check_messages_lacks(const void *state, const struct world *world);

/* Counts the acknowledged messages since the last call. To be called when no reader lacks any. */
void check_messages_count(struct check_messages *check, const struct world *world);

#endif
