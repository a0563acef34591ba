/* cmd_trace.h - `weftctl trace`, `topic subscribers` and `topic top`: what happens to clients and
 * their messages, on all nodes. */
#ifndef WEFT_CLIENT_CTL_CMD_TRACE_H
#define WEFT_CLIENT_CTL_CMD_TRACE_H

#include <argp.h>

#include "client/ctl/ctl.h"

extern const struct argp_option cmd_trace_options[], cmd_trace_subscribers_options[],
    cmd_trace_top_options[];

int cmd_trace_run(struct ctl *ctl);
int cmd_trace_subscribers(struct ctl *ctl);
int cmd_trace_top(struct ctl *ctl);

#endif
