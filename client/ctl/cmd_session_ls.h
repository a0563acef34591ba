/* cmd_session_ls.h - `weftctl session ls`: lists the sessions of all nodes, in pages if needed. */
#ifndef WEFT_CLIENT_CTL_CMD_SESSION_LS_H
#define WEFT_CLIENT_CTL_CMD_SESSION_LS_H

#include "client/ctl/ctl.h"

int cmd_session_ls(struct ctl *ctl);

#endif
