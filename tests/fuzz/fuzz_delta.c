/* fuzz_delta.c - a delta between any two values yields the second one, and applying arbitrary bytes
 * stays within bounds. The input is a u16 that splits the rest into the base and the other part. */
#include "proto/delta.h"

#include <stdlib.h>

#include "proto/reader.h"
#include "proto/topic.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* Applies the delta into a block of the exact size. Aborts unless it yields `expected`, if
 * given. */
static void apply(struct span base, struct span delta, const struct span *expected)
{
    size_t bytes = delta_value_bytes(delta);
    uint8_t *value = malloc(bytes > 0 ? bytes : 1);
    struct writer writer;
    if (value == NULL)
        abort();
    writer_init(&writer, value, bytes);
    bool is_valid = delta_apply(base, delta, &writer);
    if ((is_valid && writer.left != 0) ||
        (expected != NULL && !(is_valid && span_equal(span_of(value, bytes), *expected))))
        abort();
    free(value);
}

static void round_trip(struct span base, struct span value, bool searches)
{
    enum { OVERHEAD_BYTES = 32 }; /* each match saves more than its instructions take */
    struct delta_diff diff = delta_trim(base, value);
    size_t slots = searches ? delta_index_slots(&diff) : 0, bytes = value.bytes + OVERHEAD_BYTES;
    uint32_t *index = slots == 0 ? NULL : calloc(slots, sizeof *index);
    uint8_t *delta = malloc(bytes);
    struct writer writer;
    if (delta == NULL)
        abort();
    writer_init(&writer, delta, bytes);
    if (!delta_encode(&diff, index, &writer))
        abort();
    apply(base, span_of(delta, bytes - writer.left), &value);
    free(delta);
    free(index);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct reader reader;
    reader_init(&reader, span_of(data, size));
    size_t split = reader_u16(&reader);
    if (reader.is_bad || size > TOPIC_VALUE_BYTES_MAX)
        return 0;
    struct span base = reader_span(&reader, split % (reader.left + 1));
    struct span other = reader_rest(&reader);
    apply(base, other, NULL);
    round_trip(base, other, false);
    round_trip(base, other, true);
    return 0;
}
