/* cmd_migrate.h - `weftctl migrate mosquitto`: converts a broker's configuration into a node's. */
#ifndef WEFT_CLIENT_CTL_CMD_MIGRATE_H
#define WEFT_CLIENT_CTL_CMD_MIGRATE_H

#include "client/ctl/ctl.h"

int cmd_migrate_mosquitto(struct ctl *ctl);

#endif
