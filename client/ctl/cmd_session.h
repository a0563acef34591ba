/* cmd_session.h - `weftctl session`: inspects and controls sessions across the cluster. */
#ifndef WEFT_CLIENT_CTL_CMD_SESSION_H
#define WEFT_CLIENT_CTL_CMD_SESSION_H

#include "client/ctl/ctl.h"

int cmd_session_get(struct ctl *ctl);

/* Adds a session's members to a JSON object. at: the rows from which `row` was read. */
void cmd_session_fill(cJSON *entry, const struct weft_session_row *row, struct weft_rows at);

/* Parses a session ID. Returns false after reporting an invalid one. */
bool cmd_session_read_id(const char *text, struct weft_session_id *id);

/* Returns "active" or "disconnected". */
const char *cmd_session_state_name(enum weft_session_state state);

/* These change one session by its ID, or all sessions that match a filter. */
int cmd_session_close(struct ctl *ctl);
int cmd_session_disconnect(struct ctl *ctl);
int cmd_session_set(struct ctl *ctl);
int cmd_session_roles(struct ctl *ctl);
int cmd_session_conflate(struct ctl *ctl);
int cmd_session_subscribe(struct ctl *ctl);
int cmd_session_unsubscribe(struct ctl *ctl);

#endif
