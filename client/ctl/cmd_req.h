/* cmd_req.h - `weftctl req`: sends a request to a path, a session or a filter. */
#ifndef WEFT_CLIENT_CTL_CMD_REQ_H
#define WEFT_CLIENT_CTL_CMD_REQ_H

#include <argp.h>

#include "client/ctl/ctl.h"
#include "client/weft_requests.h"

extern const struct argp_option cmd_req_options[];

/* Like cmd_emit_read_headers, with the rules for requests and responses. */
int cmd_req_read_headers(const struct ctl *ctl, struct weft_header *headers);

/* Returns EXIT_COMPLETE only for the outcome OK. */
int cmd_req_run(struct ctl *ctl);

#endif
