/* check_amendments.h - checks that a node never serves a message again once it has delivered its
 * erasure, and that acknowledged amendments hold on all nodes (I60), and evict nothing (I119).
 * Observers write, and subscribe with amendments. Each round has paths of its own. A write's value
 * is its number.
 * Memory: check_amendments_clear frees it. */
#ifndef WEFT_TESTS_SIM_CHECKERS_CHECK_AMENDMENTS_H
#define WEFT_TESTS_SIM_CHECKERS_CHECK_AMENDMENTS_H

#include "proto/topic.h"
#include "tests/sim/simulator/faults.h"
#include "tests/sim/workloads/sim_clients.h"

enum { CHECK_AMENDMENTS_PATHS = 4 };

enum amendment_kind { AMENDMENT_PUBLISH, AMENDMENT_REPLACE, AMENDMENT_ERASE };

struct amendment_write {
    enum amendment_kind kind;
    uint32_t path;
    uint32_t message;             /* the write that published its target, or itself */
    struct topic_version version; /* zero: not acknowledged */
    bool is_counted;
    /* of a published message: */
    bool may_be_erased;       /* an erasure was sent */
    uint32_t erasure;         /* the last acknowledged one; 0: none */
    uint32_t replacement;     /* the acknowledged one with the highest version; 0: none */
    uint32_t shown, shown_at; /* its content in the last sweep of fetches, and that sweep */
    uint32_t seen;            /* the last fetch that returned it */
    uint32_t *erased_in;      /* by node: 1 + the life that delivered its erasure; NULL: none did */
};

struct check_amendments {
    const struct faults *faults;
    struct sim_clients *clients;
    struct amendment_write *writes; /* [number - 1] */
    uint32_t count, capacity;
    uint32_t round, first; /* the round, and how many writes preceded it */
    bool is_storm;         /* acknowledged writes may be lost, with a waiver */
    bool has_rule;
    uint32_t full_messages; /* published to this round's full path */
    uint32_t sweeps, fetches, open_fetches;
};

void check_amendments_init(struct check_amendments *check, const struct faults *faults,
                           struct sim_clients *clients);
void check_amendments_clear(struct check_amendments *check);

void check_amendments_begin_round(struct check_amendments *check, bool is_storm);

/* Makes a client set the rule that retains all messages. `has_rule` is set by the reply. */
void check_amendments_keep(struct check_amendments *check, struct world *world, uint32_t client);

/* Makes a client publish, amend a recent message, or read a history, at random. */
void check_amendments_act(struct check_amendments *check, struct world *world, uint32_t client);

/* Fetches this round's paths at every node, in quiet. Each reply lowers `open_fetches`. */
void check_amendments_fetch_all(struct check_amendments *check, struct world *world);

#endif
