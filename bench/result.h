/* result.h - reads the JSON result of a run. A path is a list of keys, such as "latency_us.p50". */
#ifndef WEFT_BENCH_RESULT_H
#define WEFT_BENCH_RESULT_H

#include <cjson/cJSON.h>
#include <stdio.h>

/* Parses the rest of a file. Returns NULL if it is not JSON. The caller deletes the result. */
cJSON *result_read(int fd);

/* Return the item or number at a path; NULL or NAN if there is none. */
const cJSON *result_item(const cJSON *result, const char *path);
double result_number(const cJSON *result, const char *path);

bool result_has_passed(const cJSON *result);

/* Returns the number of operations whose outcome was not OK. */
double result_failures(const cJSON *result);

/* Returns whether the machine or a client process had so little CPU time to spare that it affects
 * the result. */
bool result_is_saturated(const cJSON *result);

/* Prints the failed outcomes and checks, as in ", 3 TIMEOUT, 1 lost". */
void result_print_failures(FILE *out, const cJSON *result);

#endif
