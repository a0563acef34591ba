/* cmd_rebalance.h - `weftctl node rebalance`. The nodes run the round; weftctl only polls it. */
#ifndef WEFT_CLIENT_CTL_CMD_REBALANCE_H
#define WEFT_CLIENT_CTL_CMD_REBALANCE_H

#include "client/ctl/ctl.h"

int cmd_rebalance_run(struct ctl *ctl);

#endif
