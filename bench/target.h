/* target.h - chooses the servers of a run, from the command line or the environment. */
#ifndef WEFT_BENCH_TARGET_H
#define WEFT_BENCH_TARGET_H

#include "bench/bench.h"

/* Sets the servers from the list of --servers, which it modifies. Without that and --spawn, reads
 * the variables of weftctl where no option has set the same thing. Returns an error for an invalid
 * list, or NULL. */
const char *target_choose(struct bench_settings *settings, char *servers,
                          const char **password_file);

/* Prints the servers and the user on stderr. */
void target_print(const struct bench_settings *settings);

#endif
