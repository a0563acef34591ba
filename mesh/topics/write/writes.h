/* writes.h - routes SET and REMOVE to the topic's sequencer and reports the outcome.
 *
 *     SET from a local session
 *       this node is the sequencer -> sequencer_set -> AWAITS_PEER -> reply
 *       it must collect first      -> PARKED -> writes_unpark -> routed again
 *       another node is            -> FORWARDED -> OK -> AWAITS_LOG [-> AWAITS_OTHERS] -> reply
 *                                               -> error -> reply
 *                                               -> node lost, or 10 s -> OUTCOME_UNKNOWN
 *
 * A SET from a peer is executed, parked or returned, but never forwarded. For REMOVE see
 * removals.h. */
#ifndef WEFT_MESH_TOPICS_WRITE_WRITES_H
#define WEFT_MESH_TOPICS_WRITE_WRITES_H

#include "mesh/topics/write/pending_writes.h"

/* Handles a SET from a local session. On ERROR_OK the session receives TOPIC, now or later. */
enum error writes_set_from_session(struct topics *topics, struct session *session,
                                   const struct message *message);

#define WRITES_NO_TOKEN UINT64_MAX

/* Starts a valid SET of this node itself. With a token, the observer receives the result. */
void writes_set_own(struct topics *topics, struct topic_set *set, struct span value,
                    uint64_t token);

/* Handles a KEEP from a local session. On ERROR_OK the session receives DONE or ERROR. */
enum error writes_keep_from_session(struct topics *topics, struct session *session,
                                    const struct message *message);

/* Handles SET, REMOVE or TOPIC from a peer. An error is a protocol violation. */
enum error writes_from_node(struct topics *topics, struct log_writer *log_writer,
                            const struct message *message);

/* Retries the parked operations in order, after a collection or a change of members or links. */
void writes_unpark(struct topics *topics);

/* Continues all that waited for this log to advance beyond `before`. */
void writes_log_advanced(struct topics *topics, struct log_writer *log_writer, uint64_t before);

/* Handle the loss of a node, or of its link, before the link's queue is dropped. `is_permanent`:
 * the node left or was replaced by a new instance; otherwise it may be alive behind a partition. */
void writes_node_lost(struct topics *topics, uint64_t instance, bool is_permanent);
void writes_link_lost(struct topics *topics, uint64_t instance);

/* Fails this node's own writes that the link may have lost, so that their observer retries them. */
void writes_link_up(struct topics *topics, uint64_t instance);

void writes_session_ended(struct topics *topics, const struct session *session);
void writes_on_timer(struct deadline *due);

#endif
