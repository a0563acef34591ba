/* cmd_node_why.h - `weftctl node why`: explains why a member is alive, suspect or dead. */
#ifndef WEFT_CLIENT_CTL_CMD_NODE_WHY_H
#define WEFT_CLIENT_CTL_CMD_NODE_WHY_H

#include "client/ctl/ctl.h"

/* Returns EXIT_NOTHING for an unknown name. */
int cmd_node_why(struct ctl *ctl);

#endif
