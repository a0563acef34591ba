/* cmd_remove.h - `weftctl node remove`, and the note of `check cluster` that recommends it. */
#ifndef WEFT_CLIENT_CTL_CMD_REMOVE_H
#define WEFT_CLIENT_CTL_CMD_REMOVE_H

#include "client/ctl/ctl.h"

/* Declares a lost node ended. Returns EXIT_NOTHING if no member knows a lost node of that name. */
int cmd_remove_run(struct ctl *ctl);

/* Lists the absent nodes that members expect, as in " b, c,", from a result of weft_status. Returns
 * the highest number that one member expects. */
uint32_t cmd_remove_list_expected(const struct weft_result *status, char *list, size_t list_bytes);

enum { CMD_REMOVE_NOTE_BYTES = 1024 };

/* Writes a line about the overdue sessions in a result of weft_status, and the nodes for which they
 * wait. It is empty if there are none. */
void cmd_remove_note(const struct weft_result *status, char note[CMD_REMOVE_NOTE_BYTES]);

#endif
