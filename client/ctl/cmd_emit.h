/* cmd_emit.h - `weftctl topic emit`, and the options of emitted messages and named sessions that
 * other subcommands share. */
#ifndef WEFT_CLIENT_CTL_CMD_EMIT_H
#define WEFT_CLIENT_CTL_CMD_EMIT_H

#include "client/ctl/ctl.h"
#include "client/weft_emit.h"

int cmd_emit_run(struct ctl *ctl);

/* Parses --delivery. Returns false after reporting an invalid value. */
bool cmd_emit_read_delivery(const struct ctl *ctl, enum weft_delivery *delivery);

/* Parses each --header into `headers`, which has space for them. Returns the exit code. */
int cmd_emit_read_headers(const struct ctl *ctl, struct weft_header *headers);

/* Applies --name, --expiry, --fresh and --will to a new client. Returns the exit code. */
int cmd_emit_name_session(const struct ctl *ctl, struct weft_client *client);

#endif
