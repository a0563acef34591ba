/* cmd_load.h - `weftctl handler load`: the workers and queues of each path in the cluster. */
#ifndef WEFT_CLIENT_CTL_CMD_LOAD_H
#define WEFT_CLIENT_CTL_CMD_LOAD_H

#include "client/ctl/ctl.h"

extern const char cmd_load_help[];

int cmd_load_run(struct ctl *ctl);

/* Returns the concurrency in the row that weft_next_handler would read; 0: no limit. */
uint16_t cmd_load_concurrency(struct weft_rows rows);

/* Returns whether the handler in that row is silent. */
bool cmd_load_is_silent(struct weft_rows rows);

#endif
