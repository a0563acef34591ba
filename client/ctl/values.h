/* values.h - parses values, durations, numbers and passwords from the user, and prints values. */
#ifndef WEFT_CLIENT_CTL_VALUES_H
#define WEFT_CLIENT_CTL_VALUES_H

#include <cjson/cJSON.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include "client/ctl/ctl.h"
#include "client/weft.h"

/* More than any node accepts, so that the node rejects it and names its own limit. */
enum { VALUES_BYTES_MAX = 16 << 20 };

static inline struct weft_text values_text(const char *text)
{
    return (struct weft_text){text, strlen(text)};
}

/* Reads "json", "string", "binary", "int64" or "double". Returns false for anything else. */
bool values_parse_type(const char *name, enum weft_value_type *type);

/* Returns the name of a type; "unknown" for other numbers. */
const char *values_type_name(enum weft_value_type type);

/* Parses a duration such as 250ms, 2s, 1.5m or 7d, at most a year. Returns false if invalid. */
bool values_parse_duration(const char *text, uint64_t *ms);

/* Parses a decimal integer within the bounds. Returns false if invalid. */
bool values_parse_count(const char *text, uint64_t min, uint64_t max, uint64_t *count);

/* Reads a stream to EOF into a NUL-terminated buffer (caller frees). NULL: *errmsg is set. */
char *values_read(FILE *file, size_t *bytes, const char **errmsg);

/* Parses a value of the type: digits for a number, base64 for binary, or valid JSON. *memory:
 * storage that the value points to, if not the text; the caller frees it even after an error.
 * Returns NULL, or an error message with the value unchanged. */
const char *values_from_text(enum weft_value_type type, const char *text, size_t bytes,
                             struct weft_value *value, char **memory);

/* Writes a text as it is. If the file is a terminal, control characters other than tabs and line
 * ends are escaped, such as \x1b. */
void values_write(FILE *file, const char *text, size_t bytes);

/* Writes JSON and a newline. If the file is a terminal, the control characters that JSON allows in
 * strings are escaped, too. Returns false if out of memory. */
bool values_write_json(FILE *file, const cJSON *item, bool is_one_line);

/* Writes a plain value: json and string by values_write, numbers as digits, binary as base64, and a
 * newline. is_raw: all bytes as they are, and no newline. */
void values_print(FILE *file, const struct weft_value *value, bool is_raw);

/* Writes a text for humans, on one line. Control characters are escaped, such as \x1b, so that they
 * can't control the terminal. */
void values_show(FILE *file, const char *text);

/* Adds "type" and "value"; for bytes that are no text also "encoding":"base64". */
void values_add(cJSON *object, const struct weft_value *value);

/* Appends an empty object to an array, and returns it. */
cJSON *values_add_row(cJSON *array);

/* Adds a text. NUL and bytes that are no UTF-8 become U+FFFD. */
void values_add_text(cJSON *object, const char *name, struct weft_text text);

/* Appends such a text to an array. */
void values_append_text(cJSON *array, struct weft_text text);

/* Adds names that are joined by ',' as an array. */
void values_add_list(cJSON *object, const char *name, struct weft_text names);

/* Add a 64-bit number as a string, since JSON numbers are less exact: 16 hexadecimal digits, or
 * decimal. */
void values_add_hex(cJSON *object, const char *name, uint64_t number);
void values_add_decimal(cJSON *object, const char *name, uint64_t number);

/* Adds a time since 1970 as 2026-11-22T08:40:01.002Z. */
void values_add_time(cJSON *object, const char *name, uint64_t at_ms);

/* Writes the shortest digits that read back as the same double, and returns `text`. */
enum { VALUES_DOUBLE_BYTES = 32 };
const char *values_format_double(double number, char text[VALUES_DOUBLE_BYTES]);

/* Returns base64 with padding (caller frees); NULL if out of memory. */
char *values_base64(const void *data, size_t bytes);

/* A VALUE argument of the type in --type, from the command line or standard input.
 * Memory: the struct owns what the value points to; values_input_clear frees it. */

struct input {
    struct weft_value value;
    bool is_present;  /* the command line has a VALUE */
    const char *text; /* as it was given */
    size_t bytes;     /* of the text */
    char *from_stdin; /* the text, if it came from there; else NULL */
    char *memory;     /* decoded base64 */
};

/* Reads the word at index `at` after the subcommand; `-` means standard input. Returns
 * EXIT_COMPLETE, also without such a word, or EXIT_USAGE after reporting the error. */
int values_input_read(const struct ctl *ctl, size_t at, struct input *input);

/* Reparses the text as that type. Returns NULL, or an error message; the value is then invalid. */
const char *values_input_convert(struct input *input, enum weft_value_type type);

void values_input_clear(struct input *input);

/* Reads the first line of a file into password, without its newline. `-` is standard input; a
 * terminal does not echo. Returns EXIT_COMPLETE, or an exit code after reporting the error. */
int values_read_password(const char *path, char password[CREDENTIALS_BYTES_MAX], size_t *bytes);

/* Returns headers as a JSON array of pairs, since names may repeat. Correlation data is in base64.
 * Free it with cJSON_free; NULL without memory. */
char *values_format_headers(struct weft_rows rows);

/* Adds that array as "headers". */
void values_add_headers(cJSON *object, struct weft_rows rows);

#endif
