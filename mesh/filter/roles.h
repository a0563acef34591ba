/* roles.h - parses, formats and modifies sets of roles.
 *
 * A role is 1 to 64 bytes of text without white space, quotes, backslashes, parentheses, brackets
 * or commas. `*` is reserved for all sessions. A session has at most 32 roles, stored only in its
 * property $Roles as "a","b": sorted and without duplicates.
 * Memory: the structs are the caller's; their spans point into the input. */
#ifndef WEFT_MESH_FILTER_ROLES_H
#define WEFT_MESH_FILTER_ROLES_H

#include "proto/client.h"
#include "proto/span.h"

enum { ROLE_SET_MAX = 256 }; /* in one text; eight times what a session may have */

/* A leniently parsed set, for filters: the texts between double quotes, with their escapes \" and
 * \\, sorted and without duplicates. Anything outside quotes is ignored. */
struct role_set {
    size_t count;
    struct span items[ROLE_SET_MAX]; /* in the text that was read */
};

/* Parses a set. Returns false if it has more than ROLE_SET_MAX roles. O(text + roles^2). */
bool roles_set_parse(struct role_set *roles, struct span text);

/* Measure and write the canonical text, which is never longer than the parsed one. */
size_t roles_set_measure(const struct role_set *roles);
void roles_set_write(const struct role_set *roles, uint8_t *out);

/* Consumes the first role of a text. Returns false if there is none. */
bool roles_set_next(struct span *text, struct span *role);

enum { ROLES_TEXT_BYTES_MAX = ROLES_MAX * (ROLE_BYTES_MAX + 3) };

static_assert((int)ROLES_TEXT_BYTES_MAX <= (int)PROPERTY_VALUE_BYTES_MAX, "$Roles is a value");

struct roles {
    struct span names[ROLES_MAX]; /* sorted, without duplicates */
    size_t count;
};

/* Adds a role; does nothing if it is there. ERROR_INVALID_ARGUMENT: the name is invalid.
 * ERROR_LIMIT_REACHED: the set is full. Unchanged after an error. */
enum error roles_add(struct roles *roles, struct span name);

/* Removes a role; does nothing if it is not there. */
void roles_remove(struct roles *roles, struct span name);

bool roles_has(const struct roles *roles, struct span name);

/* Parses "a","b" in any order and with optional white space, or unquoted as in the configuration.
 * Returns the errors of roles_add; *roles is then unspecified. */
enum error roles_parse(struct roles *roles, struct span text);

/* Formats the set into `text`. */
struct span roles_print(const struct roles *roles, char text[ROLES_TEXT_BYTES_MAX]);

/* Tests the output of roles_print for a role without parsing it, because filters call this often.
 * O(bytes). */
bool roles_text_has(struct span text, struct span name);

/* Returns ERROR_INVALID_ARGUMENT if both sets are empty or share a role. */
enum error roles_validate_change(const struct roles *remove, const struct roles *add);

#endif
