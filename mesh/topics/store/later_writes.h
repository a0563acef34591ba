/* later_writes.h - makes the later of two writes prevail when the sides of a partition meet.
 *
 * Versions do not order the two sides by time. Each node therefore remembers when it has written a
 * value or a removal, and while a member is absent, it *dates* its entries with that time. If a
 * dated entry would supersede a later write of this node, the node writes its own again, under a
 * version above that entry's. The merge itself still compares only versions, so all nodes agree.
 *
 *     sequencer, cut off                          successor
 *     sets x at 4 s                               sets y at 3 s, in a new era, dated
 *     receives y, and writes x again  --------->  merges x, which now has the higher version
 *
 * The sequencer's x needs no date, although it may not have noticed the partition yet: it has the
 * lower version, so only the sequencer itself has to compare the two.
 *
 * A node that has restarted is a new member, and its writes are in a file. If two dated versions
 * meet in that way, the later one is *displaced*: it is set aside until the node has caught up,
 * because the entry may be an old one, whose successors must not be superseded.
 *
 * A conditional write or an append must not prevail unless the larger side has confirmed it, which
 * only its sequencer learns. Until then, the sequencer *withholds* its time, so it competes with
 * that of the version which it has replaced. The other nodes never write it again.
 *
 * A value's date is in the parts of its entry. A removal has no parts, but it begins a term, so its
 * `n` is free to hold the date. Times are those of shared_clock.h.
 * Memory: 8 bytes in each topic, and the displaced versions in MEMORY_QUEUES. */
#ifndef WEFT_MESH_TOPICS_STORE_LATER_WRITES_H
#define WEFT_MESH_TOPICS_STORE_LATER_WRITES_H

#include "mesh/topics/internal.h"

/* Returns the time of the topic's last write, even if it is withheld. NULL has none. */
static inline uint64_t later_writes_latest_ms(const struct topic *topic)
{
    if (topic == nullptr)
        return 0;
    return topic->written_ms + (topic_tree_has_value(topic) ? topic->withheld_ms : UINT64_C(0));
}

/* Returns the time of a write that must begin by until_ms (0: it has no deadline), and replaces
 * `topic` (NULL: nothing). That is when it reached the client's node, so a write that was delayed
 * on its way does not count as later than those which the client has made since. */
uint64_t later_writes_time_ms(struct topics *topics, const struct topic *topic, uint64_t until_ms);

/* Returns whether new entries are dated. They also are for a while after an era that another node
 * has begun, because it may have done so to replace this node. If this node learns of that era
 * before it learns of its own death, its versions are no longer below its successor's.
 * After a join, a dated version gets a dated successor, because the joiner may restore a rival. */
static inline bool later_writes_are_dated(const struct topics *topics, const struct topic *replaced)
{
    uint64_t now_ns = topics->context->now_ns;
    return (topics->side.absent_count > 0 || now_ns < topics->later.doubt_until_ns ||
            (replaced != nullptr && replaced->is_dated &&
             now_ns < topics->later.joined_until_ns)) &&
           !topics->views.is_enabled;
}

/* Writes this node's version of the entry's topic again if that is the later one. Call it before
 * merging a peer's dated entry. */
void later_writes_keep(struct topics *topics, struct log_writer *log_writer,
                       const struct topic_entry *entry);

/* Records that a member has returned, or has considered this node dead. The other side had this
 * node's log up to `known` (0: not reported), so it has built on those writes. */
void later_writes_note_reunion(struct topics *topics, uint64_t known);

/* Records that a member has joined, perhaps with the file of another side. */
void later_writes_note_join(struct topics *topics);

/* Writes the displaced versions again that are later than their topics' present ones. Call it once
 * this node has all entries of its members. */
void later_writes_restore(struct topics *topics);

void later_writes_clear(struct topics *topics);

#endif
