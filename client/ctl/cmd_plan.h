/* cmd_plan.h - `weftctl cluster plan`, which prints the steps of resize.h for a running cluster. */
#ifndef WEFT_CLIENT_CTL_CMD_PLAN_H
#define WEFT_CLIENT_CTL_CMD_PLAN_H

#include <argp.h>

#include "client/ctl/ctl.h"

extern const struct argp_option cmd_plan_options[];
extern const char cmd_plan_help[];

/* Prints the remaining steps, and changes nothing. Returns EXIT_PARTIAL if nodes are missing. */
int cmd_plan_run(struct ctl *ctl);

#endif
