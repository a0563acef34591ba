/* known_peers.h - the gossip addresses that a node with a disk remembers across restarts.
 * As text, each address is a line. The cluster's lineage follows as a decimal number without a
 * newline. A restore writes only the number 1.
 * Memory: fixed size; the addresses point into the caller's text. */
#ifndef WEFT_MESH_MEMBERSHIP_KNOWN_PEERS_H
#define WEFT_MESH_MEMBERSHIP_KNOWN_PEERS_H

#include "mesh/membership/members.h"
#include "mesh/output.h"

struct known_peers {
    struct span addresses[MESH_PEERS_MAX];
    uint32_t count;
    uint64_t lineage; /* see cluster_match.h; 0: none is known */
    bool had_lineage; /* the text had one */
    bool is_stored;   /* the node has a disk */
};

/* Takes the first MESH_PEERS_MAX addresses of the text. Skips empty and overlong lines. */
void known_peers_init(struct known_peers *peers, struct span text);

bool known_peers_has(const struct known_peers *peers, struct span address);
void known_peers_remove(struct known_peers *peers, struct span address);

/* Writes the addresses for the next start, and returns their size: those of live members first,
 * then those of dead and departed ones, then those of `earlier`, and its lineage. */
size_t known_peers_encode(const struct known_peers *earlier, const struct members *members,
                          char text[MESH_PEERS_BYTES_MAX]);

#endif
