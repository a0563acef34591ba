/* sequencer_handover.h - graceful handover of topics, so that nodes leave and join without failing
 * a SET.
 *
 *     leaving node   retires -> returns the SETs that still arrive, unexecuted -> leaves
 *     other nodes    park SETs for its topics -> see it leave -> forward them to the successor
 *
 * As it leaves, it sends its final heads. A successor that has reached them has every version that
 * the leaver had, and so need not ask any member.
 *
 * A SET is also returned if a joiner has become its topic's sequencer. */
#ifndef WEFT_MESH_TOPICS_WRITE_SEQUENCER_HANDOVER_H
#define WEFT_MESH_TOPICS_WRITE_SEQUENCER_HANDOVER_H

#include "mesh/topics/write/pending_writes.h"

/* Retires this node and notifies the serving peers. Returns false if there are none. */
bool sequencer_handover_begin(struct topics *topics);

/* Stops ordering writes for good, and sends the final heads. Call it just before the leave. */
void sequencer_handover_seal(struct topics *topics);

/* Records a leaver's final heads, which must be valid. */
void sequencer_handover_final_received(struct topics *topics, struct log_writer *leaver,
                                       struct span heads);

/* Returns whether this node has reached the final heads of all members in `sequencers.lost`. */
bool sequencer_handover_is_complete(struct topics *topics);

/* Refuses a peer's SET for a topic that this node does not sequence. The reply contains the SET, so
 * that senders need not keep a copy of each. */
void sequencer_handover_give_back(struct topics *topics, uint64_t instance, uint64_t correlation,
                                  const struct topic_set *set, struct span value);

/* Parks a returned SET for the new sequencer. Returns false at a limit, or if a later SET may
 * already have reached that sequencer. */
bool sequencer_handover_take_back(struct topics *topics, struct pending_write *operation,
                                  const struct message *message);

/* Records whether the sender of a result is retiring. */
void sequencer_handover_on_result(struct log_writer *log_writer, const struct topic_result *result);

#endif
