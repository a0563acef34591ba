/* mqtt_output.h - appends to a session's two outputs, and ends the session. Without memory, output
 * is lost and the buffer is marked; mqtt_session.c then ends the session. */
#ifndef WEFT_DAEMON_MQTT_MQTT_OUTPUT_H
#define WEFT_DAEMON_MQTT_MQTT_OUTPUT_H

#include "daemon/mqtt/mqtt_state.h"
#include "proto/kind.h"

/* A message for the core. */
struct mqtt_native {
    enum kind kind;
    bool wants_answer;
    uint8_t flags; /* besides MESSAGE_WANTS_ANSWER */
    uint64_t correlation;
    const struct schema *schema;
    const void *fields;
    struct span body;
};

static inline uint64_t mqtt_output_call(enum mqtt_call call, uint64_t serial)
{
    return serial << MQTT_CALL_BITS | call;
}

/* Returns a writer for up to so many bytes at the end of a buffer. It is bad without memory. */
static inline struct writer mqtt_output_begin(struct bytebuf *buffer, size_t bytes)
{
    if (buffer->capacity - buffer->bytes < bytes && !bytebuf_reserve(buffer, buffer->bytes + bytes))
        return (struct writer){.is_bad = true};
    return (struct writer){.next = (uint8_t *)buffer->data + buffer->bytes, .left = bytes};
}

/* Adds what was written to the buffer. */
static inline void mqtt_output_commit(struct bytebuf *buffer, const struct writer *writer)
{
    if (writer->is_bad)
        buffer->has_failed = true;
    else
        buffer->bytes = (size_t)(writer->next - (uint8_t *)buffer->data);
}

/* Returns false, and sends nothing, if the message is too large for the core. */
bool mqtt_output_to_core(struct mqtt_session *session, const struct mqtt_native *message);

/* Acknowledges a delivery. Consecutive positions share one ACK, until mqtt_output_flush_acks. */
void mqtt_output_settle(struct mqtt_session *session, uint64_t position);
void mqtt_output_flush_acks(struct mqtt_session *session);

void mqtt_output_ack(struct mqtt_session *session, enum mqtt_type type, struct mqtt_ack ack);
void mqtt_output_pingresp(struct mqtt_session *session);

/* Reports a refusal or a drop that the core does not see; `event` is one of proto/trace.h. */
void mqtt_output_trace(struct mqtt_session *session, const char *event, struct span path,
                       const char *reason, const char *why);

/* Ends the session with CONNACK or DISCONNECT, as far as the client's version has a code for it. */
void mqtt_output_end(struct mqtt_session *session, enum mqtt_reason reason, struct span why);

/* The same for a client that has violated the protocol or a limit; it is counted and reported. */
void mqtt_output_fail(struct mqtt_session *session, enum mqtt_reason reason, const char *why);

#endif
