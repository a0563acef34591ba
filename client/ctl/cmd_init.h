/* cmd_init.h - `weftctl init`: writes the configuration and secrets of a new cluster. */
#ifndef WEFT_CLIENT_CTL_CMD_INIT_H
#define WEFT_CLIENT_CTL_CMD_INIT_H

#include "client/ctl/ctl.h"

int cmd_init_run(struct ctl *ctl);

/* Creates a private directory, or accepts an empty one. Returns false with errno. */
bool cmd_init_claim_folder(const char *path);

#endif
