/* message_tap.h - counts the messages of clients, and turns them into trace events. Outgoing ones
 * are read from the finished frame, so a trace shows what was really sent, whichever queue or batch
 * it went through. Only kinds that carry no credentials are decoded. */
#ifndef WEFT_MESH_SESSIONS_MESSAGE_TAP_H
#define WEFT_MESH_SESSIONS_MESSAGE_TAP_H

#include "mesh/sessions/client_events.h"
#include "mesh/sessions/rate_limits.h"
#include "proto/kind.h"

void message_tap_trace(struct sessions *sessions, const struct session *session,
                       const struct message *message);

/* Takes note of a message from a client, whether or not it will be accepted. `packed` is the number
 * of requests in it if it is a pack. */
static inline void message_tap_received(struct sessions *sessions, struct session *session,
                                        const struct message *message, uint32_t packed)
{
    unsigned kind = message->kind;
    session->rate.now.calls += kind == KIND_REQUESTS ? packed : rate_limits_is_call[kind];
    if (kind != KIND_PONG && kind != KIND_CREDIT) /* a front end sends these for a silent client */
        session->stats.active_ms = sessions->context->wall_ms;
    if (kind == KIND_REQUEST || kind == KIND_REQUESTS || kind == KIND_RESPONSE ||
        kind == KIND_RESPONSES || kind == KIND_DECISION)
        session->stats.requested_ms = (uint32_t)sessions->context->wall_ms;
    if (client_events_are_traced(sessions))
        message_tap_trace(sessions, session, message);
}

/* While a trace is active, call the first with each output, and the second with each frame that
 * was written, or NULL. */
void message_tap_output(struct sessions *sessions, struct mesh_output *output);
void message_tap_frame(struct sessions *sessions, const void *frame);

#endif
