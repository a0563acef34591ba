/* check_topics.h - checks the updates that readers get (I22, I24, I28, I29).
 * Versions of a topic only rise, whichever node sends them. Where nothing is merged, each update
 * follows the one before, or is marked. The first value and the updates after it leave no hole
 * and repeat nothing. Nothing comes of topics that were not selected. At most one update of an
 * `always` topic waits. No queue exceeds its limit. In quiet every reader has the last value.
 * Without faults, a slow reader delays neither a writer nor another reader.
 * Memory: check_topics_clear frees it. */
#ifndef WEFT_TESTS_SIM_CHECKERS_CHECK_TOPICS_H
#define WEFT_TESTS_SIM_CHECKERS_CHECK_TOPICS_H

#include "tests/sim/checkers/check_sets.h"

enum { CHECK_TOPICS_SELECTORS = 5 };

/* What a reader knows of a topic. */
struct known {
    enum {
        KNOWN_NOTHING, /* not there, or not selected */
        KNOWN_VALUE,
        KNOWN_LOST,   /* by back pressure */
        KNOWN_VAGUELY /* messages were lost */
    } what;
    struct topic_version version; /* the last one, also of a topic that is no longer selected */
    uint32_t snapshots;           /* that may still come */
    bool has_expired;             /* `version` is that of a removal that began no term */
};

/* A reader's question about a selector; number 0: none. */
struct reading_ask {
    uint32_t selector;
    enum kind kind;
    uint32_t number;
};

struct reading {
    uint32_t stands;          /* selectors with DONE, a bit for each */
    struct reading_ask asked; /* under way */
    struct reading_ask vague; /* was under way when messages were lost; may still be answered */
    uint32_t doubted; /* selectors of which an answer may have been lost: they stand or not */
    struct known topics[CHECK_SETS_PATHS];
    /* Its session's switch, which is on at first. */
    uint32_t switched; /* the command under way that turns it; 0: none */
    bool switched_on;  /* by that one */
    bool is_merged;    /* it is on for sure */
    bool will_be_plain;
    uint32_t plain_behind; /* it is off, and what is asked behind this number is answered behind all
                              that was merged */
    /* What the session was sent that conflation cannot merge: its topics, a bit each, and the
     * number of their starts and ends. */
    uint32_t sent_topics, sent_boundaries;
    bool is_plain;    /* nothing comes merged any more */
    bool is_slow;     /* it withheld credit when that was last sampled */
    uint64_t slow_ns; /* when it last did */
    /* Updates that were sent in one step of the world had waited together. */
    uint64_t step;
    uint32_t connection;
    uint32_t together; /* `always` topics of which an update is among it, a bit each */
};

struct check_topics {
    const struct faults *faults;
    struct sim_clients *clients;
    struct check_sets *sets;
    struct reading *readers; /* by client */
    uint32_t numbers;
    bool had_faults;     /* until now; any delay is then possible */
    uint64_t started_ns; /* when a node was last seen that was not ready yet */
    uint64_t step;
    uint32_t step_connection, step_messages;
    uint64_t heard, skipped, resynced, dropped, ended, closed; /* how often */
};

void check_topics_init(struct check_topics *check, struct world *world, struct check_sets *sets);
void check_topics_clear(struct check_topics *check);

/* Makes a reader subscribe to a selector, or unsubscribe. It must not wait for another answer. */
void check_topics_select(struct check_topics *check, struct world *world, uint32_t client,
                         uint32_t selector);

/* Makes a client turn a reader's conflation on or off. */
void check_topics_switch(struct check_topics *check, struct world *world, uint32_t client,
                         uint32_t reader, bool is_on);

/* In quiet, when all nodes have the same topics: returns whether this reader, which is present,
 * has them. */
bool check_topics_is_current(const struct check_topics *check, uint32_t client);

#endif
