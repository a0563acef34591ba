/* cmd_topic.h - `weftctl topic ls`, `get`, `set`, `append` and `rm`. */
#ifndef WEFT_CLIENT_CTL_CMD_TOPIC_H
#define WEFT_CLIENT_CTL_CMD_TOPIC_H

#include <cjson/cJSON.h>

#include "client/ctl/ctl.h"
#include "client/weft_topics.h"

int cmd_topic_ls(struct ctl *ctl);
int cmd_topic_get(struct ctl *ctl);
int cmd_topic_set(struct ctl *ctl);
int cmd_topic_append(struct ctl *ctl);
int cmd_topic_rm(struct ctl *ctl);

/* Reports an error, with the syntax rules for an invalid path or selector. Returns the exit
 * code. */
int cmd_topic_report_error(enum weft_error error, struct weft_text text);

/* Prints a write's result: its path and version, or the error. Returns the exit code. */
int cmd_topic_write_set(struct ctl *ctl, const struct weft_topic_result *result);

/* Adds the cell "version". */
void cmd_topic_add_version(cJSON *entry, struct weft_version version);

/* Returns whether the selector has a wildcard (a star or a `+` segment), which no path has. */
bool cmd_topic_has_wildcard(const char *selector);

#endif
