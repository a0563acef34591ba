/* json_scan.h - validates a JSON file before cJSON parses it. cJSON accepts invalid UTF-8,
 * duplicate names, [01] and truncated strings, and reports no positions. This scanner validates the
 * text and records the positions of names; cJSON supplies the values. Comments count as
 * whitespace. */
#ifndef WEFT_COMMON_JSON_SCAN_H
#define WEFT_COMMON_JSON_SCAN_H

#include <stddef.h>

enum {
    JSON_BYTES_MAX = 1024 * 1024,
    JSON_DEPTH_MAX = 32,
    JSON_MEMBERS_MAX = 4096, /* of the whole text, so of each object too */
    JSON_NUMBER_BYTES_MAX = 32,
};

struct json_position {
    unsigned line, column; /* from 1; a column is a character */
};

struct json_member {
    struct json_position position;
    size_t offset, bytes; /* of the name, without quotes */
    unsigned object;      /* number of the object that it belongs to */
};

struct json_scan {
    struct json_member members[JSON_MEMBERS_MAX]; /* in the order of the text */
    size_t count;
    size_t commas;                 /* before a closing bracket, overwritten with spaces */
    struct json_position position; /* of the error; if there is none, of the first such bracket */
    char error[160];               /* what was expected, what was found */
};

/* Overwrites comments and trailing commas with spaces, and validates the text. Returns true if it
 * is then strict JSON: one value, within the limits, without duplicate names in an object.
 * Otherwise sets `position` and `error`. O(bytes + names^2). */
bool json_scan(char *text, size_t bytes, struct json_scan *scan);

struct cJSON;

/* Validates a text likewise and parses it. The caller frees the result with cJSON_Delete. On error
 * returns NULL and fills `errmsg`. */
struct cJSON *json_scan_parse(const char *text, char *errmsg, size_t why_bytes);

#endif
