/* runner_json.h - reads the fields of steps, and builds answers.
 * Memory: what is read belongs to the step, and what is added is copied. */
#ifndef WEFT_TESTS_CONFORMANCE_RUNNER_JSON_H
#define WEFT_TESTS_CONFORMANCE_RUNNER_JSON_H

#include "client/weft.h"

#include <cjson/cJSON.h>

enum { STEP_BYTES = 65536 };

const char *text_of(const cJSON *step, const char *key);
uint32_t number_of(const cJSON *step, const char *key);
bool has(const cJSON *step, const char *key);
void add_text(cJSON *to, const char *key, struct weft_text text);
void append_text(cJSON *list, struct weft_text text);
void add_id(cJSON *to, const char *key, struct weft_session_id id);
struct weft_session_id id_of(const cJSON *step, const char *key);

/* Adds a value under its type, such as {"int64": 5}. */
void add_value(cJSON *to, const struct weft_value *value);

/* Reads a value of a step. It is valid until the next call. */
struct weft_value value_of(const cJSON *step, const char *key);

/* Reads a value such as {"int64": 5}. It is valid until the next call of either function. */
struct weft_value typed_value(const cJSON *typed);

/* Adds the error, if there is one. */
bool failed(cJSON *answer, enum weft_error error, struct weft_text text);
bool has_failed(cJSON *answer, enum weft_error error);

/* Adds the application's code of the error that the client has just received, if it has one. */
void add_app_code(cJSON *answer, const struct weft_client *weft);

void print_line(const cJSON *line);

#endif
