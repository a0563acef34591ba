/* cmd_config.h - `weftctl config`: reads and changes the cluster's shared configuration. */
#ifndef WEFT_CLIENT_CTL_CMD_CONFIG_H
#define WEFT_CLIENT_CTL_CMD_CONFIG_H

#include "client/ctl/ctl.h"

int cmd_config_pull(struct ctl *ctl);
int cmd_config_push(struct ctl *ctl);
int cmd_config_set(struct ctl *ctl);
int cmd_config_log(struct ctl *ctl);

/* Pulls the highest version, merges the lines and pushes it, retrying after a concurrent push.
 * During a conflict the other versions remain, and only removals take effect at once. */
int cmd_config_set_lines(struct ctl *ctl, const char *lines);

/* Builds the shared configuration from a node's local files. */

int cmd_config_import(struct ctl *ctl);

/* Undoes one push. */

int cmd_config_revert(struct ctl *ctl);

#endif
