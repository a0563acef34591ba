/* snapshot_delivery.h - sends new subscribers the current values of their topics, in slices.
 *
 * A snapshot proceeds in path order, as the session's queue has space. Changes of topics up to its
 * cursor are sent live. Changes after the cursor are skipped, because the snapshot will bring the
 * latest value. Snapshot and updates therefore meet without a gap or a duplicate.
 *
 * The same slices run permission rechecks and catch-up. All sessions share one round per
 * millisecond, so ten thousand simultaneous reconnects do not delay other work.
 * Memory: a cursor for each session that is being served. */
#ifndef WEFT_MESH_TOPICS_READ_SNAPSHOT_DELIVERY_H
#define WEFT_MESH_TOPICS_READ_SNAPSHOT_DELIVERY_H

#include "mesh/topics/delivery/subscriber_state.h"

void snapshot_delivery_init(struct topics *topics);
void snapshot_delivery_clear(struct topics *topics);

/* Schedules a session that has a new subscription, a recheck or catch-up to do. Its first slice
 * runs at once if the current round has budget left. */
void snapshot_delivery_begin(struct topics *topics, struct session *session);

/* Restarts the subscription's snapshot, after all others of its session. */
void snapshot_delivery_restart(struct topics *topics, struct subscriber *subscriber,
                               struct subscription_entry *subscription);

/* Abandons the session's current snapshot. */
void snapshot_delivery_stop(struct topics *topics, struct subscriber *subscriber);

/* See topics_next_missing. */
bool snapshot_delivery_next_missing(struct topics *topics, struct topics_missing *missing);

#endif
