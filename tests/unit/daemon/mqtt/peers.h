/* peers.h - the client and the core around one MQTT session, both played by the test.
 * Packets are written as text: hexadecimal bytes, and 'quoted' text, which "double quotes" prefix
 * with its length. */
#ifndef WEFT_TESTS_UNIT_DAEMON_MQTT_PEERS_H
#define WEFT_TESTS_UNIT_DAEMON_MQTT_PEERS_H

#include "daemon/mqtt/mqtt_session.h"
#include "proto/client.h"
#include "proto/emit.h"
#include "proto/kind.h"

extern struct mqtt_context peers_context;
extern struct mqtt_session *peers_session;

void mqtt_peers_init(void);
void mqtt_peers_clear(void);

/* Replaces the session by a new one, and discards all output. */
void peers_restart(void);

/* Returns the bytes of the text. They are valid for the next few calls. */
struct span peers_bytes(const char *text);

/* The same, with the remaining length inserted after the first byte. */
struct span peers_packet(const char *text);

/* Passes input to the session, and collects its output. */
void peers_write(struct span bytes);
void mqtt_peers_send(const char *packet);
void peers_answer(enum kind kind, uint64_t correlation, const struct schema *schema,
                  const void *fields, const char *body);
void peers_fail(uint64_t correlation, enum error code);
void peers_deliver(struct emit_delivery delivery, const char *value);

/* Passes a frame with one DELIVER that other sessions get too. */
void peers_deliver_shared(struct emit_delivery delivery, const char *value, uint64_t content);

/* Restarts, sends this CONNECT and accepts it. */
void peers_open(const char *connect);

#define PEERS_V311 "10 \"MQTT\" 04 02 003c \"id\""
#define PEERS_V5 "10 \"MQTT\" 05 02 003c 00 \"id\""

/* Consumes the next packet for the client, which must equal this one. */
void peers_expect(const char *packet);

/* Asserts that the session has ended, and that its last packet has this reason code. */
void peers_expect_end(enum mqtt_type type, enum mqtt_reason reason);

/* Consumes the next message for the core, which must be of this kind. schema may be NULL. */
struct message peers_take(enum kind kind, const struct schema *schema, void *fields);

bool peers_client_is_idle(void);
bool peers_core_is_idle(void);

#endif
