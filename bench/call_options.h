/* call_options.h - sends requests as --affinity, --header and --subpaths ask. */
#ifndef WEFT_BENCH_CALL_OPTIONS_H
#define WEFT_BENCH_CALL_OPTIONS_H

#include "bench/bench.h"

/* Returns which of the random keys a request has, or 0 if the key is constant. */
uint32_t call_options_key_index(const struct bench_settings *settings, uint64_t number);

/* Sends a request as weft_request does. Its number determines a random key. */
enum weft_error call_options_request(const struct bench_settings *settings, uint64_t number,
                                     struct weft_client *client, const char *path,
                                     const struct weft_value *value, weft_response_fn *callback,
                                     void *user);

#endif
