/* mqtt_requests.h - passes the core's requests to a device, and its answers back (mqtt.requests).
 *
 *     REQUEST  -> PUBLISH on its path, with MQTT_REQUESTS_RESPONSE_TOPIC and Correlation Data
 *     RESPONSE <- PUBLISH on that topic, with that Correlation Data
 *
 * Memory: none. The Correlation Data holds the core's number of the request. */
#ifndef WEFT_DAEMON_MQTT_MQTT_REQUESTS_H
#define WEFT_DAEMON_MQTT_MQTT_REQUESTS_H

#include "daemon/mqtt/mqtt_state.h"

#define MQTT_REQUESTS_RESPONSE_TOPIC "$weft/response"

/* Sets mqtt.requests for a context. The text must outlive it. */
void mqtt_requests_configure(struct mqtt_context *context, struct span selectors);

void mqtt_requests_on_request(struct mqtt_session *session, const struct message *message);

/* Returns whether a PUBLISH on this path is an answer. */
static inline bool mqtt_requests_is_answer(const struct mqtt_session *session, struct span path)
{
    return path.data[0] == '$' && session->context->request_selectors.bytes > 0 &&
           span_equal(path, span_text(MQTT_REQUESTS_RESPONSE_TOPIC));
}

/* Completes the request that a PUBLISH answers. Returns NULL, or why it is refused. */
const char *mqtt_requests_on_answer(struct mqtt_session *session, const struct emit *emit,
                                    struct span payload);

#endif
