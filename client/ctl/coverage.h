/* coverage.h - reports which nodes responded to a cluster-wide query. */
#ifndef WEFT_CLIENT_CTL_COVERAGE_H
#define WEFT_CLIENT_CTL_COVERAGE_H

#include "client/ctl/ctl.h"

struct status_row; /* proto/command.h */

/* Adds nodes_asked, nodes_answered, complete, and the entries as "nodes" to the document. */
void coverage_add(cJSON *document, const struct weft_result *result, cJSON *nodes);

/* Iterates over the nodes' responses by name, for stable output. *answer is the previous one,
 * initially zeroed. Returns false at the end. O(nodes). */
bool coverage_next(const struct weft_result *result, struct weft_node_answer *answer);

/* Adds an entry {node,error} for the answer to the array, and returns it. error may be null. */
cJSON *coverage_add_node(cJSON *nodes, const struct weft_node_answer *answer);

/* Explains a row with WEFT_CLUSTER_ROUTING on stderr. */
void coverage_report_missed(const struct weft_node_answer *answer);

/* Returns EXIT_COMPLETE, or EXIT_PARTIAL after naming on stderr the nodes that did not answer. */
int coverage_check(const struct weft_result *result);

/* Returns the number of dead members, which are not queried. Makes a *_wait call, which invalidates
 * the last result. */
uint32_t coverage_count_dead(const struct ctl *ctl);

/* Returns whether a command has changed sessions that await failover, and notes that on stderr. */
bool coverage_report_replicas(const struct weft_result *result);

/* After an empty result, warns on stderr if there are dead members. Returns EXIT_NOTHING. */
int coverage_report_empty(const struct ctl *ctl);

/* Decodes the fields beyond weft_status_row from the row that weft_next_status would read. */
struct status_row coverage_status(struct weft_rows rows);

/* Names the nodes that were silent or presumed crashed in the last result, if there are any: on
 * standard error, and in the document unless that is NULL. */
void coverage_report_lost(const struct ctl *ctl, cJSON *document);

/* Likewise for the silent nodes and stranded sessions of the last request to a filter. */
void coverage_report_unreached(const struct ctl *ctl, cJSON *document);

#endif
