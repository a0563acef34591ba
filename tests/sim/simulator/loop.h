/* loop.h - runs one step of the simulation, and the daemon's part of it: gives inputs to a core
 * and carries out its outputs. */
#ifndef WEFT_TESTS_SIM_SIMULATOR_LOOP_H
#define WEFT_TESTS_SIM_SIMULATOR_LOOP_H

#include "mesh/mesh.h"

struct world;

/* Gives a node's core an input, with the time of the node's clocks, and carries out its outputs. */
void loop_tell(struct world *world, uint32_t node, struct mesh_input *input);

/* Fills in the time of the node's clocks. */
void loop_read_clocks(const struct world *world, uint32_t node, struct mesh_input *input);

/* Handles the earliest event. There must be one. */
void loop_step(struct world *world);

#endif
