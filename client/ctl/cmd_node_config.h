/* cmd_node_config.h - `weftctl node config`: a running node's effective settings. */
#ifndef WEFT_CLIENT_CTL_CMD_NODE_CONFIG_H
#define WEFT_CLIENT_CTL_CMD_NODE_CONFIG_H

#include "client/ctl/ctl.h"

int cmd_node_config(struct ctl *ctl);

#endif
