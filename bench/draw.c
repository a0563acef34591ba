/* draw.c - derives the random properties of each request from the seed. */
#include "bench/draw.h"

#include <math.h>

/* SplitMix64, whose sequence can be entered at any position. */
static uint64_t mix(uint64_t state, uint64_t position)
{
    uint64_t bits = state + (position + 1) * UINT64_C(0x9e3779b97f4a7c15);
    bits = (bits ^ (bits >> 30)) * UINT64_C(0xbf58476d1ce4e5b9);
    bits = (bits ^ (bits >> 27)) * UINT64_C(0x94d049bb133111eb);
    return bits ^ (bits >> 31);
}

double draw_uniform(uint64_t seed, enum draw_kind kind, uint64_t number)
{
    return (double)(mix(mix(seed, (uint64_t)kind), number) >> 11) * 0x1p-53;
}

double draw_exponential(uint64_t seed, enum draw_kind kind, uint64_t number)
{
    return -log(1 - draw_uniform(seed, kind, number));
}
