/* test_json_slice.c - JSON is taken apart and written. */
#include "daemon/http/json_slice.h"

#include "daemon/http/json_write.h"

#include <criterion/criterion.h>
#include <string.h>

/* Walks an object or an array, and writes its parts between bars. */
static void expect_parts(const char *wanted, const char *json, bool is_object)
{
    struct span rest = span_text(json), name, value;
    struct bytebuf page = {0};
    bytebuf_reset(&page);
    while (is_object ? json_slice_next_member(&rest, &name, &value)
                     : json_slice_next_element(&rest, &value)) {
        if (is_object) {
            bytebuf_append(&page, name.data, name.bytes);
            bytebuf_printf(&page, "=");
        }
        bytebuf_append(&page, value.data, value.bytes);
        bytebuf_printf(&page, "|");
    }
    struct span parts = span_of((uint8_t *)page.data, page.bytes);
    cr_expect(span_equal(parts, span_text(wanted)), "%s: %.*s", json, (int)parts.bytes,
              (const char *)parts.data);
    bytebuf_clear(&page);
}

Test(json_slice, objects_are_taken_apart)
{
    expect_parts("", "{}", true);
    expect_parts("", " \n{ \t} ", true);
    expect_parts("a=1|b=\"x,}\"|", "{\"a\":1,\"b\":\"x,}\"}", true);
    expect_parts("a=12345678901234567890|b=-1.50e+3|",
                 "{ \"a\" : 12345678901234567890 , \"b\":"
                 "-1.50e+3\n}",
                 true);
    expect_parts("a={\"b\":[1,{\"c\":\"]\"}]}|d=null|",
                 "{\"a\":{\"b\":[1,{\"c\":\"]\"}]},\"d\":null}", true);
    expect_parts("a\\\"b=\"\\\\\"|=true|", "{\"a\\\"b\":\"\\\\\",\"\":true}", true);
}

Test(json_slice, arrays_are_taken_apart)
{
    expect_parts("", "[]", false);
    expect_parts("1|[2,3]|{}|\"]\"|false|", "[1, [2,3] ,{}, \"]\",false ]", false);
    expect_parts("[[[[]]]]|", "[[[[[]]]]]", false);
}

/* Text is processed by words and in chunks, so a special byte must work at every offset. */
Test(json_slice, every_ascii_byte_survives_at_every_offset)
{
    enum { BYTES = 1050, EDGE = 40 };
    struct bytebuf page = {};
    uint8_t given[BYTES], decoded[BYTES + 32];
    for (size_t at = 0; at < BYTES - 1; at = at == EDGE ? BYTES - EDGE : at + 1) {
        for (unsigned byte = 0; byte < 128; byte++) {
            memset(given, 0xdc, sizeof given); /* a backslash, but for its high bit */
            given[at] = given[at + 1] = (uint8_t)byte;
            bytebuf_reset(&page);
            json_write_open(&page, nullptr, '[');
            json_write_text(&page, nullptr, span_of(given, sizeof given));
            json_write_close(&page, ",\"next\"]");
            const size_t escapes = byte < 0x20 || byte == 0x7f ? 5 : byte == '"' || byte == '\\';
            struct span rest = span_of(page.data, page.bytes), string, text;
            cr_assert(json_slice_next_element(&rest, &string));
            cr_assert_eq(string.bytes, BYTES + 2 + 2 * escapes, "%u at %zu", byte, at);
            cr_assert(json_slice_text(string, decoded, &text) &&
                          span_equal(text, span_of(given, sizeof given)),
                      "%u at %zu", byte, at);
        }
    }
    bytebuf_clear(&page);
}

static void expect_text(const char *wanted, const char *string)
{
    uint8_t text[64];
    struct span decoded;
    cr_expect(strlen(string) <= sizeof text);
    bool is_text = json_slice_text(span_text(string), text, &decoded);
    cr_expect(is_text == (wanted != NULL), "%s", string);
    cr_expect(!is_text || wanted == NULL || span_equal(decoded, span_text(wanted)), "%s", string);
}

Test(json_slice, strings_are_decoded)
{
    expect_text("", "\"\"");
    expect_text("\" \\ / \b\f\n\r\t", "\"\\\" \\\\ \\/ \\b\\f\\n\\r\\t\"");
    expect_text("A\xc3\xa9\xe2\x82\xac\xf0\x9f\x98\x80", "\"\\u0041\\u00e9\\u20AC\\ud83d\\ude00\"");
    expect_text("\xf4\x8f\xbf\xbf", "\"\\uDBFF\\uDFFF\"");
    expect_text("plain \xc3\xa9", "\"plain \xc3\xa9\"");
}

Test(json_slice, half_a_pair_of_surrogates_is_no_text)
{
    expect_text(NULL, "\"\\ud83d\"");
    expect_text(NULL, "\"\\ude00\"");
    expect_text(NULL, "\"\\ud83d\\u0041\"");
    expect_text(NULL, "\"\\ud83dxxxxxx\"");
    expect_text(NULL, "\"\\ude00\\ud83d\"");
}

Test(json_slice, texts_are_written_so_that_they_come_back)
{
    static const uint8_t all[] = "a\0\x01\n\"\\\x7f\xc3\xa9/";
    uint8_t text[64];
    struct span decoded, given = span_of(all, sizeof all - 1);
    struct bytebuf page = {0};
    bytebuf_reset(&page);
    json_write_text(&page, NULL, given);
    struct span written = span_of((uint8_t *)page.data, page.bytes);
    cr_assert(written.bytes <= sizeof text);
    cr_expect(json_slice_text(written, text, &decoded) && span_equal(decoded, given));
    bytebuf_clear(&page);
}
