/* eras.h - fencing: ranges of terms that keep stale writes from superseding newer ones.
 *
 * Versions compare as (term, instance, n). An era is a range of 2^20 terms. A node that takes over
 * topics begins an era above every term that it knows, so a write that the old sequencer made
 * behind a partition never supersedes one acknowledged since.
 *
 * A forwarded SET or REMOVE carries its sender's era. It is refused if the topic has changed in a
 * later era, because then it was sent before the failover. There is one exception, since several
 * nodes begin eras after a loss and these take milliseconds to spread: a node accepts the write if
 * it wrote the topic's current version itself and has stayed connected. Its clock then suffices to
 * reject expired writes. A clock can stand still in a paused virtual machine, so a write is also
 * refused if it was sent before its sender was declared dead and the topic has changed since.
 *
 * An age is a range of 2^40 terms and begins when the whole cluster restarts from disk. A file that
 * joins later may be newer than those seen at the restart, but not by a whole age, so it cannot
 * supersede what clients have written since. */
#ifndef WEFT_MESH_TOPICS_INDEX_ERAS_H
#define WEFT_MESH_TOPICS_INDEX_ERAS_H

#include "mesh/topics/internal.h"

/* The highest valid term. Counting never reaches it, so a higher one from a peer is invalid. */
#define TOPICS_TERM_MAX (UINT64_MAX / 2)

uint64_t eras_of_term(uint64_t term);
uint64_t eras_first_term(uint64_t era);

/* Returns the era of the highest known term. It is at least 1; on the wire, 0 means "absent". */
uint64_t eras_current(const struct topics *topics);

/* Returns whether an era has begun since that term, so that members were lost or have returned. */
bool eras_has_begun_since(const struct topics *topics, uint64_t term);

/* Makes the next new term the first of an era. */
void eras_begin(struct topics *topics);

/* Adopts the era from a peer's refusal (0: none), so that a retry carries it. */
void eras_learn(struct topics *topics, uint64_t era);

/* Returns whether a write from that era must be refused because the topic changed in a later
 * one. */
bool eras_is_superseded(struct topics *topics, uint64_t sender, struct span path, uint64_t era);

/* Moves new terms into the age after that of `term`. Returns false if they are there already. */
bool eras_begin_age(struct topics *topics, uint64_t term);

/* Returns the first term of that next age. */
uint64_t eras_first_term_after(uint64_t term);

/* Returns whether the term precedes the cluster's last restart from disk. */
bool eras_is_of_earlier_age(const struct topics *topics, uint64_t term);

/* Compares a peer's AGE entry with a different local one. Nodes whose files had missed a restart
 * begin the same age a second time, and a joiner that notices this begins the next. */
void eras_compare_age(struct topics *topics, const struct topic *local, uint64_t term);

/* Adopts the term (0: none) of a member that admits clients, and with it the cluster's age. */
void eras_learn_age(struct topics *topics, uint64_t term);

#endif
