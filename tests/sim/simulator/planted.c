/* planted.c - weftsim has no planted bugs. In weftsim_bugs, a file that _plant.py makes replaces
 * this one. */
#include "tests/sim/simulator/planted.h"

#include <stddef.h>

uint32_t planted_bug;
const char *const planted_bugs[] = {NULL};
