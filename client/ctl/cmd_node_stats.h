/* cmd_node_stats.h - `weftctl node stats`: the counters of one node or of all. */
#ifndef WEFT_CLIENT_CTL_CMD_NODE_STATS_H
#define WEFT_CLIENT_CTL_CMD_NODE_STATS_H

#include "client/ctl/ctl.h"

int cmd_node_stats(struct ctl *ctl);

#endif
