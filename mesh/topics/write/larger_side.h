/* larger_side.h - lets a *dependent* write, which is a conditional write or an append, succeed only
 * on the larger side of a partition. Two sides that both built on one value would each acknowledge
 * a write, and only one could be kept.
 *
 * The nodes that count are the serving members and the *absent* ones, which are lost but may still
 * be running. A *side* is larger if it has more than half of them, or half and the lowest name.
 * Nodes that join the smaller side do not change that; see mesh/service_base/side_roster.h.
 *
 *     sequencer                                   member
 *     SIDE_QUERY  position, absent nodes  ------>  is silent while it sees one of those alive
 *                                         <------  SIDE_CONFIRM  how much of the log it has
 *
 * (D1) A node that has noticed that its side is the smaller one executes no dependent write.
 * (D2) Before it notices, it may execute one, but acknowledges only what a larger side confirms.
 * (D3) After a loss, it executes none until a larger side has agreed on the absent nodes, and it
 *      has what those members had of their logs. They have stopped confirming the absent nodes'
 *      writes by then, so it has every write that was acknowledged.
 * (D4) A member that has declared this node dead confirms nothing that was executed before this
 *      node has collected from it again, because it may have confirmed a successor meanwhile.
 * (D5) Each new era needs a new agreement. A node can learn of its successor's era before it learns
 *      of its own death, and its unconfirmed writes would then supersede the successor's.
 *
 * tests/model/larger_side.pml checks these rules. Views (quorum.h) are stronger, and replace them.
 * Memory: the absent nodes, in MEMORY_DIRECTORY. */
#ifndef WEFT_MESH_TOPICS_WRITE_LARGER_SIDE_H
#define WEFT_MESH_TOPICS_WRITE_LARGER_SIDE_H

#include "mesh/topics/write/pending_writes.h"

/* The error message for CLUSTER_REPARTITION. */
extern const char *const larger_side_refusal;

void larger_side_init(struct topics *topics);
void larger_side_clear(struct topics *topics);

/* See topics_set_absent. */
void larger_side_set_absent(struct topics *topics, const uint64_t *instances, uint32_t count,
                            uint64_t tiebreaker);

/* Returns whether the rules are in force: they are configured, and all members know them. */
static inline bool larger_side_applies(const struct topics *topics)
{
    const struct context *context = topics->context;
    return context->config->requires_larger_side && !topics->views.is_enabled &&
           features_are_all_current(&context->features);
}

/* Returns whether the write is subject to them. */
static inline bool larger_side_governs(const struct topics *topics, const struct topic_set *set)
{
    return (set->constraint != TOPIC_CONSTRAINT_NONE || set->mode == TOPIC_SET_APPEND) &&
           larger_side_applies(topics);
}

/* (D1) Returns whether this node refuses dependent writes. O(members). */
bool larger_side_is_smaller(const struct topics *topics);

/* Counts a write that was refused for that reason. */
static inline void larger_side_note_refusal(struct topics *topics)
{
    count(topics->context, COUNTER_writes_refused_smaller_side);
}

bool larger_side_awaits_agreement(struct topics *topics, uint64_t path_hash);

/* (D3) Returns whether a write of this node's path must be parked until the members have agreed,
 * and then asks them. A plain write waits only so that it does not overtake a dependent one. */
static inline bool larger_side_holds_back(struct topics *topics, const struct topic_set *set,
                                          uint64_t path_hash)
{
    return (topics->side.held_paths >> path_hash % 64 & 1) != 0 ||
           (larger_side_governs(topics, set) && larger_side_awaits_agreement(topics, path_hash));
}

/* Call it before all parked writes are tried again, in their order. */
static inline void larger_side_release_paths(struct topics *topics)
{
    topics->side.held_paths = 0;
}

/* (D2) Executes a dependent write, and finishes the operation once a larger side has it. */
void larger_side_execute(struct topics *topics, struct pending_write *operation,
                         const struct topic_set *set, struct span body);

/* Handles SIDE_QUERY and SIDE_CONFIRM. Returns whether this node must collect again. */
bool larger_side_received(struct topics *topics, struct log_writer *peer,
                          const struct log_view *fields, struct span heads);

/* (D4) Records how often a member has declared this node dead. Returns whether that is news. */
bool larger_side_note_deaths(struct topics *topics, struct log_writer *member, uint32_t deaths);

/* Ends the waiting operations with OUTCOME_UNKNOWN. */
void larger_side_abandon(struct topics *topics);

/* Returns whether writes wait for the members. The next two functions have work only then. */
static inline bool larger_side_is_awaited(const struct topics *topics)
{
    return topics->side.waiting.count > 0 || topics->side.held_paths != 0;
}

/* Finishes the writes that a change of the members has decided. Called between inputs. */
void larger_side_advance(struct topics *topics);

/* Queries the members, unless a query is outstanding. Called after log_flush. */
void larger_side_request(struct topics *topics);

/* Returns whether this node's log may have a dependent write at that position which no larger side
 * has confirmed, and which a successor may therefore have superseded. */
static inline bool larger_side_is_doubted(const struct topics *topics, uint64_t position)
{
    return position > topics->side.doubted_after && position <= topics->side.doubted_until;
}

#endif
