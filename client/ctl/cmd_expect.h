/* cmd_expect.h - `weftctl cluster expect`: sets `expect` through the shared configuration. */
#ifndef WEFT_CLIENT_CTL_CMD_EXPECT_H
#define WEFT_CLIENT_CTL_CMD_EXPECT_H

#include "client/ctl/ctl.h"

extern const char cmd_expect_help[];

int cmd_expect_run(struct ctl *ctl);

#endif
