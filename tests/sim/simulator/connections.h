/* connections.h - numbers the connections. The listening end knows a connection by its number
 * alone. */
#ifndef WEFT_TESTS_SIM_SIMULATOR_CONNECTIONS_H
#define WEFT_TESTS_SIM_SIMULATOR_CONNECTIONS_H

#include "proto/envelope.h"

/* The end that connected: a node and its link; on the client channel, a client and the node. */
struct sim_dialler {
    uint32_t node, link;
    enum channel channel;
    bool is_mqtt;  /* a front end translates for it */
    bool is_reset; /* frames under way are lost */
};

struct connections {
    struct sim_dialler *diallers; /* [number - 1] */
    uint32_t count, capacity;
};

/* Returns a number for a new connection, from 1. */
uint32_t connections_new(struct connections *connections, struct sim_dialler dialler);

/* Returns the end that connected, or NULL if the number was never given. */
const struct sim_dialler *connections_dialler(const struct connections *connections,
                                              uint32_t number);

/* Loses all frames under way on a connection. */
void connections_reset(struct connections *connections, uint32_t number);

void connections_clear(struct connections *connections); /* frees all */

#endif
