/* delta.h - byte-wise differences between two values, as copies from the base and inserted bytes.
 * docs/reference/protocol/topics.md has the format.
 * Memory: nothing is allocated; the caller provides the index and the output. */
#ifndef WEFT_PROTO_DELTA_H
#define WEFT_PROTO_DELTA_H

#include "proto/error.h"
#include "proto/writer.h"

/* Smaller values are neither bases nor sent as deltas. */
enum { DELTA_VALUE_BYTES_MIN = 4096 };

/* Two values of at most TOPIC_VALUE_BYTES_MAX, split at their common prefix and suffix. */
struct delta_diff {
    struct span base, value;
    size_t prefix_bytes, suffix_bytes;
};

/* Finds the common prefix and suffix, which is all that a single edit needs. */
struct delta_diff delta_trim(struct span base, struct span value);

/* Returns the number of index slots for a search between prefix and suffix, or 0 if too little
 * remains for one to pay off. */
size_t delta_index_slots(const struct delta_diff *diff);

/* Appends the delta. Returns false if it does not fit the writer. O(base + value).
 *   index  delta_index_slots zeroed slots; NULL: inserts everything between prefix and suffix */
bool delta_encode(const struct delta_diff *diff, uint32_t *index, struct writer *writer);

/* Returns the size of the value that the delta yields; 0 if it is malformed or above
 * TOPIC_VALUE_BYTES_MAX. */
size_t delta_value_bytes(struct span delta);

/* Appends the value, for which the writer needs delta_value_bytes and must not overlap the base.
 * Returns false if the delta is malformed or for a base of another size. */
ERROR_MUST_CHECK
bool delta_apply(struct span base, struct span delta, struct writer *writer);

#endif
