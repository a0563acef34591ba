/* check_events.h - checks the events that listeners get (I9).
 * Each event of a session comes once and in a possible order, `closed` once and last. In quiet,
 * the events add up to what a listing with the same filter shows.
 * Memory: check_events_clear frees it. */
#ifndef WEFT_TESTS_SIM_CHECKERS_CHECK_EVENTS_H
#define WEFT_TESTS_SIM_CHECKERS_CHECK_EVENTS_H

#include "proto/event.h"
#include "tests/sim/simulator/faults.h"
#include "tests/sim/workloads/sim_clients.h"

enum { CHECK_EVENTS_FILTERS = 5 };

struct seen; /* a session, as one listener knows it */

struct listener {
    uint32_t visit;  /* the client's visit in which it began */
    uint32_t number; /* of its LISTEN; 0: it does not listen */
    uint32_t filter;
    bool is_standing; /* DONE was received */
    uint64_t sequence;
    struct seen *seen;
    uint32_t count, capacity;
};

struct check_events {
    const struct faults *faults;
    struct sim_clients *clients;
    struct listener *listeners; /* one a client */
    uint32_t numbers;           /* LISTENs */
    uint32_t round;             /* of listings in quiet: the number of the last one */
    bool was_listed;
    char difference[160];
    uint64_t told[16]; /* events, by enum event_session */
    uint64_t resynced; /* of them found by a comparison */
};

void check_events_init(struct check_events *check, struct world *world, const struct faults *faults,
                       struct sim_clients *clients);
void check_events_clear(struct check_events *check);

/* Makes a client listen to the sessions that match one of the filters, or stop listening. */
void check_events_listen(struct check_events *check, struct world *world, uint32_t client,
                         uint32_t filter);
void check_events_unlisten(struct check_events *check, struct world *world, uint32_t client);

/* In quiet: checks that each listener knows exactly the present sessions. Runs the world for a
 * while. */
void check_events_probe(struct check_events *check, struct world *world);

#endif
