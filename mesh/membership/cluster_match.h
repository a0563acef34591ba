/* cluster_match.h - keeps a redial from merging two clusters that merely have the same name.
 *
 * The address of a former member may now belong to a node of another cluster. A JOIN to an address
 * that is no seed therefore lists the sender's *contacts*, and the receiver accepts it only if:
 *
 * - both have the same lineage, and the receiver has finished waiting for its seeds;
 * - both know a common instance, as the sides of a partition do;
 * - both have a common seed, or the sender is a seed or remembered peer of the receiver;
 * - all members of one side are former members of the other, by name and address; or
 * - the receiver has just started without seeds, and listens for its cluster.
 *
 * Instances, seeds and remembered peers all change while a node is away for repair. The *lineage*
 * does not: it is a number on which the members agree by gossip, and which those with a disk keep.
 *
 * A machine that is down during a restore keeps files that are newer than the backup, and would
 * undo the restore on its return. A restore therefore begins a new lineage, whose members and those
 * of an older one refuse each other. That applies only once most of the expected nodes serve with
 * restored files. Until then, any other lineage prevails, so that a single restored node still
 * merges with the intact rest of its cluster.
 *
 * Memory: none. */
#ifndef WEFT_MESH_MEMBERSHIP_CLUSTER_MATCH_H
#define WEFT_MESH_MEMBERSHIP_CLUSTER_MATCH_H

#include "proto/gossip.h"

struct membership;

/* Gives a node with a disk a new lineage if it has restored none. */
void cluster_match_start(struct membership *membership);

/* Takes the lineage of a member's message, if that one prevails. */
void cluster_match_merge(struct membership *membership, const struct gossip_swim *swim);

/* Returns the lineage for a JOIN; 0: this node can have no data except from a backup. */
uint64_t cluster_match_data_lineage(const struct membership *membership);

/* Returns whether either this node or the sender of that lineage has missed the other's restore. */
bool cluster_match_spans_restore(const struct membership *membership, uint64_t lineage);

/* Encodes the contacts for a JOIN to that address into `bytes`. The result is never empty. */
struct span cluster_match_contacts(const struct membership *membership, struct span address,
                                   uint8_t bytes[CONTACTS_BYTES_MAX]);

/* Returns whether a JOIN comes from this node's cluster. One without contacts always does. */
bool cluster_match_accepts(const struct membership *membership, const struct gossip_join *join,
                           const struct member_record *sender);

#endif
