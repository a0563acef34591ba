/* listings.h - tells whether a listing has the sessions of every node within reach. It is still
 * incomplete while another node is silent, which may have further sessions. */
#ifndef WEFT_TESTS_SIM_CHECKERS_LISTINGS_H
#define WEFT_TESTS_SIM_CHECKERS_LISTINGS_H

#include "proto/command.h"
#include "tests/sim/simulator/world.h"

/* Returns whether the row succeeded, or names a process that no longer runs or is still cut off. */
static inline bool listings_is_row_right(const struct world *world, const struct node_answer *row)
{
    bool is_absent = row->code == ERROR_CLUSTER_ROUTING && row->instance != 0;
    for (uint32_t node = 0; node < world->nodes_count; node++)
        is_absent &= !world_is_running(world, node) || world->nodes[node].is_apart ||
                     world->nodes[node].instance != row->instance;
    return row->code == ERROR_OK || is_absent;
}

static inline bool listings_has_all_running(const struct world *world, const struct result *result,
                                            struct span rows)
{
    struct node_answer row;
    enum error error;
    uint32_t right = 0;
    while (schema_group_next(&node_answer_schema, &rows, &row, &error))
        right += listings_is_row_right(world, &row);
    return result->code == ERROR_OK && right == result->nodes_asked;
}

#endif
