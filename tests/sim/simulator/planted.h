/* planted.h - which bug of planted_bugs.txt is switched on. Only weftsim_bugs contains any. */
#ifndef WEFT_TESTS_SIM_SIMULATOR_PLANTED_H
#define WEFT_TESTS_SIM_SIMULATOR_PLANTED_H

#include <stdint.h>

/* The names of the bugs, and NULL. */
extern const char *const planted_bugs[];

/* The number of the bug that is switched on: its place in planted_bugs, from 1. 0: none. */
extern uint32_t planted_bug;

#endif
