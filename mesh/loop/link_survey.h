/* link_survey.h - finds out, for a node with broken links, whether the others are better off
 * without it. That node may reach only one member, so it asks a *deputy* to poll the rest:
 *
 *     node --ASK--> deputy --POLL--> every member, which tests all its links
 *                          <-REPORT- the links that have passed
 *         <-VERDICT- from the reports of earlier polls
 *
 * The verdict is to step out if more than half of the node's links to ready members are broken
 * according to both ends, and if a majority of the ready members, and at least
 * writes.min_members, have verified all links among themselves. The first condition shows that
 * the node does harm, and the second that the cluster works without it.
 * Memory: MEMORY_MEMBERS, 17 KB on a deputy, until some seconds after the last ASK. */
#ifndef WEFT_MESH_LOOP_LINK_SURVEY_H
#define WEFT_MESH_LOOP_LINK_SURVEY_H

#include "mesh/queue/send_queue.h"
#include "proto/gossip.h"

enum { LINK_SURVEY_WITNESSES = 4 }; /* unreachable members that a VERDICT names */

struct mesh;
struct link;

struct survey_origin {
    uint64_t sender, correlation;
    uint32_t connection;
    bool is_reply; /* it came back on this node's own connection, which has no such number */
};

/* Sends a LINK_SURVEY on a link's gossip channel. Ignores NULL. */
void link_survey_send(struct link *link, uint64_t correlation, const struct link_survey *fields);

/* Handles ASK, POLL, REPORT and TRIAL, and ignores other operations. */
void link_survey_receive(struct mesh *mesh, const struct survey_origin *origin,
                         const struct link_survey *fields);

/* Returns whether a list of instances has that one. */
bool link_survey_lists(struct span members, uint64_t instance);

void link_survey_clear(struct mesh *mesh);

#endif
