/* json_slice.h - splits JSON into its parts without converting them, so that 64-bit numbers stay
 * exact. The input must be valid: see value_validate.
 * Memory: parts point into the input. */
#ifndef WEFT_DAEMON_HTTP_JSON_SLICE_H
#define WEFT_DAEMON_HTTP_JSON_SLICE_H

#include "daemon/base/bytebuf.h"
#include "proto/span.h"

/* Returns the first non-blank character; 0: none. */
char json_slice_first_char(struct span json);

/* Reads the next member of an object; *rest is the whole object at first. The name is unquoted but
 * still escaped. Returns false at the end. */
bool json_slice_next_member(struct span *rest, struct span *name, struct span *value);

/* Reads the next element of an array likewise. */
bool json_slice_next_element(struct span *rest, struct span *value);

/* Decodes a quoted string into `text`, which needs as many bytes as the string. Returns false for
 * an unpaired surrogate. */
bool json_slice_text(struct span string, uint8_t *text, struct span *decoded);

/* Decodes a value into *texts, and advances *texts past it. Returns false unless the value is a
 * string of valid text. */
bool json_slice_take_text(struct span value, uint8_t **texts, struct span *text);

/* Replaces line breaks by spaces from that offset on. */
void json_slice_join_lines(struct bytebuf *out, size_t from);

#endif
