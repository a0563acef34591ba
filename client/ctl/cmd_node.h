/* cmd_node.h - `weftctl node`, `cluster status` and `check cluster`: membership and health. */
#ifndef WEFT_CLIENT_CTL_CMD_NODE_H
#define WEFT_CLIENT_CTL_CMD_NODE_H

#include "client/ctl/ctl.h"

/* Returns alive, suspect, dead or left; unknown for other numbers. */
const char *cmd_node_state_name(enum weft_member_state state);

/* Reports an unknown member name. `which` describes the valid names. Returns EXIT_NOTHING. */
int cmd_node_report_unknown(const char *name, const char *which);

int cmd_node_ls(struct ctl *ctl);
int cmd_node_stats(struct ctl *ctl);

/* Prints a running node's effective settings. */
int cmd_node_config(struct ctl *ctl);

/* Explains why a member is alive, suspect or dead. Returns EXIT_NOTHING for an unknown name. */
int cmd_node_why(struct ctl *ctl);

/* Reports whether every node is ready and all nodes agree. */
int cmd_node_cluster_status(struct ctl *ctl);

/* Health check. Returns a Nagios exit code: 0 OK, 1 WARNING, 2 CRITICAL, 3 UNKNOWN. */
int cmd_node_cluster_check(struct ctl *ctl);

/* Prints the last error as the verdict of a check that cannot start. Returns 3 (UNKNOWN). */
int cmd_node_cluster_check_abort(const struct ctl *ctl);

/* The aggregate of all nodes' responses. */
struct cluster_view {
    bool topics_differ;
    uint32_t nodes, answered, ready; /* of the members queried */
    uint32_t members;                /* the most that any node knows */
    bool is_agreed;                  /* all nodes answered and their hashes are equal */
};

struct cluster_view cmd_node_cluster_view(const struct weft_result *result);

#endif
