/* value.h - validates a value against its type. The mesh forwards values unchanged, but invalid
 * UTF-8 or JSON would break receivers in other languages. */
#ifndef WEFT_PROTO_VALUE_H
#define WEFT_PROTO_VALUE_H

#include "proto/span.h"

/* Maximum nesting of arrays and objects; Python's parser fails at about 1,000. */
enum { VALUE_JSON_DEPTH_MAX = 960 };
extern const char value_too_deep[]; /* what value_validate returns beyond that */

/* Returns NULL if the bytes are valid for the type (enum value_type), or else a phrase that
 * describes the error. O(bytes), without recursion. */
const char *value_validate(unsigned type, struct span bytes);

/* Returns whether two values of the type are equal. Each language writes JSON differently, so it is
 * compared without regard to whitespace, escapes, the notation of numbers and the order of members.
 * That uses a 64-bit hash, which does not resist deliberate collisions. O(bytes). */
bool value_is_equal(unsigned type, struct span a, struct span b);

#endif
