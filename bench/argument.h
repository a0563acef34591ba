/* argument.h - parses the values of command-line options. An invalid one ends the program with an
 * error that names the option `what`. */
#ifndef WEFT_BENCH_ARGUMENT_H
#define WEFT_BENCH_ARGUMENT_H

#include <argp.h>
#include <stdint.h>

double argument_number(struct argp_state *state, const char *text, const char *what, double least,
                       double most);
uint64_t argument_time_ns(struct argp_state *state, const char *text, const char *what);

#endif
