/* session_timeouts.h - how long mesh/durable and mesh/emit wait, for what, and what happens then.
 * These timeouts depend on each other, and on what other nodes do in the meantime. Intervals that
 * only pace a node's own work, such as polls and slices, stay in the files that use them. */
#ifndef WEFT_MESH_SESSION_TIMEOUTS_H
#define WEFT_MESH_SESSION_TIMEOUTS_H

#include "mesh/write_timeouts.h"

enum {
    /* A login with a session name waits (named_login.c): */
    LOGIN_TIMEOUT_MS = 10000,  /* for all of this; then it is refused with CLUSTER_ROUTING */
    LOGIN_ADOPTION_MS = 10000, /* for a lost node's session to be adopted; then it opens another */
    LOGIN_DOUBT_MS = 5000,     /* for a silent member that may have the name; then it opens one */
    LOGIN_SILENT_MS = 1000,    /* for a silent host, if it does not resume; then it goes ahead */
    LOGIN_ENDING_MS = 8000,    /* likewise, for a host that answers but still emits the will */
    TAKE_RETRY_MS = 250,       /* for the answer to its TAKE; then it sends another */
    TAKE_VALID_MS = 750,       /* a host ignores a TAKE that is older */

    /* The host of a session that a login has requested waits (hosting.c): */
    TAKEOVER_LEASE_MS = 1000, /* for the next TAKE; then it assumes that the client has gone */
    TAKEOVER_INPUT_MS = 1000, /* for what the old connection has sent, unless a link holds it */
    TAKEOVER_EMITS_MS = 2000, /* for the answers to its messages, unless they are for groups */
    TAKEOVER_WILL_MS = 7000,  /* for the answer to its will; then it does the same */
    TAKEOVER_SILENT_MS = 500, /* for a member's acknowledgment; then that member is silent */
    TAKEOVER_RELAY_MS = 2500, /* for others to relay a silent member's log; then it resumes */

    /* A moving handler is awaited (mesh/requests/moving_handlers.h): */
    HANDLER_RETURN_MS = 5000,  /* after its connection has ended; then its paths have no handler */
    HANDLER_OVERLAP_MS = 1000, /* after its return, until all nodes know the new registration */
    HANDLER_CALLS_MS = 2000,   /* by a handler whose own move has begun; then its calls fail */
    HANDLER_ANSWER_MS = 2000,  /* the return of a direct handler stays published so long */

    /* A node that must close a busy client's connection waits (drain.c): */
    BUSY_DIRECT_MS = 1000, /* for a gap between requests to its ID; then new ones wait */
    BUSY_PAUSE_MS = 4000,  /* for its calls, while it accepts no new ones; then it accepts them */

    /* The sender of a frozen session waits (handover.c), and then continues the session: */
    HANDOVER_RELEASE_MS = 6000,       /* for RELEASE */
    HANDOVER_MERGE_MS = 1000,         /* for that of a merge, if the winner's name has gone */
    HANDOVER_LOST_RECEIVER_MS = 2000, /* for a lost receiver's replica, which may be newer */

    HANDOVER_REPLICA_MS = 4000, /* the receiver waits for a replica; then it releases without */

    /* After RELEASE it waits until all members know the new host, and then closes the session: */
    HANDOVER_LISTED_MS = 60000,    /* at most */
    HANDOVER_BROKEN_MS = 15000,    /* if the last RELEASE may have been lost with its stream */
    HANDOVER_ORPHANED_MS = 9500,   /* after the loss of the receiver */
    HANDOVER_REFUTATION_MS = 5000, /* so long, a node that was declared dead counts as a member */

    /* An ending session waits, and then closes: */
    ENDING_GROUPS_MS = 30000, /* for other members of its groups to acknowledge its messages */
    ENDING_MEMBER_MS = 1500,  /* after its adoption, for publishers' nodes to repeat theirs */

    /* A session whose expiry has passed waits (adoption.c, expiry.c): */
    EXPIRY_LOGIN_MS = 100,  /* after a handover, for the login that has requested it */
    EXPIRY_RIVAL_MS = 1000, /* after its adoption, for the subscriptions of a newer replica */
    EXPIRY_WILL_MS = 1000,  /* for its census before it emits a will with a longer delay */
    EXPIRY_FULL_MS = 1000,  /* for its census on a full node; then it ends without proof */

    /* A census and those who depend on it (census.c, name_tombstones.c): */
    CENSUS_SILENT_MS = 500,   /* a member whose stream makes no progress for so long fails it */
    TOMBSTONE_MS = 1000,      /* a tombstone waits so long before it requests one .. */
    TOMBSTONE_IDLE_MS = 5000, /* .. and up to this age for a barrier whose frames it can share */

    /* An orphan waits (orphan_review.c): */
    ORPHAN_RANK_MS = 2000,          /* for each better replica to adopt; then it is adopted .. */
    ORPHAN_RANKS_MAX = 3,           /* .. but for no more than so many */
    ORPHAN_LINGER_MS = 5000,        /* in case its adopter fails too; then it is dropped */
    ORPHAN_RECENT_FILE_MS = 300000, /* an older file is not merged on a mere suspicion */

    /* A host waits for a member that holds its replicas: */
    REPLICA_LAZY_MS = 50,          /* before it sends acknowledgments, which a crash then repeats */
    REPLICA_TIMEOUT_MS = 2000,     /* for progress; then it gives that member up */
    REPLICA_BROKEN_MS = 100,       /* after their stream broke; then it begins another */
    REPLICA_REFUSED_MS = 3000,     /* after the member refused one replica; then it offers more */
    REPLICA_FULL_MS = 10000,       /* likewise, after it had no memory for the stream */
    REPLICA_HINTS_FULL_MS = 60000, /* likewise for hint queues, which all move with their holder */

    /* An inbox is copied in slices (inbox_copy.c, replicator.c): */
    COPY_UNUSED_MS = 120000, /* a complete copy waits for its use; MQTT libraries back off so far */
    COPY_NOTICE_MS = 1000,   /* while commits wait for one, members are notified this often */

    /* A node remembers a lost member (durable.c): */
    PEER_LOST_MS = 60000,              /* for the logins and handovers that consult it */
    PEER_OUSTED_MS = 24 * 3600 * 1000, /* to report what it has missed, if it had replicas here */

    /* A node detects its own stall (durable.c), and synchronizes after it (peer_sync.c): */
    DURABLE_TICK_MS = 500,      /* while there are sessions, it has an input this often */
    STALL_NOTICED_MS = 1000,    /* without one for so long, clients may have given up on it */
    STALL_SUSPECTED_MS = 1500,  /* after so long, it may have been declared dead */
    STALL_ABANDONED_MS = 5000,  /* after so long, waiting clients may have gone to other nodes .. */
    STALL_BACKLOG_MS = 1000,    /* .. so it refuses the logins that it reads within this time */
    SYNC_ANSWER_MS = 1000,      /* it waits for the members' answers; then it goes on without */
    SYNC_REJOIN_MS = 5000,      /* likewise, if it may be dead to them and must dial them first */
    SYNC_SETTLING_MS = 10000,   /* it waits for their adoptions; then it admits logins anyway */
    SYNC_ESTABLISHED_MS = 2000, /* nodes that start together are ready within it */
    BARRIER_WAIT_MS = 1000,     /* a barrier waits for a member; then it skips that one */

    /* A node that may be cut off holds its wills back (isolation.c): */
    ISOLATION_RECENT_MS = 500,  /* a contact this long before the suspicion still refutes it */
    ISOLATION_PING_MS = 100,    /* it waits for a member's answer; then it pings its clients */
    ISOLATION_REJOIN_MS = 5000, /* clients may return this long before the members do */
    ISOLATION_ANSWER_MS = 8000, /* TCP may resume a member's link this late */

    /* A node reserves what a session held, until its client restores it (restoration.c): */
    RESTORATION_MS = 60000, /* above the longest pause of a reconnecting library */

    /* A will waits (will.c): */
    WILL_RECONNECT_MS = 15000, /* by default, for a client that knows of a loss (will_grace.h) */
    WILL_CROSSING_MS = 2000,   /* for the grace period, if a slow login ends this soon after it */
    WILL_WITHHELD_MS = 120000, /* for an evicted client; MQTT libraries back off that far */
    WILL_POSTPONE_MS = 4000,   /* for a pending login with its name .. */
    WILL_POSTPONE_TOTAL_MS = 120000, /* .. but anybody can claim a name, so not for longer */

    /* A node that pushes sessions waits (migration.c, rebalance.c): */
    STATUS_PUBLISH_MS = 1000, /* between two publications of its own load */
    PUSH_REFUSED_MS = 1000,   /* after a refusal; then it tries that member again */
    PUSH_STATUS_MS = 2000,    /* for a member's status to include a push; then it trusts that */
    PUSH_RETURN_MS = 2000,    /* for a client to reconnect, which takes its session along anyway */
    REBALANCE_PLAN_MS = 2500, /* for all statuses to include the last push; then it plans again */

    /* A publisher's node waits for a session that has no host (session_routes.c, lost_hosts.c): */
    ROUTE_PARKED_MS = 10000,   /* for its next host; then its messages become hints, or fail */
    ROUTE_REFUSED_MS = 70000,  /* likewise, while a live host lists it and refuses them */
    LOST_ORPHANED_MS = 30000,  /* for replicas to adopt it, even without a hint window */
    LOST_CONTINUED_MS = 10000, /* an adoption is remembered so long, until a scan records it */
    LOST_VERDICT_MS = 500,     /* an adopter learns of a node's death at most this much earlier */
    LOST_OFFER_MS = 7000,      /* for its adoption; then it offers the lost shard to members */
    LOST_JOINING_MS = 30000,   /* a node that has served for longer has seen the loss itself */
    LOST_PULL_MS = 10000,      /* a joiner waits for that shard; then it serves without */

    /* Routing pauses at the end of a partition (routing_pause.c): */
    PAUSE_PARTITION_MS = 15000, /* nodes that were declared dead within it were behind one cut */
    PAUSE_REJOIN_MS = 5000,     /* it waits for all of them to return; then it surveys the rest */

    /* With a majority, a node routes messages (routing_lease.c): */
    ROUTING_LEASE_MS = 1500, /* for so long after a request that enough members have confirmed */

    /* A retained write stays in doubt (retained.c, replay.c): */
    RETAINED_RECENT_MS = 10000, /* other nodes may still lack it */
    RETAINED_LATE_MS = 15000,   /* it may still succeed at a lost sequencer's successor */
    RETAINED_RESYNC_MS = 1000,  /* the subscriptions of a returned member may still be unknown */

    /* A mark outlasts its origin (mark_expiry.c), in seconds: */
    MARK_PIN_S = 30,      /* after a departure, or after a sweep has last seen a reason for a pin */
    MARK_RETURN_S = 3600, /* after a death, because the node may return */
    MARK_UNKNOWN_S = 3,   /* for gossip to report an origin that a mark names first */
    MARK_RETRIES_S = 600, /* if it has only retries, for which there is no origin to ask about */
    MARK_QUEUED_S = 300,  /* after the inbox has last held a message from that origin */
    MARK_ABSENCE_S = 24 * 3600, /* with a majority, while a node is missing .. */
    MARK_REUNION_S = 60,        /* .. and after its return, until its file has been merged */

    /* What these timeouts assume of failure detection. The settings gossip.* can break that, so
     * daemon/config/config_gossip.c compares them with these bounds. */
    DETECTION_MIN_MS = 1500,     /* no node is declared dead after a shorter silence */
    DETECTION_TYPICAL_MS = 5000, /* a node that no member can reach is declared dead by then */
    DETECTION_MAX_MS = 15000,    /* so is one that nobody else suspects, unless probes are late */
    DETECTION_RETURN_MS = 5000,  /* after a partition, each side has dialed the other by then */
};

/* Required relations between the timeouts. */
static_assert(HANDLER_ANSWER_MS > HANDLER_OVERLAP_MS, "an answer outlasts its announcement");
static_assert(LOGIN_ENDING_MS < LOGIN_TIMEOUT_MS, "a fresh login goes ahead before it times out");
static_assert(LOGIN_DOUBT_MS < LOGIN_TIMEOUT_MS, "a silent member fails no login for a new name");
static_assert(TAKE_VALID_MS < LOGIN_SILENT_MS,
              "a late TAKE would emit the will after the new connection's first message");
static_assert(3 * TAKE_RETRY_MS < TAKEOVER_LEASE_MS, "a delayed TAKE does not end a takeover");
static_assert(TAKEOVER_SILENT_MS < LOGIN_SILENT_MS,
              "a host doubts a member before a fresh login there goes ahead without the host");
static_assert(TAKEOVER_RELAY_MS < LOGIN_TIMEOUT_MS, "a silent member fails no login that resumes");
static_assert(TAKEOVER_WILL_MS > (int)SET_UNBEGUN_MS, "a will's write outwaits a lost sequencer");
static_assert(TAKEOVER_WILL_MS < LOGIN_ENDING_MS, "the will precedes the next connection");
static_assert(HANDOVER_RELEASE_MS < ROUTE_PARKED_MS, "refused messages outlast a failed handover");
static_assert(HANDOVER_LOST_RECEIVER_MS >= ORPHAN_RANK_MS, "the receiver's replica goes first");
static_assert(HANDOVER_ORPHANED_MS > LOST_OFFER_MS + 2000 && HANDOVER_ORPHANED_MS < ROUTE_PARKED_MS,
              "members get a lost receiver's listing before the sender's goes, and hints name it");
static_assert(HANDOVER_REPLICA_MS < HANDOVER_RELEASE_MS, "a missing replica fails no handover");
static_assert(3 * COPY_NOTICE_MS < HANDOVER_RELEASE_MS, "a slow replica fails no handover");
static_assert(HANDOVER_BROKEN_MS < HANDOVER_LISTED_MS, "a broken stream shortens the wait");
static_assert(HANDOVER_LISTED_MS < ROUTE_REFUSED_MS, "messages outlast a former host's listing");
static_assert(PEER_LOST_MS >= HANDOVER_LISTED_MS && PEER_LOST_MS >= LOGIN_ADOPTION_MS,
              "handovers and logins can look up when a member was lost");
static_assert(ORPHAN_RANKS_MAX * ORPHAN_RANK_MS < LOST_OFFER_MS && LOST_OFFER_MS < ROUTE_PARKED_MS,
              "the last replica adopts before publishers' nodes stop waiting for it");
static_assert(ORPHAN_RANKS_MAX * ORPHAN_RANK_MS < LOGIN_ADOPTION_MS,
              "the last replica adopts before a login opens another session");
static_assert(ORPHAN_RECENT_FILE_MS <= MARK_QUEUED_S * 1000,
              "merging a file whose marks have expired would repeat most of its messages");
static_assert(TOMBSTONE_MS > CENSUS_SILENT_MS,
              "a census notices a replica that has missed the end of its session");
static_assert(STALL_SUSPECTED_MS >= 3 * DURABLE_TICK_MS, "a late tick is no stall");
static_assert(SYNC_ANSWER_MS == BARRIER_WAIT_MS, "both give a silent member the same time");
static_assert(SYNC_REJOIN_MS == (int)SET_COLLECT_ALONE_MS, "topics and sessions rejoin together");
static_assert(SYNC_SETTLING_MS == ROUTE_PARKED_MS, "logins and messages await adoptions alike");
static_assert(ISOLATION_RECENT_MS < REPLICA_TIMEOUT_MS,
              "a contact that refutes the suspicion came after the members fell silent");
static_assert(ISOLATION_ANSWER_MS < LOGIN_TIMEOUT_MS, "a login outlasts the suspicion");
static_assert(PUSH_REFUSED_MS >= STATUS_PUBLISH_MS, "a refusal lasts until the next status");
static_assert(STATUS_PUBLISH_MS < PUSH_STATUS_MS && PUSH_STATUS_MS < REBALANCE_PLAN_MS,
              "a plan is made from statuses that include every push");
static_assert(LOST_PULL_MS == (int)SET_COLLECT_JOIN_MS, "a joiner awaits topics and shards alike");
static_assert(RETAINED_LATE_MS > (int)SET_REPLY_MS, "a write has its outcome by then");

/* Relations to failure detection. */
static_assert(ROUTING_LEASE_MS <= DETECTION_MIN_MS,
              "a node stops routing before others confirm subscriptions without it");
static_assert(STALL_SUSPECTED_MS <= DETECTION_MIN_MS,
              "a node notices each stall during which its sessions may have been adopted");
static_assert(LOGIN_DOUBT_MS >= DETECTION_TYPICAL_MS && LOGIN_TIMEOUT_MS > DETECTION_TYPICAL_MS,
              "a login outlasts the detection of a silent host");
static_assert(PAUSE_PARTITION_MS >= DETECTION_MAX_MS, "the nodes behind one cut count as one loss");
static_assert(PAUSE_REJOIN_MS >= DETECTION_RETURN_MS && SYNC_REJOIN_MS >= DETECTION_RETURN_MS &&
                  HANDOVER_REFUTATION_MS >= DETECTION_RETURN_MS,
              "a node that was wrongly declared dead returns before it is given up");

#endif
