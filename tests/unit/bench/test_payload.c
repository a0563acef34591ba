#include "bench/payload.h"

#include <criterion/criterion.h>

#include "proto/request.h"
#include "proto/value.h"

static const struct payload sample = {.run = 0x0123456789abcdef, .sender = 7, .sequence = 99};

Test(payload, comes_back_as_it_was_written)
{
    for (size_t bytes = PAYLOAD_BYTES_MIN; bytes < 300; bytes++) {
        uint8_t buffer[300];
        struct payload read;
        payload_write(&sample, buffer, bytes);
        cr_assert(payload_read(buffer, bytes, &read));
        cr_assert_eq(read.run, sample.run);
        cr_assert_eq(read.sender, sample.sender);
        cr_assert_eq(read.sequence, sample.sequence);
    }
}

Test(payload, says_when_it_was_due_if_there_is_room)
{
    uint8_t buffer[PAYLOAD_TIMED_BYTES_MIN];
    const struct payload due = {.run = 1, .sender = 2, .sequence = 3, .from_ns = UINT64_MAX - 1};
    struct payload read;
    payload_write(&due, buffer, PAYLOAD_TIMED_BYTES_MIN);
    cr_assert(payload_read(buffer, PAYLOAD_TIMED_BYTES_MIN, &read));
    cr_assert_eq(read.from_ns, UINT64_MAX - 1);
    payload_write(&due, buffer, PAYLOAD_TIMED_BYTES_MIN - 1);
    cr_assert(payload_read(buffer, PAYLOAD_TIMED_BYTES_MIN - 1, &read));
    cr_assert_eq(read.from_ns, 0);
}

Test(payload, any_flipped_bit_is_seen)
{
    uint8_t buffer[77];
    struct payload read;
    payload_write(&sample, buffer, sizeof buffer);
    for (size_t bit = 0; bit < sizeof buffer * 8; bit++) {
        buffer[bit / 8] ^= (uint8_t)(1 << bit % 8);
        cr_assert(!payload_read(buffer, sizeof buffer, &read), "bit %zu", bit);
        buffer[bit / 8] ^= (uint8_t)(1 << bit % 8);
    }
}

Test(payload, words_that_changed_places_are_seen)
{
    enum { WORDS = 13 };
    uint64_t buffer[WORDS];
    struct payload read;
    const struct payload due = {.run = 1, .sender = 2, .sequence = 3, .from_ns = 4};
    payload_write(&due, buffer, sizeof buffer);
    for (size_t i = 0; i < WORDS; i++) {
        for (size_t j = 0; j < i; j++) {
            uint64_t word = buffer[i];
            buffer[i] = buffer[j];
            buffer[j] = word;
            cr_assert(payload_read(buffer, sizeof buffer, &read) == (buffer[i] == buffer[j]),
                      "%zu and %zu", i, j);
            buffer[j] = buffer[i];
            buffer[i] = word;
        }
    }
}

Test(payload, a_cut_one_is_seen)
{
    uint8_t buffer[77];
    struct payload read;
    payload_write(&sample, buffer, sizeof buffer);
    for (size_t bytes = 0; bytes < sizeof buffer; bytes++)
        cr_assert(!payload_read(buffer, bytes, &read), "%zu bytes", bytes);
}

Test(payload, in_json_is_valid_and_reveals_a_change)
{
    const struct payload timed = {.run = 5, .sender = 999999, .sequence = 42, .from_ns = 123456};
    for (size_t bytes = PAYLOAD_JSON_BYTES_MIN; bytes < 100; bytes++) {
        uint8_t text[100];
        struct payload read = {.run = 5};
        payload_write_json(&timed, 1000, text, bytes);
        cr_assert_null(value_validate(VALUE_JSON, span_of(text, bytes)));
        cr_assert(payload_read_json(text, bytes, 1000, &read));
        cr_assert(read.sender == 999999 && read.sequence == 42 && read.from_ns == 123456);
        text[bytes * 7 % 64] ^= 1;
        cr_assert_not(payload_read_json(text, bytes, 1000, &read));
    }
}
