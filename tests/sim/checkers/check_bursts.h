/* check_bursts.h - clients with little credit that record what a burst brings them (I78 to I80).
 * The world fails as soon as one is closed, a value goes backward, or an outcome is untrue or
 * repeated. workload_bursts.c checks that everything arrives in the end.
 * Memory: fixed, and owned by the caller. */
#ifndef WEFT_TESTS_SIM_CHECKERS_CHECK_BURSTS_H
#define WEFT_TESTS_SIM_CHECKERS_CHECK_BURSTS_H

#include "tests/sim/workloads/sim_clients.h"

enum burst_role { BURST_USER, BURST_HANDLER, BURST_SPARE, BURST_ROLES };

enum {
    BURST_ITEMS_MAX = 400, /* topics or requests of one burst; their paths end in the index */
    BURST_STEP_MS = 20,
    BURST_RESPONSE_BYTES_MAX = 8192,
};

struct burst_client {
    bool is_open, may_close;
    bool is_paused; /* grants no credit */
    bool is_hung;   /* reads, but ignores requests */
    uint64_t received, granted;
    uint32_t calls; /* without a reply; requests do not count */
    uint32_t handled;
};

struct burst_item {
    uint8_t value; /* as the subscriber has it; 0: none */
    uint32_t notices;
    bool is_executed, has_outcome;
};

struct check_bursts {
    uint32_t first_line;
    uint32_t response_bytes;
    uint32_t outcomes, successes, notices;
    struct burst_client clients[BURST_ROLES];
    struct burst_item items[BURST_ITEMS_MAX];
};

void check_bursts_init(struct check_bursts *check, struct world *world);

/* check_bursts_open forgets the last burst, and connects each client to a random node. */
void check_bursts_open(struct check_bursts *check, struct world *world);
void check_bursts_close(struct check_bursts *check, struct world *world);

/* Makes a call that must succeed. */
void check_bursts_call(struct check_bursts *check, struct world *world, enum burst_role role,
                       enum kind kind, const struct schema *schema, const void *fields,
                       struct span body);

/* Sends the user's request for one item, below the path "a". */
void check_bursts_request(struct check_bursts *check, struct world *world, uint32_t item,
                          uint32_t timeout_ms);

/* Runs the world, while clients that are not paused grant a little credit in each step. */
void check_bursts_run(struct check_bursts *check, struct world *world, uint32_t ms);

#endif
