/* sequencer_takeover.h - sequencer failover: a node that may have gained paths first collects the
 * log heads of all members and pulls what it lacks. Writes to those paths are parked meanwhile.
 *
 *     state       next        when
 *     IDLE        JOINING     it has joined and has all logs; it writes its first entry
 *     JOINING     SERVING     it has reached the heads of every live member, or of half of them
 *                             after SET_COLLECT_JOIN_MS without progress
 *     SERVING     JOINING     a member appears before any is known to admit clients
 *     SERVING     FAILOVER    a serving member is lost, a lost one returns, a new one has served
 *                             without this node, or this node was declared dead; tentatively, for
 *                             up to SET_COLLECT_HALF_MS, when a node without peers meets one;
 *                             also tentatively, to end a suspension of grants
 *     FAILOVER    SERVING     as from JOINING, or after SET_COLLECT_ALONE_MS if no peer serves;
 *                             if members have only left, it has reached their final heads
 *     FAILOVER    CONFIRMING  after SET_COLLECT_HALF_MS, if half of the members have responded
 *     CONFIRMING  SERVING     those have responded again, or half of the members have after the
 *                             same time
 *     CONFIRMING  FAILOVER    as from SERVING
 *
 * A collection restarts when a member is lost or returns, and when it times out. Each member begins
 * as AWAITED and becomes ANSWERED with its response. On entering CONFIRMING, AWAITED members become
 * UNRESPONSIVE and ANSWERED ones AWAITED again.
 *
 * While views apply, collections still exchange limits, files and grants, but begin no era. */
#ifndef WEFT_MESH_TOPICS_WRITE_SEQUENCER_TAKEOVER_H
#define WEFT_MESH_TOPICS_WRITE_SEQUENCER_TAKEOVER_H

#include "mesh/topics/internal.h"

void sequencer_takeover_init(struct topics *topics);
void sequencer_takeover_clear(struct topics *topics);

/* Begin a collection. After a long stall a node considers all others dead until it has contacted
 * them, so if it was declared dead itself, the absence of live members does not end the
 * collection. */
void sequencer_takeover_member_lost(struct topics *topics, const struct log_writer *log_writer);
void sequencer_takeover_member_back(struct topics *topics);
void sequencer_takeover_declared_dead(struct topics *topics);
void sequencer_takeover_views_ended(struct topics *topics);

/* Handle a new member, and then each report of its log's head, before the entries are applied. If
 * it has served without this node, a collection begins. */
void sequencer_takeover_member_joined(struct topics *topics, struct log_writer *log_writer);
void sequencer_takeover_head_received(struct topics *topics, struct log_writer *log_writer);

/* Handles a former member's log that a peer has reported, but freed before it was pulled. All
 * members are queried again, because the collection would otherwise wait for it until it times
 * out. */
void sequencer_takeover_log_withdrawn(struct topics *topics, struct log_writer *dead);

/* Extends a joiner's collection for as long as a log that it needs keeps arriving. */
void sequencer_takeover_chunk_received(struct topics *topics, const struct log_writer *log_writer);

/* Returns whether clients may be admitted. With persistence, it first collects again if members
 * have joined since the last collection, because their files may hold newer topics. */
bool sequencer_takeover_open(struct topics *topics);

/* Writes SERVING, the first entry of this node's log, which makes it a sequencer. */
void sequencer_takeover_start_serving(struct topics *topics);

/* Ends a collection, if that has become possible. Called between inputs. */
void sequencer_takeover_advance(struct topics *topics);

/* Applies what a member's LOG_COLLECT reports of its file, before the answer. */
void sequencer_takeover_request_received(struct topics *topics, struct log_writer *log_writer,
                                         const struct log_collect *fields);

/* Handle LOG_GATHER and LOG_COLLECTED. An error is a protocol violation. */
enum error sequencer_takeover_gather_received(struct topics *topics, uint64_t sender,
                                              const struct message *message);
enum error sequencer_takeover_collected_received(struct topics *topics, uint64_t peer,
                                                 const struct message *message);

void sequencer_takeover_check(const struct topics *topics);

/* Handles the last chunk of a log. If a collection needed it, the heads are requested again. */
void sequencer_takeover_snapshot_ended(struct topics *topics, const struct log_writer *dead);

/* Repeats the first collection, on a node that admits no clients yet. */
void sequencer_takeover_join_again(struct topics *topics);

#endif
