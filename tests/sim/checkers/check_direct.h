/* check_direct.h - checks requests to a session and to a filter (I1 to I5).
 * Each request ends once and in time. A session gets it at most once, and never if the outcome
 * says so. Each session of a filter is reported at most once, before the end, which counts them
 * correctly. Requests from one sender to one session keep their order.
 * Memory: check_direct_clear frees it. */
#ifndef WEFT_TESTS_SIM_CHECKERS_CHECK_DIRECT_H
#define WEFT_TESTS_SIM_CHECKERS_CHECK_DIRECT_H

#include "tests/sim/simulator/faults.h"
#include "tests/sim/workloads/sim_clients.h"

enum { CHECK_DIRECT_PATHS = 3, CHECK_DIRECT_FILTERS = 4 };

struct direct_part; /* one session that was asked */

struct direct_ask {
    bool has_only_gap; /* every member did its part, but other sessions may be out of reach */
    uint32_t caller, visit;
    uint32_t path, timeout_ms;
    uint32_t filter;      /* CHECK_DIRECT_FILTERS: to the session */
    struct session_id to; /* the session */
    uint64_t own_deadline_ns;
    bool is_over, was_spread;
    bool may_be_silent; /* its answers may have been lost with the caller's session */
    enum error outcome;
    uint32_t sent, told; /* by SPREAD; PARTs */
    struct direct_part *parts;
    uint32_t parts_count, parts_capacity;
};

struct direct_client {
    uint32_t visit;
    uint32_t wishes, listens; /* paths that it asked to listen on, and those confirmed */
    uint32_t last[64];        /* of each caller, modulo: the last request to its session */
    uint32_t last_caller[64];
    uint32_t registering[CHECK_DIRECT_PATHS]; /* the last unconfirmed registration; 0: none */
};

struct check_direct {
    const struct faults *faults;
    struct sim_clients *clients;
    struct direct_ask *asks; /* [number - 1] */
    uint32_t count, capacity, settled;
    struct direct_client *by_client;
    uint32_t registrations;
    uint64_t loss_ns; /* when a node last logged a member as dead or left; 0: never */
    uint64_t spread, parts, unhandled, incomplete; /* how often */
};

void check_direct_init(struct check_direct *check, struct world *world, const struct faults *faults,
                       struct sim_clients *clients);
void check_direct_clear(struct check_direct *check);

/* Makes a client begin or stop to listen on a path. */
void check_direct_listen(struct check_direct *check, struct world *world, uint32_t client,
                         uint32_t path, bool begins);

/* Makes a client send a request to a session, or (filter below CHECK_DIRECT_FILTERS) to all that
 * match. */
void check_direct_ask(struct check_direct *check, struct world *world, uint32_t client,
                      uint32_t path, struct session_id to, uint32_t filter, uint32_t timeout_ms);

/* Returns the number of the request that a session got, or 0 if it is none of these. */
uint32_t check_direct_number(struct span body);

/* Makes a session answer a request with OK, REJECTED or HANDLER_ERROR. */
void check_direct_answer(struct check_direct *check, struct world *world, uint32_t client,
                         uint64_t correlation, uint32_t number, enum error answer);

void check_direct_look(struct check_direct *check, struct world *world); /* overdue? */

/* In quiet: checks that sessions that listen answer, that others are UNHANDLED, and that filters
 * find exactly their sessions. */
void check_direct_probe(struct check_direct *check, struct world *world);

#endif
