/* check_logins.h - checks which clients get a session where authentication handlers decide
 * (I25).
 * No client gets in without an "allow", or against a "deny" or a silence that counts as one.
 * Each login is decided once and in time. In quiet, one handler anywhere decides for all nodes.
 * A denial without any handler's decision has a retry delay (I76).
 * Memory: check_logins_clear frees it. */
#ifndef WEFT_TESTS_SIM_CHECKERS_CHECK_LOGINS_H
#define WEFT_TESTS_SIM_CHECKERS_CHECK_LOGINS_H

#include "proto/authentication.h"
#include "tests/sim/simulator/faults.h"
#include "tests/sim/workloads/sim_clients.h"

enum { CHECK_LOGINS_ASKED_MAX = 8, CHECK_LOGINS_STEP_MS = 1000 };

struct login_asked {
    uint32_t client, visit;
    uint64_t correlation;
    uint64_t ends_ns;          /* by the clock of the handler's node */
    enum decision_code answer; /* the first one in time; DECISION_LOST: none yet */
    bool is_answered;          /* even late */
};

struct sim_login {
    uint32_t client, visit;
    bool is_opening, is_over; /* HELLO, or REAUTHENTICATE */
    uint64_t delivered_ns;
    uint32_t asked_count;
    struct login_asked asked[CHECK_LOGINS_ASKED_MAX];
};

/* The authentication settings of all nodes. */
struct login_rules {
    bool ends_open;        /* a client without a decision gets in */
    bool silence_abstains; /* a silent handler abstains; otherwise it denies */
};

struct check_logins {
    const struct faults *faults;
    struct sim_clients *clients;
    struct login_rules rules;
    struct sim_login *logins; /* [number - 1] */
    uint32_t count, capacity, settled;
    bool had_decider;                        /* a client has asked to be a handler */
    uint64_t allowed, denied, silent, twice; /* logins; silent handlers; handlers that answered
                                                twice */
};

void check_logins_init(struct check_logins *check, struct world *world, const struct faults *faults,
                       struct sim_clients *clients, struct login_rules rules);
void check_logins_clear(struct check_logins *check);

/* Returns credentials with which a client claims a name. Valid until the next call. */
struct span check_logins_claim(struct check_logins *check, uint32_t client, bool is_opening);

/* Makes a client authenticate again. */
void check_logins_reauthenticate(struct check_logins *check, struct world *world, uint32_t client);

/* Makes a handler answer the question with this correlation. */
void check_logins_decide(struct check_logins *check, struct world *world, uint32_t client,
                         uint64_t correlation, enum decision_code code);

void check_logins_look(struct check_logins *check, struct world *world); /* overdue? */

/* In quiet, when all handlers allow: checks that observers have the names that they claim, if
 * there is a handler. */
void check_logins_probe(struct check_logins *check, struct world *world);

#endif
