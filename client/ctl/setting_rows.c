/* setting_rows.c - looks up settings in a node's answer to weft_settings. */
#include "client/ctl/setting_rows.h"

#include <stdlib.h>
#include <sys/param.h>

#include "proto/span.h"

static bool is_text(struct weft_text text, const char *expected)
{
    return span_equal(span_of(text.data, text.bytes), span_text(expected));
}

struct weft_setting_row setting_rows_find(struct weft_rows rows, const char *name)
{
    struct weft_setting_row row;
    while (weft_next_setting(&rows, &row)) {
        if (is_text(row.name, name))
            return row;
    }
    return (struct weft_setting_row){0};
}

uint32_t setting_rows_number(struct weft_rows rows, const char *name)
{
    const struct weft_text value = setting_rows_find(rows, name).value;
    char text[24] = "";
    if (value.bytes > 0)
        memcpy(text, value.data, MIN(value.bytes, sizeof text - 1));
    return (uint32_t)strtoul(text, NULL, 10);
}

bool setting_rows_is_from(const struct weft_setting_row *row, const char *origin)
{
    return is_text(row->from, origin);
}

bool setting_rows_is_pinned(const struct weft_setting_row *row)
{
    return setting_rows_is_from(row, "flag") || setting_rows_is_from(row, "env");
}
