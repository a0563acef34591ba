/* compare.h - compares a result with an older one: the settings that differ, and each metric's
 * ratio of new to old. The caller owns the JSON objects. */
#ifndef WEFT_BENCH_COMPARE_H
#define WEFT_BENCH_COMPARE_H

#include <cjson/cJSON.h>
#include <stdio.h>

/* Reads a result that an earlier run of the same subcommand wrote. The caller deletes it. Returns
 * NULL and prints a line on stderr if the file cannot be read or is no such result. */
cJSON *compare_load(const char *file, const char *subcommand);

/* Prints the comparison of two results of one subcommand. */
void compare_print(FILE *out, const cJSON *older, const cJSON *newer);

/* Stores the ratio new : old of the number at a path of keys, such as "latency_us.p50". Returns
 * false if one result lacks the number, or the old one is 0. */
bool compare_ratio(const cJSON *older, const cJSON *newer, const char *path, double *ratio);

#endif
