/* test_delta.c - deltas reproduce the value exactly, are small for small edits, and are
 * validated. */
#include "proto/delta.h"

#include <criterion/criterion.h>
#include <stdlib.h>

#include "proto/topic.h"
#include "tests/unit/proto/messages.h"

enum { DOCUMENT_BYTES = 200000 };

static uint8_t base[DOCUMENT_BYTES], value[2 * DOCUMENT_BYTES];
static uint8_t delta[3 * DOCUMENT_BYTES], result[2 * DOCUMENT_BYTES];

static void fill(uint8_t *bytes, size_t count, uint64_t seed)
{
    for (size_t i = 0; i < count; i++)
        bytes[i] = (uint8_t)random_next(&seed);
}

static void set_up(void)
{
    fill(base, sizeof base, 1);
    memcpy(value, base, sizeof base);
}

TestSuite(delta, .init = set_up);

/* Returns the size of the delta, after checking that it yields the value. */
static size_t round_trip(size_t base_bytes, size_t value_bytes, bool searches)
{
    struct delta_diff diff = delta_trim(span_of(base, base_bytes), span_of(value, value_bytes));
    uint32_t *index = calloc(delta_index_slots(&diff) + 1, sizeof *index);
    struct writer writer;
    writer_init(&writer, delta, sizeof delta);
    bool fits = delta_encode(&diff, searches ? index : NULL, &writer);
    free(index);
    cr_assert(fits);
    struct span encoded = span_of(delta, sizeof delta - writer.left);
    cr_assert_eq(delta_value_bytes(encoded), value_bytes);
    writer_init(&writer, result, value_bytes);
    cr_assert(delta_apply(diff.base, encoded, &writer));
    cr_assert(span_equal(span_of(result, value_bytes), diff.value));
    return encoded.bytes;
}

Test(delta, a_single_edit_needs_no_search)
{
    value[1000] ^= 1;
    struct delta_diff diff = delta_trim(span_of(base, sizeof base), span_of(value, sizeof base));
    cr_assert_eq(delta_index_slots(&diff), 0);
    cr_assert_leq(round_trip(sizeof base, sizeof base, false), 20);
}

Test(delta, equal_truncated_extended_and_empty_values)
{
    cr_assert_leq(round_trip(sizeof base, sizeof base, true), 10);
    cr_assert_leq(round_trip(sizeof base, 5000, true), 10);
    cr_assert_leq(round_trip(5000, 6000, true), 1010);
    cr_assert_leq(round_trip(0, 300, true), 310);
    cr_assert_leq(round_trip(300, 0, true), 3);
}

Test(delta, edits_at_both_ends_and_throughout)
{
    for (size_t i = 0; i < 20; i++)
        value[i * (sizeof base - 1) / 19] ^= 1;
    cr_assert_leq(round_trip(sizeof base, sizeof base, true), 20 * 8 + 6);
    cr_assert_gt(round_trip(sizeof base, sizeof base, false), sizeof base);
}

Test(delta, a_moved_block)
{
    memcpy(value, base + 30001, sizeof base - 30001);
    memcpy(value + sizeof base - 30001, base, 30001);
    cr_assert_leq(round_trip(sizeof base, sizeof base, true), 20);
}

Test(delta, a_repetitive_value)
{
    memset(base, 'a', sizeof base);
    memset(value, 'a', sizeof value);
    value[0] = value[sizeof value - 1] = 'b';
    cr_assert_leq(round_trip(sizeof base, sizeof value, true), 30);
}

Test(delta, unrelated_values_do_not_fit_half_the_size)
{
    static uint32_t index[DOCUMENT_BYTES];
    struct writer writer;
    fill(value, sizeof base, 2);
    struct delta_diff diff = delta_trim(span_of(base, sizeof base), span_of(value, sizeof base));
    writer_init(&writer, delta, sizeof base / 2);
    cr_assert_not(delta_encode(&diff, index, &writer));
}

static bool applies(const char *bytes, size_t count)
{
    struct writer writer;
    writer_init(&writer, result, sizeof result);
    return delta_apply(span_text("abcd"), span_of(bytes, count), &writer);
}
#define APPLIES(literal) applies(literal, sizeof(literal) - 1)

Test(delta, malformed_deltas_are_rejected)
{
    cr_assert(APPLIES("\4\3\5\2\2x"));
    cr_assert_eq(memcmp(result, "cdx", 3), 0);
    cr_assert_not(APPLIES(""));
    cr_assert_not(APPLIES("\5\3\5\2\2x"), "another base");
    cr_assert_not(APPLIES("\4\3\5\3\2x"), "a copy beyond the base");
    cr_assert_not(APPLIES("\4\4\5\2\2x"), "too short");
    cr_assert_not(APPLIES("\4\2\5\2\2x"), "too long");
    cr_assert_not(APPLIES("\4\3\5\2\2"), "a truncated insert");
    cr_assert_not(APPLIES("\4\2\5"), "a truncated copy");
    cr_assert_not(APPLIES("\4\3\5\2\0\2x"), "an empty instruction");
    cr_assert_not(APPLIES("\x84\x80\x80\x80\0\3\5\2\2x"), "an integer of 5 bytes");
    cr_assert_eq(delta_value_bytes(span_text("\4\x80\x80\x40")), TOPIC_VALUE_BYTES_MAX);
    cr_assert_eq(delta_value_bytes(span_text("\4\x81\x80\x40")), 0);
}
