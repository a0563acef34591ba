/* topics.h - topic calls: sends SET, REMOVE, KEEP and FETCH; receives TOPIC, DONE and TOPICS. */
#ifndef WEFT_CLIENT_LIB_API_TOPICS_H
#define WEFT_CLIENT_LIB_API_TOPICS_H

#include "client/lib/core/calls.h"
#include "proto/topic.h"

/* Sends a write in order with the others, and retries it if the program wants that. Fills in
 * slot_kind, and on_reply and timeout_ms unless they are set. Returns the errors of calls_send. */
enum weft_error topics_send_write(struct weft_client *client, struct call *call,
                                  weft_topic_result_fn *callback);

/* Releases a write's slot, then calls its callback. Fills in took_us. */
void topics_end_write(struct slot *slot, struct weft_topic_result *result);

/* Sends a FETCH. Returns the errors of calls_send. */
enum weft_error topics_fetch(struct weft_client *client, const struct topic_fetch *fields,
                             uint32_t timeout_ms, weft_topics_fn *callback, void *user);

/* End the call that a TOPIC or TOPICS answers. Drop the message if the call has ended. */
void topics_on_result(struct weft_client *client, const struct message *message);
void topics_on_fetched(struct weft_client *client, const struct message *message);

#endif
