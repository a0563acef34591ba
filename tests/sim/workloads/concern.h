/* concern.h - defines one concern of the workload: what simulated clients do, and its checker.
 * Each concern is a file workload_<concern>.c, which exports one `struct concern` and stands in
 * the list of workload.c. Its checker is check_<concern>.c. Everything but the acts may be NULL.
 * Memory: the workload owns the result of `create` until `destroy`. */
#ifndef WEFT_TESTS_SIM_WORKLOADS_CONCERN_H
#define WEFT_TESTS_SIM_WORKLOADS_CONCERN_H

#include "tests/sim/simulator/faults.h"
#include "tests/sim/simulator/tally.h"
#include "tests/sim/workloads/sim_clients.h"

struct concern_act {
    const char *what;      /* an action of a visitor, for readers and traces */
    uint32_t weight_least; /* the seed draws a weight from here ... */
    uint32_t weight_most;  /* ... to here */
    void (*act)(void *state, struct world *world, uint32_t client);
};

/* A concern takes part in the runs of these subjects. */
#define SUBJECT_BIT(subject) (UINT32_C(1) << (subject))
#define SUBJECTS_MIXED (SUBJECT_BIT(SUBJECT_MIXTURE) | SUBJECT_BIT(SUBJECT_RENEW_TOPIC))

struct concern {
    uint32_t subjects;
    const struct concern_act *acts;
    size_t acts_count;
    void *(*create)(struct world *world, const struct faults *faults, struct sim_clients *clients);
    void (*destroy)(void *state);

    /* Handles a client's timer, of visitors and observers, also in quiet (clients->is_quiet). */
    void (*alarm)(void *state, struct world *world, uint32_t client);

    /* Called once a second. Fails the world if something is overdue. */
    void (*look)(void *state, struct world *world);

    /* Called in quiet, when members agree, directories are right, and no byte was forged. Fails
     * the world if a promise does not hold. May run the world for a while. */
    void (*probe)(void *state, struct world *world);

    /* Returns whether an action of this concern explains that the client's session ended for
     * this reason. */
    bool (*explains_end)(const void *state, uint32_t client, enum close_reason reason);

    /* Adds its counts at the end of a run. */
    void (*count)(const void *state, struct tally *tally);
};

/* All concerns. */
extern const struct concern workload_visits, workload_requests, workload_commands,
    workload_listeners, workload_direct, workload_logins, workload_missing, workload_topics,
    workload_takeovers, workload_shared, workload_messages, workload_rooms, workload_texts,
    workload_limits, workload_retries, workload_grants, workload_expiry, workload_lost_handler,
    workload_devices, workload_bursts, workload_tenants, workload_traces, workload_workers,
    workload_streams;

#endif
