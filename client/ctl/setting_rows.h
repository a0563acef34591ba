/* setting_rows.h - looks up settings in a node's answer to weft_settings. */
#ifndef WEFT_CLIENT_CTL_SETTING_ROWS_H
#define WEFT_CLIENT_CTL_SETTING_ROWS_H

#include "client/weft_nodes.h"

/* Returns a row with an empty value if the answer lacks the setting. */
struct weft_setting_row setting_rows_find(struct weft_rows rows, const char *name);

/* Returns the number with which the value begins, or 0. */
uint32_t setting_rows_number(struct weft_rows rows, const char *name);

bool setting_rows_is_from(const struct weft_setting_row *row, const char *origin);

/* Returns whether a flag or the environment sets the value, so that only a restart changes it. */
bool setting_rows_is_pinned(const struct weft_setting_row *row);

#endif
