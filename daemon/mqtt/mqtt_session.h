/* mqtt_session.h - the server side of one MQTT 3.1, 3.1.1 or 5 connection, as a translator between
 * MQTT packets and the frames of a native client. It has no I/O, threads or clocks.
 *
 *     NEW --CONNECT--> CONNECTING --WELCOME--> OPEN --DISCONNECT, GOODBYE, an error--> ENDED
 *
 * After each call, the driver
 *     1. sends context->to_core to the core as one frame, unless it is empty,
 *     2. writes context->to_client to the client,
 *     3. sets `bytes` of both to 0, and
 *     4. if the state is MQTT_ENDED, closes the connections to both and destroys the session.
 * If the client's connection is lost, it closes the one to the core, which then fires the will.
 *
 * Memory: a session is one block, plus its incomplete packet, unanswered calls, aliases and the
 * subscriptions that have an identifier or Retain As Published. */
#ifndef WEFT_DAEMON_MQTT_MQTT_SESSION_H
#define WEFT_DAEMON_MQTT_MQTT_SESSION_H

#include "daemon/mqtt/mqtt_state.h"

/* random: unpredictable; it names a client that has no identifier. Returns NULL without memory. */
struct mqtt_session *mqtt_session_new(struct mqtt_context *context, struct session_id random);
void mqtt_session_destroy(struct mqtt_session **session);

/* Handles bytes from the client, split anywhere. What cannot be handled yet is buffered. */
void mqtt_session_from_client(struct mqtt_session *session, struct span bytes);

/* Handles a frame from the core, and then buffered input.
 *   content  frames with the same nonzero number have the same bytes, and are translated once */
void mqtt_session_from_core(struct mqtt_session *session, struct span frame, uint64_t content);

/* Returns whether the driver should read from the client. While it is false, the session waits for
 * the core, and the keepalive timer must not expire. */
bool mqtt_session_wants_input(const struct mqtt_session *session);

/* Lets buffered PUBLISH packets proceed without SUBACK. Call it when session->is_held has lasted
 * too long. Later ones do not wait either, until the overdue subscriptions are answered. */
void mqtt_session_release_hold(struct mqtt_session *session);

/* Returns whether the session awaits CONNACK, and its client has sent nothing since CONNECT that
 * would have to take effect if the connection ended now. */
bool mqtt_session_is_only_waiting(const struct mqtt_session *session);

/* Ends the session from the server's side, for example with MQTT_KEEP_ALIVE_TIMEOUT after 1.5 times
 * session->keepalive_s without input. */
void mqtt_session_close(struct mqtt_session *session, enum mqtt_reason reason, const char *why);

/* Publishes context->stats under $SYS, if the client has subscribed and may view them. */
void mqtt_session_publish_stats(struct mqtt_session *session);

/* Keeps the core from timing the session out. Call it while the core's frames, and with them its
 * PING, wait for a slow client. */
void mqtt_session_keep_alive(struct mqtt_session *session);

/* Answers session->input_ping, which the core sends before a takeover. Call it once the session
 * wants input and has been given all that has arrived from the client. */
void mqtt_session_confirm_input(struct mqtt_session *session);

/* Begins to answer the PINGREQ packets of an open session that wants no input. The driver may then
 * read on while mqtt_read_ahead_state allows it. */
void mqtt_session_read_ahead(struct mqtt_session *session);

/* Sends PINGRESP for a PINGREQ that may be waiting behind input which cannot be read yet. */
void mqtt_session_answer_unread_ping(struct mqtt_session *session);

/* Frees the buffers of a context that has no sessions left. */
void mqtt_session_clear_context(struct mqtt_context *context);

#endif
