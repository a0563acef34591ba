/* slow_links.h - the run of --transfers: nodes join and return over a limited link, under writes.
 *
 * The seed draws the sizes of values and rings, the amount of data, the round trip, and whether
 * writes need a majority. Each round draws a link rate, a write rate of up to half of it, and why
 * the node has to catch up.
 * Memory: none beyond the call. */
#ifndef WEFT_TESTS_SIM_WORKLOADS_TRANSFERS_SLOW_LINKS_H
#define WEFT_TESTS_SIM_WORKLOADS_TRANSFERS_SLOW_LINKS_H

struct world;

/* The world needs at least two nodes. */
void slow_links_run(struct world *world);

#endif
