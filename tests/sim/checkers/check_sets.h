/* check_sets.h - checks what becomes of topics (I23, I35).
 * A SET or REMOVE has one answer, and it is true. A version has one value everywhere, and a
 * value one version. A refused change is seen nowhere. A client that got OK finds the change at
 * its node. In quiet all nodes have the same topics. An acknowledged SET survives the loss of any
 * one node, unless faults had isolated its sequencer. A change with an unknown outcome never
 * replaces a later one that was acknowledged, except across a partition in default mode. Any other
 * loss of an acknowledged SET or REMOVE needs a waiver of durability.h.
 * There are a few topics, two of each policy, and more where the nodes' memory of topics should
 * become full. A value begins with the number of its SET, which tells where it came from.
 * Memory: check_sets_clear frees it. */
#ifndef WEFT_TESTS_SIM_CHECKERS_CHECK_SETS_H
#define WEFT_TESTS_SIM_CHECKERS_CHECK_SETS_H

#include "proto/topic.h"
#include "tests/sim/simulator/faults.h"
#include "tests/sim/workloads/sim_clients.h"

enum { CHECK_SETS_PATHS = 32, CHECK_SETS_FEW = 8 };
enum { CHECK_SETS_FETCHES = 128 }; /* that are remembered; a probe asks all nodes at once */
enum { CHECK_SETS_PADDING_MAX = 4096 };

/* A SET or REMOVE that a client sent. */
struct set {
    uint32_t client, visit, path;
    uint32_t bytes;   /* of its value */
    uint32_t removed; /* topics, by a REMOVE that was answered */
    bool is_remove, is_told;
    bool may_be_silent;          /* its answer may have been lost with the client's session */
    bool may_be_lost;            /* when it was asked, some node might be taken for lost */
    bool was_isolated;           /* faults may have left its sequencer without a peer */
    bool was_alone;              /* and they had */
    bool is_lost;                /* it was acknowledged, and is gone after more than one failure */
    bool is_counted, is_excused; /* as an obligation; as one that needed its waiver */
    uint32_t sequencer;          /* 1 + the node that gave it its version; 0: not known */
    bool goes_with_session, is_conditional; /* the topic, when this creates it; by its version */
    enum error code;
    uint64_t asked_ns, told_ns;
    uint64_t losses;              /* world.losses when it was sent, or last seen on all nodes */
    uint64_t nodes_alone;         /* a bit for each node that had no peer when it was sent */
    struct topic_version version; /* it was given, as was told or seen; term 0: not known */
};

/* What has been seen of one topic. */
struct set_topic {
    struct set_version {
        struct topic_version version;
        uint32_t number; /* of its value */
    } * versions;
    uint32_t count, capacity;
    bool may_end; /* a client asked to remove it, or it goes with a session */
};

/* The topics of one node, asked in quiet. */
struct set_view {
    uint32_t round;                                  /* in which it answered */
    struct topic_version versions[CHECK_SETS_PATHS]; /* term 0: not there */
};

struct check_sets {
    const struct faults *faults;
    struct sim_clients *clients;
    struct set *sets; /* [number - 1] */
    uint32_t count, capacity;
    struct set_topic topics[CHECK_SETS_PATHS];
    uint32_t fetches; /* asked so far; the last ones: */
    struct set_fetch {
        uint32_t client, visit, path; /* path CHECK_SETS_PATHS: in quiet, all */
        struct topic_version least;
    } asked[CHECK_SETS_FETCHES];
    struct set_view *views; /* by node */
    uint32_t round;
    uint64_t round_ns;                      /* when it began */
    uint64_t done, not_done, unknown, full; /* answers; full: LIMIT_REACHED, one of not_done */
    uint64_t lost;                          /* acknowledged, and gone after several failures */
    uint64_t restored;                      /* versions that repeat an earlier SET */
};

void check_sets_init(struct check_sets *check, struct world *world, const struct faults *faults,
                     struct sim_clients *clients);
void check_sets_clear(struct check_sets *check);

/* Return a topic's path, its policy, the topic of a path (CHECK_SETS_PATHS: none), and a
 * selector for all topics. */
const char *check_sets_path(uint32_t path);
enum topic_policy check_sets_policy(uint32_t path);
uint32_t check_sets_find(struct span path);
extern const char *const check_sets_all;

/* Makes a client set a topic, remove it, or set it only if it still has the last version seen.
 * Returns the number of the change.
 *   padding  bytes by which the value is longer than necessary */
enum set_way { SET_PLAINLY, SET_FOR_THE_SESSION, SET_CONDITIONALLY, SET_REMOVES };
uint32_t check_sets_ask(struct check_sets *check, struct world *world, uint32_t client,
                        uint32_t path, enum set_way way, uint32_t padding);

/* Returns how many of a client's last SETs and REMOVEs have no answer. */
uint32_t check_sets_open(const struct check_sets *check, uint32_t client);

/* Returns how long the oldest of the last SETs has waited for its answer; 0: none waits. */
uint64_t check_sets_wait_ns(const struct check_sets *check, const struct world *world);

/* Records that a client was told this value under this version. */
void check_sets_seen(struct check_sets *check, struct world *world, uint32_t path,
                     const struct topic_version *version, struct span value);

/* In quiet: asks every node for all topics. A moment later, check_sets_difference returns what
 * is wrong, in words, or NULL. */
void check_sets_ask_all(struct check_sets *check, struct world *world);
const char *check_sets_difference(struct check_sets *check, struct world *world);

/* Counts the acknowledged changes, and those that are gone under a waiver. To be called after
 * check_sets_difference. */
void check_sets_count_lost(struct check_sets *check, const struct world *world);

/* Returns the topic's version on all nodes, or NULL if there is no topic. To be called after
 * check_sets_difference found none. */
const struct topic_version *check_sets_now(const struct check_sets *check, uint32_t path);

#endif
