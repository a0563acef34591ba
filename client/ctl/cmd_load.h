/* cmd_load.h - `weftctl handler load`: the workers and queues of each path in the cluster. */
#ifndef WEFT_CLIENT_CTL_CMD_LOAD_H
#define WEFT_CLIENT_CTL_CMD_LOAD_H

#include "client/ctl/ctl.h"

extern const char cmd_load_help[];

int cmd_load_run(struct ctl *ctl);

#endif
