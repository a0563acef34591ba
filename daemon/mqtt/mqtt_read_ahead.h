/* mqtt_read_ahead.h - input that is read from a throttled client only to find its PINGREQ packets.
 * They are answered at once. All packets take effect later and in order, as if they had stayed in
 * the socket.
 * Memory: one block per read, counted in context->read_ahead_bytes. */
#ifndef WEFT_DAEMON_MQTT_MQTT_READ_AHEAD_H
#define WEFT_DAEMON_MQTT_MQTT_READ_AHEAD_H

#include "daemon/mqtt/mqtt_state.h"

/* Paho for Python has up to 20 messages in flight, of 1 MiB each by default. */
enum { MQTT_READ_AHEAD_BYTES_MAX = 32 * 1024 * 1024 };

enum mqtt_read_ahead_state : uint8_t {
    MQTT_READ_AHEAD_OFF, /* it has not begun, or no PINGREQ that needs an answer can follow */
    MQTT_READ_AHEAD_OPEN,
    MQTT_READ_AHEAD_FULL, /* by MQTT_READ_AHEAD_BYTES_MAX, or the client exceeds Receive Maximum */
};

/* Begins with what session->input holds, unless it has begun already or there is no memory. */
void mqtt_read_ahead_begin(struct mqtt_session *session);
void mqtt_read_ahead_clear(struct mqtt_session *session);

enum mqtt_read_ahead_state mqtt_read_ahead_state(const struct mqtt_session *session);

/* Appends input, split anywhere. Without memory, it ends the session. */
void mqtt_read_ahead_push(struct mqtt_session *session, struct span bytes);

/* Return the oldest piece of input (empty: none is left), and remove it. */
struct span mqtt_read_ahead_front(const struct mqtt_session *session);
void mqtt_read_ahead_pop(struct mqtt_session *session);

/* Returns whether the PINGREQ that takes effect now has been answered already. */
bool mqtt_read_ahead_take_ping(struct mqtt_session *session);

#endif
