/* check_ttls.h - checks that a value is removed after its TTL and not before, and that one without
 * a TTL stays (I59). Observers write, and subscribe to everything. Each round has paths of its own.
 * A write's value is its number.
 * Memory: check_ttls_clear frees it. */
#ifndef WEFT_TESTS_SIM_CHECKERS_CHECK_TTLS_H
#define WEFT_TESTS_SIM_CHECKERS_CHECK_TTLS_H

#include "proto/topic.h"
#include "tests/sim/simulator/faults.h"
#include "tests/sim/workloads/sim_clients.h"

enum {
    CHECK_TTLS_PATHS = 12, /* the last one has no TTL */
    CHECK_TTLS_MS = 9000,
    CHECK_TTLS_GRACE_MS = 1500, /* a second, and the removal's way to the observer */
};

struct ttl_write {
    uint32_t path;
    uint64_t sent_ns;
    uint64_t executed_ns;         /* at the latest */
    struct topic_version version; /* as delivered */
};

struct check_ttls {
    const struct faults *faults;
    struct sim_clients *clients;
    struct ttl_write *writes; /* [number - 1] */
    uint32_t count, capacity;
    uint32_t (*seen)[CHECK_TTLS_PATHS]; /* by observer: the value that it has; 0: none */
    uint32_t round;
    bool is_storm, may_be_early; /* partitions and wrong clocks may remove a value early */
    uint64_t delay_ms; /* a node was stalled for so long, and may have read TTLs that late */
    uint32_t open_fetches;
};

void check_ttls_init(struct check_ttls *check, const struct faults *faults,
                     struct sim_clients *clients);
void check_ttls_clear(struct check_ttls *check);

void check_ttls_begin_round(struct check_ttls *check, bool is_storm);
void check_ttls_write(struct check_ttls *check, struct world *world, uint32_t client,
                      uint32_t path);

/* Fetches the values at every node, in quiet. Each reply lowers `open_fetches`, and must have no
 * overdue value of this round. After a storm, all that have a TTL must be overdue. */
void check_ttls_fetch_all(struct check_ttls *check, struct world *world);

#endif
