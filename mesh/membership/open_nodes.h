/* open_nodes.h - keeps a new node without any `auth` out of a cluster that requires logins. Such a
 * node was probably started without its configuration, and would give every client all of the
 * cluster's data. It reports its state in JOIN and CHALLENGE, so this only prevents accidents.
 * CURVE keys keep out a node that lies.
 *
 * Operators add `auth` node by node, so the rule spares the nodes of a cluster that is still partly
 * open: those that have had another member, those that return under their names, and all while a
 * live member reports that it is open itself. Nodes of 0.8.0 report nothing, and are admitted.
 * Memory: none. */
#ifndef WEFT_MESH_MEMBERSHIP_OPEN_NODES_H
#define WEFT_MESH_MEMBERSHIP_OPEN_NODES_H

#include "mesh/base/strbuf.h"
#include "proto/gossip.h"

struct membership;

/* Returns whether this node has no `auth`, and has not had another member since it started. */
bool open_nodes_is_newcomer(const struct membership *membership);

/* Returns whether this node must refuse such a newcomer, and if so writes why. O(members). */
bool open_nodes_refuse(const struct membership *membership, const struct member_record *record,
                       struct strbuf *reason);

/* Stops this node if it is such a newcomer and not ready yet, so that no other seed admits it. */
void open_nodes_stop_if_starting(struct membership *membership, struct span by, struct span reason);

/* Handles a JOIN with `is_refusal` from the node at that address. */
void open_nodes_refusal_received(struct membership *membership, struct span by);

#endif
