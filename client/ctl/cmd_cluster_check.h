/* cmd_cluster_check.h - `weftctl check cluster`: the health check for monitoring and scripts. */
#ifndef WEFT_CLIENT_CTL_CMD_CLUSTER_CHECK_H
#define WEFT_CLIENT_CTL_CMD_CLUSTER_CHECK_H

#include "client/ctl/ctl.h"

/* Returns a Nagios exit code: 0 OK, 1 WARNING, 2 CRITICAL, 3 UNKNOWN. */
int cmd_cluster_check(struct ctl *ctl);

/* Prints the last error as the verdict of a check that cannot start. Returns 3 (UNKNOWN). */
int cmd_cluster_check_abort(const struct ctl *ctl);

#endif
