/* mqtt_calls.h - lets a device call handlers (mqtt.calls).
 *
 *     PUBLISH with a Response Topic        -> REQUEST
 *     PUBLISH on it, to this client alone  <- RESPONSE
 *     nothing, as it is not subscribed     <- ERROR, unless the PUBLISH has DUP
 *
 * Memory: a block for each open call, with its Response Topic and Correlation Data. */
#ifndef WEFT_DAEMON_MQTT_MQTT_CALLS_H
#define WEFT_DAEMON_MQTT_MQTT_CALLS_H

#include "daemon/mqtt/mqtt_state.h"

enum { MQTT_CALLS_MAX = 1024, MQTT_CALLS_BYTES_MAX = 256 * 1024 }; /* per connection */

/* Sends the request for a PUBLISH that has a Response Topic. Returns NULL, or which limit it has
 * met; the device then gets OVERLOADED as its response.
 *   reply  the correlation of the packet's acknowledgement */
const char *mqtt_calls_begin(struct mqtt_session *session, const struct emit *emit,
                             const struct mqtt_publish *publish, uint64_t reply);

/* Ends a call, and publishes its response. */
void mqtt_calls_on_response(struct mqtt_session *session, const struct message *message);

/* Ends a call that the core has refused. Returns its `reply`; 0 if there is no such call. */
uint64_t mqtt_calls_on_refusal(struct mqtt_session *session, uint64_t correlation);

void mqtt_calls_clear(struct mqtt_session *session);

#endif
