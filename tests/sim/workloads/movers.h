/* movers.h - simulates what clients do that come back at any node: they lose their lines, leave,
 * and are slow. In quiet they come home, and get all that a checker expects them to have.
 * Memory: none of its own. */
#ifndef WEFT_TESTS_SIM_WORKLOADS_MOVERS_H
#define WEFT_TESTS_SIM_WORKLOADS_MOVERS_H

#include "tests/sim/workloads/sim_clients.h"

struct movers {
    struct sim_clients *clients;
    const char *name; /* of the check that fails */
    const void *check;
    const char *(*lacks)(const void *check,
                         const struct world *world); /* in quiet; NULL: nothing */
};

enum {
    MOVERS_GRANT = 10, /* credit of those with short queues */
    MOVERS_TAKE_ALL = UINT16_MAX,
    MOVERS_TOLD_MS = 15000, /* a SET without an answer is given up after 10 s */
    MOVERS_HOME_MS = 20000,
    MOVERS_STEP_MS = 20,
};

/* Draws a number below that one. */
uint32_t movers_draw(struct world *world, uint32_t below);

/* Draws a node that serves clients, other than that one; UINT32_MAX: there is none. */
uint32_t movers_draw_node(struct world *world, uint32_t except);

/* Returns whether the client takes only what it says, or nothing. */
bool movers_are_slow(const struct sim_clients *clients, uint32_t client);

/* Lets a client without a line come to any node. */
void movers_come(struct sim_clients *clients, struct world *world, uint32_t client);

/* Handles the alarm of a mover. */
void movers_alarm(struct sim_clients *clients, struct world *world, uint32_t client);

/* ---- in quiet --------------------------------------------------------------------------------*/

/* Lets all come back, also from nodes that are apart, and take what waits for them. */
void movers_come_home(const struct movers *movers, struct world *world);

/* Lets all come home, and waits until nobody lacks anything. */
void movers_await(const struct movers *movers, struct world *world, const char *when);

/* Lets some lose their lines or leave. */
void movers_scatter(const struct movers *movers, struct world *world);

/* Lets some read little or nothing. */
void movers_slow_down(const struct movers *movers, struct world *world);

/* Waits until all nodes agree after that one was started. */
void movers_await_node(const struct movers *movers, struct world *world, uint32_t node);

#endif
