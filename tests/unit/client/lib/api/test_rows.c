/* test_rows.c - what can't be read as a row. test_query.c reads good rows. */
#include <criterion/criterion.h>

#include "client/weft.h"
#include "proto/client.h"

Test(rows, bytes_that_are_no_rows_end_the_iteration)
{
    struct weft_rows rows = {.data = "\xff\xff\xff\xff garbage", .bytes = 12};
    struct weft_session_row row;
    cr_assert_not(weft_next_session(&rows, &row));
    cr_assert_not(weft_next_session(&rows, &row));
}

Test(rows, a_property_is_found_by_its_key)
{
    const struct property properties[] = {
        {.key = span_text("tiers"), .value = span_text("3")},
        {.key = span_text("tier"), .value = span_text("gold")},
        {.key = span_text("empty")},
        {.key = span_text("absent"), .is_absent = true},
    };
    uint8_t bytes[256];
    struct writer writer;
    writer_init(&writer, bytes, sizeof bytes);
    for (size_t i = 0; i < sizeof properties / sizeof *properties; i++)
        schema_group_encode(&property_schema, &properties[i], &writer);
    const struct weft_rows rows = {bytes, sizeof bytes - writer.left};
    struct weft_text value;
    cr_assert(weft_find_property(rows, "tier", &value) && weft_text_equals(value, "gold"));
    cr_assert(!weft_find_property(rows, "tie", &value) && value.bytes == 0);
    cr_assert(weft_find_property(rows, "empty", &value) && value.bytes == 0);
    cr_assert(weft_find_property(rows, "tiers", NULL));
    cr_assert(!weft_find_property(rows, "absent", NULL) && !weft_find_property(rows, NULL, NULL));
    cr_assert(!weft_find_property((struct weft_rows){0}, "tier", NULL));
}
