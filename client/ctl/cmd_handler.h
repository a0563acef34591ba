/* cmd_handler.h - `weftctl handler` and `weftctl reply`: simple handlers to run. */
#ifndef WEFT_CLIENT_CTL_CMD_HANDLER_H
#define WEFT_CLIENT_CTL_CMD_HANDLER_H

#include <argp.h>

#include "client/ctl/ctl.h"

/* Decide all logins alike, or print missing topics. */

int cmd_handler_run_auth(struct ctl *ctl);
int cmd_handler_run_missing(struct ctl *ctl);

/* Serves requests to a path. */
int cmd_handler_reply(struct ctl *ctl);
extern const struct argp_option cmd_handler_reply_options[];

#endif
