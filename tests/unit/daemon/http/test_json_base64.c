/* test_json_base64.c - binary values are converted exactly as libsodium converts them. */
#include "daemon/http/json_base64.h"

#include <criterion/criterion.h>

#include "common/base64.h"

enum { VARIANT = sodium_base64_VARIANT_ORIGINAL };

Test(json_base64, every_length_is_written_and_decoded_in_place)
{
    uint8_t given[300];
    char wanted[2 * sizeof given];
    struct bytebuf page = {};
    for (size_t i = 0; i < sizeof given; i++)
        given[i] = (uint8_t)(i * 167);
    for (size_t bytes = 0; bytes <= sizeof given; bytes++) {
        sodium_bin2base64(wanted, sizeof wanted, given, bytes, VARIANT);
        bytebuf_reset(&page);
        json_base64_write(&page, span_of(given, bytes));
        struct span text = span_of(page.data + 1, page.bytes - 2), decoded;
        cr_assert(page.data[0] == '"' && page.data[page.bytes - 1] == '"');
        cr_assert(span_equal(text, span_text(wanted)), "%zu bytes", bytes);
        cr_assert(json_base64_decode(text, (uint8_t *)page.data + 1, &decoded));
        cr_assert(span_equal(decoded, span_of(given, bytes)), "%zu bytes", bytes);
    }
    bytebuf_clear(&page);
}

static void expect_as_libsodium(const char *text, size_t length)
{
    uint8_t ours[16], theirs[16];
    size_t bytes = 0;
    struct span decoded;
    const bool is_valid =
        base64_decode(theirs, sizeof theirs, text, length, nullptr, &bytes, nullptr, VARIANT) == 0;
    cr_assert_eq(json_base64_decode(span_of(text, length), ours, &decoded), is_valid, "%.*s",
                 (int)length, text);
    cr_assert(!is_valid || span_equal(decoded, span_of(theirs, bytes)));
}

Test(json_base64, any_byte_anywhere_is_accepted_only_if_libsodium_accepts_it)
{
    for (size_t at = 0; at < 12; at++) {
        for (int byte = 1; byte < 256; byte++) {
            char text[] = "YWJjZGVmZw==";
            text[at] = (char)byte;
            for (size_t length = 0; length < sizeof text; length++)
                expect_as_libsodium(text, length);
        }
    }
    expect_as_libsodium("YWJj\0GVmZw==", 12);
}
