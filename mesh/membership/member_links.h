/* member_links.h - opens and closes the links to members.
 *
 * Every node replicates the logs of all others and so needs a link to each, which limits a mesh to
 * FULL_MESH_MAX members. The simulator also runs larger meshes of membership alone; there a node
 * keeps the links that it has and opens others on demand.
 * Memory: see links.h. */
#ifndef WEFT_MESH_MEMBERSHIP_MEMBER_LINKS_H
#define WEFT_MESH_MEMBERSHIP_MEMBER_LINKS_H

#include "mesh/mesh_config.h"
#include "mesh/node/links.h"
#include "proto/span.h"

struct membership;

/* Returns whether this node has links to all members. */
bool member_links_is_full_mesh(const struct membership *membership);

/* Returns how many live members there may be before a joiner is refused. */
uint32_t member_links_members_max(const struct membership *membership);

/* Opens both channels to a member that has just become known, if this node has links to all. */
void member_links_connect(struct membership *membership, uint32_t slot);

/* Returns the link to a member, and opens it if needed. NULL for this node itself, and when there
 * are no more links. */
struct link *member_links_get(struct membership *membership, uint32_t slot);

/* Returns the member at the other end of a link, or MEMBER_NONE. */
uint32_t member_links_member(const struct membership *membership, const struct link *link);

/* Closes links that neither lead to a live member nor carry a handshake, and opens missing ones. */
void member_links_sweep(struct membership *membership);

struct peer;

/* Returns whether the member's forward link ends at another node: it reports the link as up, but no
 * frame has arrived on it, not even since that report. */
bool member_links_is_misrouted(const struct membership *membership, const struct peer *peer,
                               uint64_t instance);

/* Resets the link health of a member. */
void member_links_reset_health(struct peer *peer);

enum { LINK_TRIAL_MS = 5000 }; /* two handshakes in a row, even if each loses a SYN */

/* Returns the link for one round of a trial (mesh/loop/step_out.h) with a member that counts as
 * dead, or NULL. It is bound to no instance, so no service sees it, and it closes by itself. */
struct link *member_links_trial(struct membership *membership, uint64_t instance, uint64_t round);

#endif
