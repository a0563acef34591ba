/* emitters.h - lets tests emit and subscribe in the cluster of cluster.h, and describes what each
 * client has received. */
#ifndef WEFT_TESTS_UNIT_MESH_EMIT_EMITTERS_H
#define WEFT_TESTS_UNIT_MESH_EMIT_EMITTERS_H

#include <criterion/criterion.h>

#include "proto/emit.h"
#include "tests/unit/mesh/topics/pubsub.h"

#define EXPECT(client, text)                                                                       \
    do {                                                                                           \
        const char *received = emitters_received(client);                                          \
        cr_assert_str_eq(received, text, "%s", received);                                          \
    } while (0)

/* Emit a string, or subscribe, with the designated fields of struct emit or struct subscription. */
#define EMIT(client, path_, value, ...)                                                            \
    emitters_emit(client, (struct emit){.path = span_text(path_), __VA_ARGS__}, value)
#define SUBSCRIBE(client, selector_, ...)                                                          \
    emitters_subscribe(client, (struct subscription){.selector = span_text(selector_), __VA_ARGS__})

/* Opens a session with the window, reconnect_ms and so on of `hello`. */
uint32_t emitters_open_as(uint32_t node, struct client_hello hello);
uint32_t emitters_open(uint32_t node);

/* Sends EMIT, and lets no time pass. */
void emitters_emit(uint32_t client, struct emit emit, const char *value);

/* Sends a SUBSCRIBE with `emitted`. emitters_subscribe also waits for DONE, and removes it from
 * what the client has received. */
void emitters_request(uint32_t client, enum kind kind, struct subscription subscription);
void emitters_subscribe(uint32_t client, struct subscription subscription);

/* Sends an ACK that wants no answer. */
void emitters_ack(uint32_t client, struct emit_ack ack);

/* Returns and forgets what the client has received, as words:
 *
 *     path=value         DELIVER, /LEVEL@POSITION, +replay, +again, +group, +retained, +headers
 *     stub@POSITION      DELIVER of a stub
 *     path:=value        UPDATE; then +emitted
 *     path-COUNT         MISSED
 *     ok, ok-DROPPED     EMITTED
 *     done, end, gone    DONE, SNAPSHOTS_SENT, UNSUBSCRIBED
 *     NAME               ERROR */
const char *emitters_received(uint32_t client);

#endif
