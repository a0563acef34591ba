/* clock_jump.h - keeps the order of requests when this node's shared clock turns out to be wrong.
 *
 * A machine that boots without a network has neither members nor a time server. If its clock is
 * wrong, the numbers of its logins cannot be compared with those of the cluster: an earlier Clean
 * Start on one side would discard a later session on the other. When the two meet, the clock of the
 * side that is behind jumps ahead (shared_clock.h). That side then adds the same amount to the
 * numbers and stamps that it has issued, so that each request keeps its age. */
#ifndef WEFT_MESH_DURABLE_HOST_CLOCK_JUMP_H
#define WEFT_MESH_DURABLE_HOST_CLOCK_JUMP_H

#include "mesh/durable/durable_state.h"

/* Advances the clock to the number of a login that is listed by that node. */
void clock_jump_note_login(struct durable *durable, uint64_t instance, uint64_t number);

/* Adds the jumps that a hosted session lacks. Call it before it is compared with another one. */
void clock_jump_apply(struct durable *durable, struct named *named);

#endif
