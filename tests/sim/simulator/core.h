/* core.h - creates the core of a simulated node: the whole mesh library, or membership alone.
 * With membership alone, nodes share one store of names and addresses, so that 10,000 fit into a
 * process. The loop drives both kinds with the same inputs and outputs. Membership alone ignores
 * messages on the forward channel.
 * Memory: core_destroy frees it. */
#ifndef WEFT_TESTS_SIM_SIMULATOR_CORE_H
#define WEFT_TESTS_SIM_SIMULATOR_CORE_H

#include "mesh/mesh.h"

struct core;

/* What nodes with membership alone share. It must outlive all of them. */
struct core_store;

struct core_store *core_store_new(uint64_t salt);
void core_store_destroy(struct core_store **store);

/* Creates a core; the first input starts it. store: NULL for the whole mesh library. */
struct core *core_new(const struct mesh_config *config, struct core_store *store);
void core_destroy(struct core **core);

/* Makes `core` know `other` as a member of long standing. Both have membership alone and are not
 * started. */
void core_acquaint(struct core *core, const struct core *other);

/* Returns the whole mesh library of a core that is not membership alone. */
struct mesh *core_mesh(const struct core *core);

/* As in mesh.h. */
uint64_t core_instance(const struct core *core);
void core_receive(struct core *core, const struct mesh_input *input);
bool core_next_output(struct core *core, struct mesh_output *output);
void core_write_output(struct core *core, void *frame);
uint64_t core_deadline_ns(const struct core *core);
void core_check(const struct core *core);
uint64_t core_counter(const struct core *core, enum counter counter);

#endif
