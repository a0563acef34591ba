/* mqtt_message.h - translates a message's payload and properties to a value and headers, and back.
 *
 *     payload format -> :text      response topic   -> :reply, as a path
 *     content type   -> :type      correlation data -> :correlation
 *     user property  -> a header of its name, with a leading `:` doubled
 *
 * Payload bytes are never altered. */
#ifndef WEFT_DAEMON_MQTT_MQTT_MESSAGE_H
#define WEFT_DAEMON_MQTT_MQTT_MESSAGE_H

#include "daemon/base/bytebuf.h"
#include "daemon/mqtt/mqtt_packet.h"
#include "proto/emit.h"

enum { MQTT_MESSAGE_NUMBER_BYTES = 32 };

/* Fills in all of an EMIT but its path and key. Its headers point into `scratch`. Returns
 * MQTT_PROTOCOL_ERROR for an invalid response topic, or the reason to refuse the message.
 *   detects_type  labels the payload as JSON or a string if it is one; otherwise as binary */
enum mqtt_reason mqtt_message_to_emit(const struct mqtt_publish *publish, bool detects_type,
                                      struct bytebuf *scratch, struct emit *emit);

/* Appends the properties for a delivery's headers and expiry, at most 5 bytes more than twice its
 * headers. Headers that MQTT cannot represent are omitted. */
void mqtt_message_put_properties(const struct emit_delivery *delivery, struct writer *writer);

/* Returns the payload of a value: numbers as decimal text in `text`, all else unchanged. */
struct span mqtt_message_payload(unsigned type, struct span value,
                                 char text[MQTT_MESSAGE_NUMBER_BYTES]);

#endif
