/* roll_call.h - detects the loss of many members at once, in constant time.
 *
 * SWIM assumes that most members survive: each probes one member per period, and relies on others
 * to help and to confirm. A few survivors would find the lost ones one by one, and ever more
 * slowly, because missing helpers count against their own health.
 *
 * A node that sees signs of such a loss pings all members in parallel. If a third stay silent for
 * nine periods, both directly and through those that respond, it suspects them with the shortest
 * timeout. An ordinary probe fails after one period, so a roll call accuses nobody that ordinary
 * probes would spare.
 * Memory: fixed size, in struct membership, and a flag in each peer record. */
#ifndef WEFT_MESH_MEMBERSHIP_ROLL_CALL_H
#define WEFT_MESH_MEMBERSHIP_ROLL_CALL_H

#include "mesh/base/timer_wheel.h"

struct membership;

struct roll_call {
    void (*on_absent)(struct membership *membership, uint32_t slot); /* receives the result */
    struct deadline deadline;
    uint32_t rounds;     /* of pings so far */
    uint32_t absent_min; /* with fewer silent members, it ends without a result */
    bool is_running;
};

/* Starts a roll call, unless one is running. */
void roll_call_start(struct membership *membership);

/* Starts one if a large share of the members is suspected. */
void roll_call_member_suspected(struct membership *membership);

/* Records a message from a member, or an ACK that a helper has relayed from it. */
void roll_call_heard(struct membership *membership, uint32_t slot);

/* Ends a roll call without a result, because after a local stall silence proves nothing. */
void roll_call_cancel(struct membership *membership);

#endif
