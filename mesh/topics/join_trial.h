/* join_trial.h - keeps a joiner from becoming a sequencer while its link is slower than the writes.
 *
 * A snapshot omits overwritten values, so it can end even over such a link. The node would then
 * fall behind again, and writes to its paths would fail on all nodes. If the members write much, a
 * joiner therefore measures repeatedly how long it takes to reach their heads, and serves only if
 * that time does not grow while they write. */
#ifndef WEFT_MESH_TOPICS_JOIN_TRIAL_H
#define WEFT_MESH_TOPICS_JOIN_TRIAL_H

#include "mesh/topics/internal.h"

void join_trial_init(struct topics *topics);
void join_trial_clear(struct topics *topics);

/* Lets the node begin to serve once it has all logs, including large ones of dead nodes, and has
 * passed the trial. Call it after each input until then. */
void join_trial_advance(struct topics *topics);

/* Records a head that a member has sent of its own log. */
void join_trial_head_received(struct topics *topics, struct log_writer *member,
                              uint64_t correlation, uint64_t head);

#endif
