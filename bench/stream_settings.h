/* stream_settings.h - the options of the workload `stream`. */
#ifndef WEFT_BENCH_STREAM_SETTINGS_H
#define WEFT_BENCH_STREAM_SETTINGS_H

#include <argp.h>

#include "bench/bench.h"

/* A child parser, whose input is the struct bench_settings. */
extern const struct argp stream_settings_parser;

/* Applies their defaults. Returns an error if they do not suit the workload, or NULL. */
const char *stream_settings_complete(struct bench_settings *settings);

#endif
