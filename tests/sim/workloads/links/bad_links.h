/* bad_links.h - weftsim --links: rounds of broken, lossy and slow links under writes. Faults are
 * drawn separately for each channel and direction. */
#ifndef WEFT_TESTS_SIM_WORKLOADS_LINKS_BAD_LINKS_H
#define WEFT_TESTS_SIM_WORKLOADS_LINKS_BAD_LINKS_H

#include "tests/sim/workloads/links/node_writers.h"

void bad_links_run(struct world *world);

#endif
