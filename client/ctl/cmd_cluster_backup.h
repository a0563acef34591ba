/* cmd_cluster_backup.h - `weftctl cluster backup`: reads all members' memory into one file. */
#ifndef WEFT_CLIENT_CTL_CMD_CLUSTER_BACKUP_H
#define WEFT_CLIENT_CTL_CMD_CLUSTER_BACKUP_H

#include "client/ctl/ctl.h"

int cmd_cluster_backup_run(struct ctl *ctl);

#endif
