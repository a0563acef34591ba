/* workload.h - decides what simulated clients do. Each seed draws its own mixture.
 * Observers keep a session at each node and are otherwise silent. Visitors act when their timer
 * ends. Each concern (concern.h) provides actions in a file of its own.
 * Memory: workload_destroy frees it. */
#ifndef WEFT_TESTS_SIM_WORKLOADS_WORKLOAD_H
#define WEFT_TESTS_SIM_WORKLOADS_WORKLOAD_H

#include "tests/sim/workloads/concern.h"

struct workload;

/* Draws the number and habits of the visitors, and lets them begin. */
struct workload *workload_new(struct world *world, const struct faults *faults);
void workload_destroy(struct workload **workload);

struct sim_clients *workload_clients(struct workload *workload);

/* Sets quiet: clients start nothing new, observers reconnect, and handlers answer at once. */
void workload_set_quiet(struct workload *workload, struct world *world, bool is_quiet);

/* Call all concerns in their order; see concern.h. */
void workload_look(struct workload *workload, struct world *world);
void workload_probe(struct workload *workload, struct world *world);
bool workload_explains_end(const struct workload *workload, uint32_t client,
                           enum close_reason reason);
void workload_count(const struct workload *workload, struct tally *tally);

#endif
