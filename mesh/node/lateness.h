/* lateness.h - measures overload, and derives the factor by which retries and timeouts stretch.
 *
 * A timer that fires late shows that this node is slow, and a late answer that a peer or the
 * network is. The time spent waiting for either fills a leaky bucket. Lifeguard's local health
 * cannot replace this: it reacts only after a probe has failed, and a few answers restore it.
 *
 * The stretch lengthens probes and their intervals, the shortest suspicion, handshakes, gossip
 * rounds and the interval between pushes of the directory. It does not delay the first gossip of
 * a death, a leave or a refutation.
 * Memory: struct lateness is embedded in the context, and begins zeroed. */
#ifndef WEFT_MESH_NODE_LATENESS_H
#define WEFT_MESH_NODE_LATENESS_H

#include <stdint.h>

struct lateness {
    uint64_t level_ns;
    uint64_t noted_ns; /* when the bucket had that level */
};

/* Records that something has just happened late_ns later than it should have. */
void lateness_note(struct lateness *lateness, uint64_t now_ns, uint64_t late_ns);

/* Returns 1 on a node that keeps up, also after a single stall, and up to `max` under overload. */
uint32_t lateness_stretch(const struct lateness *lateness, uint64_t now_ns, uint32_t max);

#endif
