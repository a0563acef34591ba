/* cmd_handler_list.h - `weftctl handler ls` and `weftctl handler stats`: one row per handler. */
#ifndef WEFT_CLIENT_CTL_CMD_HANDLER_LIST_H
#define WEFT_CLIENT_CTL_CMD_HANDLER_LIST_H

#include "client/ctl/ctl.h"

int cmd_handler_list_run(struct ctl *ctl);
int cmd_handler_list_stats(struct ctl *ctl);

#endif
