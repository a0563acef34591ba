/* cmd_history.h - `weftctl topic publish`, `erase`, `replace`, `keep`, `unkeep`, `rules` and
 * `history`: messages and their retention. */
#ifndef WEFT_CLIENT_CTL_CMD_HISTORY_H
#define WEFT_CLIENT_CTL_CMD_HISTORY_H

#include <cjson/cJSON.h>

#include "client/ctl/ctl.h"
#include "client/weft_topics.h"

int cmd_history_publish(struct ctl *ctl);
int cmd_history_amend(struct ctl *ctl); /* replaces with a VALUE; erases without one */
int cmd_history_keep(struct ctl *ctl);
int cmd_history_unkeep(struct ctl *ctl);
int cmd_history_rules(struct ctl *ctl);
int cmd_history_list(struct ctl *ctl);

/* Adds who published a message, and when. */
void cmd_history_add_author(cJSON *entry, const struct weft_message_row *message);

/* Builds a retention rule's row. Absent limits are null. */
cJSON *cmd_history_new_rule(const struct weft_rule_row *rule);

#endif
