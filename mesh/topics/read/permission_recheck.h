/* permission_recheck.h - brings subscribers up to date after a change of permissions, roles,
 * claims or grants. New permissions apply to all updates at once. The recheck follows in the
 * session's slice of snapshot_delivery.h: unreadable topics end with UNSUBSCRIBED, and newly
 * readable ones are sent. If only values have changed, it scans only the paths under them. */
#ifndef WEFT_MESH_TOPICS_READ_PERMISSION_RECHECK_H
#define WEFT_MESH_TOPICS_READ_PERMISSION_RECHECK_H

#include "mesh/topics/delivery/subscriber_state.h"

void permission_recheck_init(struct topics *topics);

/* Schedules a recheck if the session's read permissions have changed. */
void permission_recheck_schedule(struct topics *topics, struct session *session);

/* Completes the rechecks that refer to the rules which the next reload overwrites. */
void permission_recheck_before_reload(struct topics *topics);

/* Rechecks all topics of one session and charges them to `left`. This is not sliced: the client's
 * state would then be known only up to a cursor, while subscriptions come and go. */
void permission_recheck_run(struct topics *topics, struct subscriber *subscriber,
                            struct session *session, struct work_budget *left);

void permission_recheck_cancel(struct subscriber *subscriber);

#endif
