/* cluster_view.h - summarizes the status of all nodes, for `cluster status` and `check cluster`. */
#ifndef WEFT_CLIENT_CTL_CLUSTER_VIEW_H
#define WEFT_CLIENT_CTL_CLUSTER_VIEW_H

#include "client/ctl/ctl.h"
#include "proto/command.h"

/* The aggregate of all nodes' responses. */
struct cluster_view {
    bool topics_differ;
    uint32_t nodes, answered, ready; /* of the members queried */
    uint32_t members;                /* the most that any node knows */
    bool is_agreed;                  /* all nodes answered and their hashes are equal */
};

/* Aggregates a result of weft_status. */
struct cluster_view cluster_view_of(const struct weft_result *result);

/* Runs the client for the time between two queries of the status. */
void cluster_view_pause(const struct ctl *ctl);

/* Returns whether the node has conflicting versions of the shared configuration. */
bool cluster_view_has_conflict(const struct status_row *row);

/* Appends a note if named sessions would be lost with the next node failure, although the cluster
 * could replicate them, and one if messages wait for unreachable ones. Returns whether it did. */
bool cluster_view_append_named_note(const struct weft_result *result, char *text, size_t bytes);

/* Appends the nodes that report a failed link, which the connected node cannot see if it reaches
 * both ends. Returns whether there are any. */
bool cluster_view_append_link_note(const struct weft_result *result, char *text, size_t bytes);

#endif
