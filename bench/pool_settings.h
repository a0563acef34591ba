/* pool_settings.h - the options that describe a pool of workers, its load, and what its requests
 * carry. */
#ifndef WEFT_BENCH_POOL_SETTINGS_H
#define WEFT_BENCH_POOL_SETTINGS_H

#include <argp.h>

#include "bench/bench.h"

/* Parses these options. Its input is the struct bench_settings. */
extern const struct argp pool_settings_parser;

/* Returns an error if one of these options does not apply to the run, or another option
 * contradicts them; otherwise NULL. */
const char *pool_settings_validate(const struct bench_settings *settings);

/* Applies the defaults of a pool, given its duration. Returns an error, or NULL. */
const char *pool_settings_complete(struct bench_settings *settings, uint32_t nodes);

#endif
