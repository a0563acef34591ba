/* missing_topics.h - notifies one handler in the cluster when a session subscribes to a selector
 * that matches no topic: that of the longest path at or above the selector's literal prefix,
 * preferably local. The handler's node coalesces notices of the same selector within 1 s.
 * While the handler's queue is half full, the subscription waits at its own node. It is reported
 * later if it still exists and still lacks its topic. The same happens while the handler moves
 * (moving_handlers.h), when the handler that was notified is lost, and while there is no handler or
 * the subscriber may not read.
 * Memory: a fixed table of MISSING_MAX selectors, touched as used, and a record in MEMORY_TABLES
 * for each handler that subscriptions wait for or were reported to. */
#ifndef WEFT_MESH_REQUESTS_MISSING_TOPICS_H
#define WEFT_MESH_REQUESTS_MISSING_TOPICS_H

#include "mesh/requests/requests.h"

/* Beyond this the oldest selector is evicted: its notice may be repeated, and its count is lost. */
enum { MISSING_MAX = 1024 };

#define MISSING_QUIET_NS (UINT64_C(1000) * 1000000)

struct missing_topics *missing_topics_new(struct requests *requests); /* NULL: no memory */
void missing_topics_destroy(struct missing_topics **missing);

/* Reports the subscriptions whose last topic has ended with its session. Any session counts,
 * because a node that has restarted cannot know which ones were handlers. Call it periodically
 * while topics have owners, and once afterwards. */
void missing_topics_report_orphaned(struct requests *requests);

/* Notifies a handler of a local session's selector, normalized by selector_parse, as soon as
 * there is one, and the session may read something that the selector can match. */
void missing_topics_subscribed(struct requests *requests, const struct session *subscriber,
                               struct span selector);

/* Schedules another attempt for the subscriptions that could not be reported. Call it when
 * permissions change or a member joins; new registrations are detected without it. O(1). */
void missing_topics_review(struct requests *requests);

/* Takes the unsent notices from a handler that has ended, stalled or lost its connection, if
 * another one is connected. Their subscriptions are then reported again. Counts and logs the
 * notices that end with the handler. O(queued messages). */
void missing_topics_handler_lost(struct requests *requests, struct session *handler);

/* Handles MISSING_TOPIC from the subscriber's node, or one that the handler's node has returned. An
 * error is a protocol violation. */
enum error missing_topics_from_node(struct requests *requests, const struct node *node,
                                    const struct message *message);

#endif
