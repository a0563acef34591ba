/* check_retries.h - checks that retried writes are executed once and in order, and that an
 * acknowledged write survives the loss of any one node (I55, I56). With a majority as
 * `writes.min_members`, it also survives any partitions and pauses (I104 to I106).
 * Producers do what client libraries do: they pipeline identified writes through any observer's
 * session, and resend the unanswered ones in order after an error, a lost session or a timeout.
 * Each round has paths of its own. A write's value is its number.
 * Memory: check_retries_clear frees it. */
#ifndef WEFT_TESTS_SIM_CHECKERS_CHECK_RETRIES_H
#define WEFT_TESTS_SIM_CHECKERS_CHECK_RETRIES_H

#include "proto/topic.h"
#include "tests/sim/simulator/faults.h"
#include "tests/sim/workloads/sim_clients.h"

enum { CHECK_RETRIES_PRODUCERS = 3, CHECK_RETRIES_PATHS = 6 };

/* What a round may suffer, and so what is checked. */
enum retries_round {
    RETRIES_STORM,    /* anything: no append repeats or is reordered; a loss needs a waiver */
    RETRIES_RETURNS,  /* one node may be declared dead and return, which is a partition: no write
                        is duplicated, no message is lost, and only a lost write may fail */
    RETRIES_LOSS,     /* one node ends: nothing is lost or reordered either */
    RETRIES_MAJORITY, /* any partitions and pauses: writes may fail, but none is lost */
};

struct retried_write {
    uint32_t producer, path;
    uint64_t first_ns; /* of its first attempt; 0: not sent yet */
    bool is_over, is_acknowledged, is_counted;
    uint32_t seen; /* the last fetch that returned it */
    struct topic_version version;
};

struct retry_producer {
    uint32_t client, visit; /* the session that it uses */
    uint32_t generation;    /* counts its resends; errors of earlier ones are ignored */
    bool must_resend;
    uint64_t heard_ns; /* when it last resent or got a reply */
};

struct check_retries {
    const struct faults *faults;
    struct sim_clients *clients;
    struct retried_write *writes; /* [number - 1]; the number is also its `seq` */
    uint32_t count, capacity;
    struct retry_producer producers[CHECK_RETRIES_PRODUCERS];
    uint32_t round, first; /* the round, and how many writes preceded it */
    enum retries_round kind;
    uint32_t fetches, open_fetches;
    bool has_rule;
};

void check_retries_init(struct check_retries *check, const struct faults *faults,
                        struct sim_clients *clients);
void check_retries_clear(struct check_retries *check);

/* Gives up the unanswered writes, and moves on to new paths. */
void check_retries_begin_round(struct check_retries *check, enum retries_round kind);

/* Makes a client set the rule that retains all messages. `has_rule` is set by the reply. */
void check_retries_keep(struct check_retries *check, struct world *world, uint32_t client);

/* Queues a write. check_retries_pump sends it, and resends what is due. */
void check_retries_write(struct check_retries *check, uint32_t producer, uint32_t path);
void check_retries_pump(struct check_retries *check, struct world *world);

/* Returns how many writes of this round have no final reply. */
uint32_t check_retries_open(const struct check_retries *check);

/* Fetches this round's paths at every node. Each reply is checked, and lowers `open_fetches`. */
void check_retries_fetch_all(struct check_retries *check, struct world *world);

#endif
