/* publish.h - validates, authorizes and accepts EMIT, and applies backpressure to publishers. */
#ifndef WEFT_MESH_EMIT_PUBLISH_PUBLISH_H
#define WEFT_MESH_EMIT_PUBLISH_PUBLISH_H

#include "mesh/emit/state.h"

/* Handles EMIT. Returns an error if it is malformed; any other failure is answered. */
enum error publish_from_session(struct emitter *emitter, struct session *session,
                                const struct message *message);

/* Records the refusal of a message. If its client may resend it, those that were queued behind it
 * are refused too, so that they cannot overtake it. */
void publish_fence(struct emitter *emitter, struct session *session, const struct emit *refused,
                   enum error code);

/* Returns whether an EMIT should stay in the backlog after waited_ns. */
bool publish_must_wait(struct emitter *emitter, const struct message *message, uint64_t waited_ns);

/* Validates a message and parses its path in place. Returns NULL, or an error message and *code. */
const char *publish_validate(struct emit *emit, struct span value, enum error *code);

/* Emits on behalf of a session, which may have ended but still has its permissions. The message
 * passes through the window at any level, even if that is full. After ERROR_OK,
 * hooks.on_finished reports the outcome with the token, which is not 0; otherwise nothing was
 * delivered. */
enum error publish_internal(struct emitter *emitter, const struct session *session,
                            const struct emit *emit, struct span value, uint64_t token);

/* Returns whether an EMIT has level 0, which bypasses the window, and must wait for an earlier
 * message of its publisher that has not left this node yet. */
bool publish_would_overtake(const struct emitter *emitter, const struct recipient *publisher,
                            const struct message *message, uint64_t waited_ns);

#endif
