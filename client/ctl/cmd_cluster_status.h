/* cmd_cluster_status.h - `weftctl cluster status`: whether all nodes are ready and agree. */
#ifndef WEFT_CLIENT_CTL_CMD_CLUSTER_STATUS_H
#define WEFT_CLIENT_CTL_CMD_CLUSTER_STATUS_H

#include "client/ctl/ctl.h"

int cmd_cluster_status(struct ctl *ctl);

#endif
