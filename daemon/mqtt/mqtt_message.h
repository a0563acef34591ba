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
#include "proto/client.h"
#include "proto/emit.h"

#define MQTT_MESSAGE_REPLY ":reply"
#define MQTT_MESSAGE_CORRELATION ":correlation"

/* The user properties of a response that is an error. */
#define MQTT_MESSAGE_ERROR "weft-error"
#define MQTT_MESSAGE_ERROR_TEXT "weft-message"
#define MQTT_MESSAGE_APP_CODE "weft-app-code"

/* The user property with the number of messages that a client has missed. It is never forwarded. */
#define MQTT_MESSAGE_MISSED "weft-missed"

enum { MQTT_MESSAGE_NUMBER_BYTES = 32 };

/* Which payloads are binary (mqtt.payloads). The others are JSON or a string if they are one. */
enum mqtt_payloads {
    MQTT_PAYLOADS_AUTO,         /* those of the type application/octet-stream */
    MQTT_PAYLOADS_CONTENT_TYPE, /* those with any Content Type that is not text */
    MQTT_PAYLOADS_BINARY,       /* all */
};

/* Fills in all of an EMIT but its path and key. Its headers point into `scratch`. Returns
 * MQTT_PROTOCOL_ERROR for an invalid response topic, or the reason to refuse the message. */
enum mqtt_reason mqtt_message_to_emit(const struct mqtt_publish *publish,
                                      enum mqtt_payloads payloads, struct bytebuf *scratch,
                                      struct emit *emit);

/* Finds the first header of that name. If there is none, returns false with an empty *value. */
bool mqtt_message_find_header(struct span headers, const char *name, struct span *value);
void mqtt_message_add_header(struct writer *writer, const char *name, struct span value);

/* Copies the headers that a request or a response can have, which are the user properties without
 * a reserved name. Returns none if they and the payload exceed bytes_max.
 *   copy  has space for all headers, and may be where they are */
struct span mqtt_message_user_headers(struct span headers, struct span payload, size_t bytes_max,
                                      uint8_t *copy);

/* Copies UTF-8 text of at most TEXT_BYTES_MAX bytes, with a space for each control character,
 * noncharacter and U+FEFF. libmosquitto disconnects if a string has one of the first two, even a
 * line break, and Paho for Python stops at U+FEFF in a property. */
struct span mqtt_message_clean_text(struct span text, uint8_t copy[TEXT_BYTES_MAX]);

/* Appends the properties for a delivery's headers and expiry, at most 5 bytes more than twice its
 * headers. It omits those that MQTT cannot represent, or mqtt_message_clean_text would change. */
void mqtt_message_put_properties(const struct emit_delivery *delivery, struct writer *writer);

/* Appends the headers of a request or a response as user properties, at most twice their size. It
 * omits reserved names, and text that mqtt_message_clean_text would change. */
void mqtt_message_put_user_properties(struct span headers, struct writer *writer);

/* Returns the payload of a value: numbers as decimal text in `text`, all else unchanged. */
struct span mqtt_message_payload(unsigned type, struct span value,
                                 char text[MQTT_MESSAGE_NUMBER_BYTES]);

#endif
