/* collect_requests.h - decides whom a collection asks, and when. A large cluster asks a collector
 * first (collector.h), and then only the members that its result omits:
 *
 *     BATCHING --> DELEGATED --result--> DIRECT
 *         \             \--two silent collectors--> DIRECT
 *          \--a small cluster, or this node is the collector--> DIRECT
 *
 * A member has one request outstanding, even if the collection restarts meanwhile. */
#ifndef WEFT_MESH_TOPICS_WRITE_COLLECT_REQUESTS_H
#define WEFT_MESH_TOPICS_WRITE_COLLECT_REQUESTS_H

#include "mesh/topics/internal.h"

/* Begins a round of requests, to which no earlier answer belongs. None is sent for delay_ms. */
void collect_requests_begin(struct topics *topics, uint32_t delay_ms);

/* Sends the requests that are due, and sets the collection's timer. */
void collect_requests_send(struct topics *topics);

/* Asks a member again at once if its answer is needed, because its last request was answered for an
 * earlier round, or may have been lost. */
void collect_requests_repeat(struct topics *topics, struct log_writer *member);

/* Records the arrival of a collector's result. Returns whether it belongs to the current round. */
bool collect_requests_take_result(struct topics *topics, struct log_writer *collector,
                                  uint64_t correlation);

/* Restarts the wait for the remaining members. While answers keep arriving, a timeout would only
 * make the collection ask the same members again. */
void collect_requests_note_progress(struct topics *topics);

#endif
