/* check_commands.h - checks the effects of commands (I8, I11, I12, I14, I15).
 * A node that reports N changed sessions had exactly N that match, and sums are right. Other
 * sessions stay as they are; so does everything after a refused command or one that only counts.
 * Changes of one session have one order. Every command has one result, in time. No closed
 * session lives on.
 * It sees what clients send and receive and when their lines begin and end. It evaluates filters
 * with a table of its own.
 * Memory: check_commands_clear frees it. */
#ifndef WEFT_TESTS_SIM_CHECKERS_CHECK_COMMANDS_H
#define WEFT_TESTS_SIM_CHECKERS_CHECK_COMMANDS_H

#include "proto/command.h"
#include "tests/sim/simulator/faults.h"
#include "tests/sim/workloads/sim_clients.h"

enum { CHECK_COMMANDS_FILTERS = 8, CHECK_COMMANDS_VERBS = 32 };

/* A session as its client sees it. */
struct stay {
    struct session_id id; /* none until WELCOME */
    uint32_t client, connection, team;
    bool may_wait;                            /* the session may outlive its line */
    uint64_t instance;                        /* of its node */
    uint64_t called_ns, welcomed_ns, over_ns; /* the client's; UINT64_MAX: not yet */
    uint64_t gone_ns;                         /* the latest time at which its node knows of the
                                                 end */
    bool is_told;                             /* GOODBYE is under way */
};

struct issued {
    enum command_verb verb;
    uint32_t asker, asker_visit, asker_node;
    uint32_t filter;          /* CHECK_COMMANDS_FILTERS: by id */
    struct session_id target; /* by id */
    bool is_dry, is_over;
    bool may_be_silent; /* its result may have been lost with the asking client's session */
    bool spares_asker;  /* CLOSE: the result came late, with a failure on the asker's node */
    bool adds;          /* CHANGE_ROLES: adds WORLD_ROLE, or takes it away */
    uint32_t expect_max, timeout_ms;
    uint64_t said_ns, own_deadline_ns; /* the latter: as in check_outcomes.h */
    uint64_t came_ns; /* when it reached the asking client's node, read or not; 0: not there yet */
    uint64_t told_ns; /* its result */
    enum error code;
    uint32_t done_at;  /* a bit for each node that reports to have done it */
    uint32_t previous; /* by id: the command that set the value before; 0: none */
};

struct check_commands {
    const struct faults *faults;
    struct sim_clients *clients;
    struct stay *stays;
    uint32_t stays_count, stays_capacity;
    struct issued *issued; /* [number - 1] */
    uint32_t count, capacity;
    uint32_t settled;                      /* commands below this number are over */
    uint64_t lists;                        /* listings heard in quiet */
    uint64_t done[CHECK_COMMANDS_VERBS];   /* results that said OK, by verb */
    uint64_t matched, refused, incomplete; /* sessions; by expect_max; not all answered */
};

void check_commands_init(struct check_commands *check, struct world *world,
                         const struct faults *faults, struct sim_clients *clients);
void check_commands_clear(struct check_commands *check);

/* Makes a client send a command by one of the filters, or (filter CHECK_COMMANDS_FILTERS) to one
 * session. SET_PROPERTIES stores the command's number there. */
void check_commands_give(struct check_commands *check, struct world *world, uint32_t client,
                         const struct issued *issued);

/* Returns the client's present or last session, or NULL if it never had one.
 * check_commands_may_reach tells whether the command concerns the session, if it was open.
 * check_commands_has_reached tells whether it was certainly carried out there. */
const struct stay *check_commands_stay(const struct check_commands *check, uint32_t client);
bool check_commands_may_reach(const struct issued *issued, const struct stay *stay);
bool check_commands_has_reached(const struct world *world, const struct issued *issued,
                                const struct stay *stay);

/* Returns whether a command explains that this client's session was closed. */
bool check_commands_explain_end(const struct check_commands *check, uint32_t client);

/* Fails the world if a result is overdue. */
void check_commands_look(struct check_commands *check, struct world *world);

/* In quiet: checks that no command waits for a dead node, and that every session has exactly the
 * changes that were made to it. Runs the world for a moment. */
void check_commands_probe(struct check_commands *check, struct world *world);

#endif
