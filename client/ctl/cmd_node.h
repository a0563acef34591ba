/* cmd_node.h - `weftctl node ls`, and what the other `node` commands share with it. */
#ifndef WEFT_CLIENT_CTL_CMD_NODE_H
#define WEFT_CLIENT_CTL_CMD_NODE_H

#include "client/ctl/ctl.h"

/* Returns alive, suspect, dead or left; unknown for other numbers. */
const char *cmd_node_state_name(enum weft_member_state state);

/* Reports an unknown member name. `which` describes the valid names. Returns EXIT_NOTHING. */
int cmd_node_report_unknown(const char *name, const char *which);

int cmd_node_ls(struct ctl *ctl);

#endif
