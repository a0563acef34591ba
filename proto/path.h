/* path.h - paths of topics, handlers and rooms.
 *
 * A path is up to 1,024 bytes: segments of 1 to 255 bytes of UTF-8, joined by '/'. One '/' at
 * either end is ignored; empty segments are errors. */
#ifndef WEFT_PROTO_PATH_H
#define WEFT_PROTO_PATH_H

#include "proto/error.h"
#include "proto/span.h"

/* Validates a path and sets *path to it without the outer '/', or returns ERROR_INVALID_PATH. */
enum error path_parse(struct span text, struct span *path);

/* Returns whether the text is a short ASCII path as it stands, without `*`, `+` or `#`. This is a
 * fast test for the usual paths; false proves nothing. */
bool path_is_plain(struct span text);

/* Returns the parent: "a/b/c" -> "a/b" -> "a" -> empty. */
struct span path_parent(struct span path);

/* Returns whether `upper` is the path itself or one of its ancestors. */
bool path_is_at_or_above(struct span upper, struct span path);

#endif
