/* check_outcomes.h - checks what becomes of requests to paths (I1 to I5).
 * Each has exactly one outcome, in time, and a response is the handler's own. A request is
 * delivered at most once, in the order of sending, and never if the outcome says so. A lost
 * handler is noticed. A handler on the caller's own node is always found.
 * Memory: check_outcomes_clear frees it. */
#ifndef WEFT_TESTS_SIM_CHECKERS_CHECK_OUTCOMES_H
#define WEFT_TESTS_SIM_CHECKERS_CHECK_OUTCOMES_H

#include "tests/sim/simulator/faults.h"
#include "tests/sim/workloads/sim_clients.h"

enum { CHECK_OUTCOMES_KINDS = 16, CHECK_OUTCOMES_SUSPECTS = 32 };

struct ask {
    uint32_t caller, caller_visit, caller_node;
    uint32_t path, timeout_ms;
    bool is_idempotent, is_over; /* told, or its caller is gone */
    bool may_be_silent;          /* its outcome may have been lost with the caller's session */
    bool is_given_up; /* the handler's node has held the caller's dead, or lost its link to it */
    uint64_t came_ns; /* when it reached the caller's node, read or not; 0: not there yet */
    uint64_t own_deadline_ns; /* on the clock of the caller's node; 0: not there yet */
    uint64_t moves;           /* requests routed again, all over, when it was asked */
    uint32_t near;            /* a handler that its node must know; UINT32_MAX: none */
    uint32_t near_visit, near_registrations;
    uint32_t handed; /* how often */
    uint32_t handler, handler_visit, handler_node;
    unsigned answers; /* the handlers' answers, a bit for each enum error; one, unless idempotent */
    enum error outcome;
};

/* A caller that got NO_HANDLER at this time, although its own node had a handler as far as the
 * checker knows. */
struct suspect {
    uint32_t number;
    uint64_t told_ns;
};

struct check_outcomes {
    const struct faults *faults;
    struct sim_clients *clients;
    struct ask *asks; /* [number - 1] */
    uint32_t count, capacity;
    uint32_t settled;                        /* requests below this number are over */
    uint64_t outcomes[CHECK_OUTCOMES_KINDS]; /* how often each came; the last entry counts all
                                                others */
    struct suspect suspects[CHECK_OUTCOMES_SUSPECTS];
    uint32_t suspects_count;
    bool had_faults;     /* until now */
    uint64_t handed_far; /* delivered to a handler on another node */
};

void check_outcomes_init(struct check_outcomes *check, struct world *world,
                         const struct faults *faults, struct sim_clients *clients);
void check_outcomes_clear(struct check_outcomes *check);

/* Returns whether the outcome says that no handler has seen the request: all but those that
 * docs/reference/errors.md marks otherwise. */
bool check_outcomes_says_no(enum error outcome);

/* Records that the caller's node has read a request, which had arrived stood_ns earlier. */
void check_outcomes_note_arrival(const struct world *world, struct ask *ask, uint32_t node,
                                 uint64_t stood_ns);

/* Returns whether it is too late for that client to receive the request (I33). */
bool check_outcomes_is_expired(const struct sim_clients *clients, const struct world *world,
                               const struct ask *ask, uint32_t client);

/* Returns whether the caller is present, and should have an outcome by now (I1). */
bool check_outcomes_is_overdue(const struct sim_clients *clients, const struct world *world,
                               const struct ask *ask);

/* Makes a client send a request. Returns the request's number. */
uint32_t check_outcomes_ask(struct check_outcomes *check, struct world *world, uint32_t client,
                            uint32_t path, uint32_t timeout_ms, bool is_idempotent,
                            uint32_t body_bytes);

/* Makes a handler answer a request with OK, REJECTED or HANDLER_ERROR. */
void check_outcomes_answer(struct check_outcomes *check, struct world *world, uint32_t client,
                           uint64_t correlation, uint32_t number, enum error answer);

/* Returns the number of the request that a handler got, or 0 if it is none of these. */
uint32_t check_outcomes_number(struct span body);

/* Fails the world if an outcome is overdue. */
void check_outcomes_look(struct check_outcomes *check, struct world *world);

/* In quiet: checks that callers of lost handlers were told, that present handlers answer, and
 * that other paths have no handler (I5, I19). Runs the world for a while. */
void check_outcomes_probe(struct check_outcomes *check, struct world *world);

#endif
