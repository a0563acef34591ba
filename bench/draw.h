/* draw.h - the random properties of requests. Each depends only on the seed and the request's
 * number, so all processes of a run agree on it, and so do runs against different systems. */
#ifndef WEFT_BENCH_DRAW_H
#define WEFT_BENCH_DRAW_H

#include <stdint.h>

enum draw_kind {
    DRAW_ARRIVAL,
    DRAW_SERVICE,
    DRAW_FAILURE,
    DRAW_KEY,
    DRAW_SUBPATH,
    DRAW_SUBSCRIBER
};

/* Returns a uniformly distributed number in [0, 1). */
double draw_uniform(uint64_t seed, enum draw_kind kind, uint64_t number);

/* Returns an exponentially distributed number with a mean of 1. */
double draw_exponential(uint64_t seed, enum draw_kind kind, uint64_t number);

#endif
