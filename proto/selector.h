/* selector.h - wildcard patterns over paths, with the same limits as paths.
 *
 * `a/b` matches itself, and `+` matches any one segment. Two stars as the last segment match
 * everything at and below the preceding path; alone, they match every path. */
#ifndef WEFT_PROTO_SELECTOR_H
#define WEFT_PROTO_SELECTOR_H

#include "proto/error.h"
#include "proto/span.h"

/* Consumes the first segment of a path or selector. */
static inline struct span selector_segment(struct span *rest)
{
    return span_split(rest, '/');
}

/* Return whether a segment is the two stars, or the `+`. */
static inline bool selector_is_rest(struct span segment)
{
    return segment.bytes == 2 && segment.data[0] == '*' && segment.data[1] == '*';
}

static inline bool selector_is_any(struct span segment)
{
    return segment.bytes == 1 && segment.data[0] == '+';
}

/* Returns whether the text is one valid path segment that no selector reads as a wildcard. */
bool selector_is_literal(struct span text);

enum { SELECTOR_VARIABLE_NAME_BYTES_MAX = 64 };

/* Returns whether a claim or grant may have this name: 1 to 64 letters, digits, `_` and `-`. */
bool selector_is_variable_name(struct span name);

/* Validates a selector and sets *selector to it without the outer '/'. Returns ERROR_INVALID_PATH
 * if it is not a path, or has any stars other than two as the whole last segment. */
enum error selector_parse(struct span text, struct span *selector);

/* Returns whether the selector is valid and has no wildcard, so that it matches only itself. */
bool selector_is_path(struct span selector);

/* Returns the path before the first wildcard, which may be empty: `a` of `a/+/c`. */
struct span selector_prefix(struct span selector);

/* Returns whether the selector matches all that `part` matches. Both must be parsed. O(bytes). */
bool selector_covers(struct span selector, struct span part);

/* Returns whether the selector matches the path. Both must be parsed. O(bytes), no backtracking. */
bool selector_matches(struct span selector, struct span path);

/* Returns whether one of the parsed selectors in a comma-separated list matches the path. */
bool selector_list_matches(struct span list, struct span path);

/* Returns whether some path could match both selectors. Both must be parsed. O(bytes). */
bool selector_meets(struct span a, struct span b);

#endif
