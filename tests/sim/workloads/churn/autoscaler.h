/* autoscaler.h - the run of --churn: a cluster grows and shrinks, round after round.
 *
 * New nodes start together, on new or old volumes and addresses, and may reach the running ones
 * late. In between, a day may pass, or another cluster may use a departed node's address (I84). In
 * the end, any number of machines vanishes (I85).
 * Memory: none beyond the call. */
#ifndef WEFT_TESTS_SIM_WORKLOADS_CHURN_AUTOSCALER_H
#define WEFT_TESTS_SIM_WORKLOADS_CHURN_AUTOSCALER_H

struct world;

enum { AUTOSCALER_SPARE_NODES = 3 }; /* the world has so many beyond the size of the cluster */

void autoscaler_run(struct world *world);

#endif
