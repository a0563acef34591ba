/* write_timeouts.h - how long a SET or REMOVE waits, for what, and what happens on timeout.
 * BACKPRESSURE, SKIPPED, SENDER and STOPPING also apply to other messages. */
#ifndef WEFT_MESH_WRITE_TIMEOUTS_H
#define WEFT_MESH_WRITE_TIMEOUTS_H

enum {
    /* The node of the client that sent the SET waits, and the topic's sequencer, too: */
    SET_SUBSCRIBERS_MS = 1000, /* for slow subscribers; then their queues fill */
    SET_STALLED_MS = 3000,     /* for a stalled subscriber; then for the others only */
    SET_REACH_MS = 1000,       /* for an unreachable sequencer; then CLUSTER_REPARTITION */
    SET_BEGIN_MS = 5000,       /* for all of this, until the SET begins; then it never does */

    /* The client's node alone waits: */
    SET_BACKPRESSURE_MS = 10000, /* for a client that reads no replies; then its queue fills */
    SET_UNBEGUN_MS = 5500,       /* until a lost sequencer can't begin; then OUTCOME_UNKNOWN */
    SET_REPLY_MS = 10000,        /* for the reply, then for the log; then OUTCOME_UNKNOWN */
    SET_LEFT_REPLY_MS = 1000,    /* for the reply of a node that left; then OUTCOME_UNKNOWN */
    SET_SKIPPED_MS = 100,        /* for a log that a push skipped; then it pulls it */
    SET_LOGS_RETRY_MS = 20,      /* for other logs that the SET needs; then it polls again */

    /* The sequencer alone waits: */
    SET_CONFIRM_MS = 50,      /* for one peer to confirm its log; then it queries others */
    SET_CONFIRM_RETRY_MS = 1, /* for a peer that lacked the entries; then it queries again */
    SET_SENDER_MS = 5000,     /* for the sender to become a known member; then it drops the SET */

    /* A new sequencer waits, and with it the SETs of topics that it takes over: */
    SET_COLLECT_RETRY_MS = 50,   /* for the other members' replies; then it retries, with backoff */
    SET_BATCH_MS = 1,            /* per member of a large cluster, for more losses; then it asks */
    SET_FINAL_MS = 20,           /* for the final heads of a member that has left; then it asks */
    SET_COLLECT_HALF_MS = 1000,  /* for all replies; then half of them are enough */
    SET_COLLECT_ALONE_MS = 5000, /* for half; then it starts over, or begins if it is alone */
    SET_COLLECT_JOIN_MS = 10000, /* for all replies, if it joins; then half are enough */

    /* A collector waits: */
    SET_POLL_MS = 50, /* for the next reply; then its result omits the remaining members */

    /* With views, a member waits: */
    VIEW_TICK_MS = 25,       /* for an answer; then it repeats the request, with backoff */
    VIEW_POLL_MS = 500,      /* between two polls, at most */
    VIEW_SILENCE_MS = 2000,  /* for the coordinator's poll; then it supports another */
    VIEW_TURN_MS = 100,      /* for each lower instance to propose; then it tries itself */
    VIEW_CUT_MS = 1000,      /* for all promises; then a quorum is enough */
    VIEW_PUSH_MS = 250,      /* for pushes to reach the cut; then it pulls a snapshot */
    VIEW_PATIENCE_MS = 2000, /* for its view to serve; then it proposes another, with backoff */

    /* The other nodes wait: */
    SET_ORPHANS_MS = 3000, /* for it to copy a lost node's topics; then each copies what is left */

    /* A node that leaves waits: */
    SET_STOPPING_MS = 500, /* for its clients to read their replies; then it sends GOODBYE */
    SET_RETIRE_MS = 200,   /* until others have its log, and their SETs back; then it leaves */
};

/* Reasons for the values:
 *   SUBSCRIBERS   Half: updates are conflated after bursts half as long. Twice: more of 40,000 SETs
 *                 for thousands of subscribers time out.
 *   STALLED       Clients grant credit for a thousand updates at once, so a slow one receives
 *                 frames in bursts. At 350 updates a second it still counts as reading.
 *   REACH         A crashed node is declared dead within half of it, if its machine refuses
 *                 connections. Twice: callers wait twice as long when only a link is broken.
 *   BEGIN         Twice: sessions wait twice as long for OUTCOME_UNKNOWN.
 *   BACKPRESSURE  Under tenfold overload, a client's credit took more than 3 s to arrive.
 *   REPLY         A sequencer replies within milliseconds, or after it has collected. Without one
 *                 by then, the request or the node is lost.
 *   LOGS_RETRY    No input signals these entries, and the case is rare.
 *   CONFIRM       Far above a round trip, and below what people notice when a peer freezes.
 *   SENDER        A sender is known within a few round trips, even on a busy machine. Callers of
 *                 requests wait for 10 s by default.
 *   COLLECT_HALF  Members that do not reply for this long may be dead.
 *   COLLECT_JOIN  A joiner needs every topic before it is ready. A member that does not reply for
 *                 this long is about to be declared dead.
 *   STOPPING      Half of it is enough for 100,000 SETs. Notifying the members takes as long again.
 *   RETIRE        Half: some SETs fail under tenfold overload. */

/* Required relations between the timeouts. */
static_assert(SET_BEGIN_MS == 5000, "refusals name this time");
static_assert(2 * SET_SUBSCRIBERS_MS < SET_BEGIN_MS, "a SET waits so at two nodes, and begins");
static_assert(SET_STALLED_MS < SET_BEGIN_MS, "one still subscriber makes no SET too late");
static_assert(SET_REACH_MS < SET_BEGIN_MS, "a SET still begins at a lost sequencer's successor");
static_assert(SET_UNBEGUN_MS > SET_BEGIN_MS, "the nodes' clocks differ a little");
static_assert(SET_REPLY_MS > SET_UNBEGUN_MS, "a SET that begins late can be answered");
static_assert(SET_LEFT_REPLY_MS < SET_UNBEGUN_MS, "a node that has left begins nothing");
static_assert(SET_SENDER_MS <= SET_BEGIN_MS, "a SET that waits for longer can't begin");
static_assert(SET_COLLECT_RETRY_MS < SET_COLLECT_HALF_MS, "a lost question is asked again");
static_assert(2 * SET_COLLECT_HALF_MS < SET_BEGIN_MS, "half answer twice, and what waits begins");
static_assert(
    SET_COLLECT_ALONE_MS >= SET_BEGIN_MS,
    "a node that slept, and hears no answer, refuses what waits: newer updates may exist");
static_assert(SET_COLLECT_JOIN_MS > SET_COLLECT_ALONE_MS, "a joiner has no topics to begin with");
static_assert(SET_ORPHANS_MS > 2 * SET_COLLECT_HALF_MS, "the new sequencer copies first");
static_assert(VIEW_SILENCE_MS + VIEW_CUT_MS < SET_BEGIN_MS, "a SET outlasts a silent coordinator");
static_assert(SET_RETIRE_MS > SET_SKIPPED_MS, "a peer that a push skipped still gets the log");
static_assert(SET_RETIRE_MS < SET_REACH_MS, "SETs for a node that leaves wait until it has left");

#endif
