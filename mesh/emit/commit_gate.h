/* commit_gate.h - what delays messages until the layer above has made them safe.
 *
 * Whoever replicates a session gives its recipient ascending tickets. Deliveries, acknowledgements
 * and replies wait until emitter_committed has passed them. For example, node A hosts a session and
 * node B has its replica. If A acknowledged a message before B had stored it, a crash of A would
 * lose that message. */
#ifndef WEFT_MESH_EMIT_COMMIT_GATE_H
#define WEFT_MESH_EMIT_COMMIT_GATE_H

#include <stdint.h>

struct commit_gate {
    uint64_t committed;
    uint64_t held_seq; /* entries up to it that have an intent are not routed yet */
    uint64_t lease_ns; /* no entry is routed from then on; 0: this node needs no lease */
};

/* Lets everything up to this ticket pass. Only emitter_committed calls it. */
static inline void commit_gate_open(struct commit_gate *gate, uint64_t ticket)
{
    gate->committed = ticket;
}

/* Holds back the entries up to `seq` that have an intent, until commit_gate_release. */
static inline void commit_gate_hold(struct commit_gate *gate, uint64_t seq)
{
    gate->held_seq = seq;
}

static inline void commit_gate_release(struct commit_gate *gate)
{
    gate->held_seq = 0;
}

/* Ends the current lease. If one is needed, nothing is routed until commit_gate_extend_lease. */
static inline void commit_gate_reset_lease(struct commit_gate *gate, bool needs_lease)
{
    gate->lease_ns = needs_lease ? 1 : 0;
}

static inline void commit_gate_extend_lease(struct commit_gate *gate, uint64_t until_ns)
{
    gate->lease_ns = until_ns;
}

#endif
