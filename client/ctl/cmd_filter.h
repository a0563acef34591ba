/* cmd_filter.h - `weftctl filter`: validates and evaluates filters without a node. */
#ifndef WEFT_CLIENT_CTL_CMD_FILTER_H
#define WEFT_CLIENT_CTL_CMD_FILTER_H

#include "client/ctl/ctl.h"

/* Prints a filter's canonical form, or its errors. */
int cmd_filter_check(struct ctl *ctl);

/* Prints the sessions in a file that match, in file order. */
int cmd_filter_match(struct ctl *ctl);

/* Warns of likely mistakes in a filter that is about to be sent. For a change, reports a negated
 * typo only as the error that the node would return. Returns the exit code. */
int cmd_filter_advise(const char *text, bool is_change);

#endif
