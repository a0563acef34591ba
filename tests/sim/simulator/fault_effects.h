/* fault_effects.h - applies one fault to the world, from its beginning to its end. faults.c
 * decides when it happens. */
#ifndef WEFT_TESTS_SIM_SIMULATOR_FAULT_EFFECTS_H
#define WEFT_TESTS_SIM_SIMULATOR_FAULT_EFFECTS_H

#include "tests/sim/simulator/faults.h"

struct episode {
    enum fault fault;
    uint64_t from_ns, to_ns;
    uint32_t a, b;     /* nodes; of a pair a comes first */
    uint64_t strength; /* its meaning depends on the kind */
    uint32_t variant;
    bool has_begun, is_on; /* is_on: at present, of one that comes and goes */
    uint32_t life;         /* of node a, where that matters */
};

/* Draws strength and victims. May change from_ns and to_ns, which must be set. */
void fault_effects_draw(struct episode *episode, struct world *world, struct random *random);

/* Starts the fault. Returns false if it cannot strike, for example because the node is already
 * down. */
bool fault_effects_begin(struct episode *episode, struct world *world);
void fault_effects_end(struct episode *episode, struct world *world);

/* Turns a fault on or off that comes and goes. Returns ns until the next turn, or 0. */
uint64_t fault_effects_turn(struct episode *episode, struct world *world);

/* Return whether the fault may make others hold the node dead, and whether it hits the node's
 * links. */
bool fault_effects_hits(const struct episode *episode, const struct world *world, uint32_t node);
bool fault_effects_hits_links(const struct episode *episode, const struct world *world,
                              uint32_t node);

#endif
