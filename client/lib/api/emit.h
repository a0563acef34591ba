/* emit.h - emits messages: sends EMIT, receives EMITTED. */
#ifndef WEFT_CLIENT_LIB_API_EMIT_H
#define WEFT_CLIENT_LIB_API_EMIT_H

#include "client/lib/core/calls.h"
#include "client/weft_emit.h"
#include "proto/emit.h"

enum { EMIT_INLINE_HEADERS_BYTES = 512 }; /* typical headers need no allocation */

/* A validated message. It points into itself and at the caller's arguments. */
struct emit_draft {
    struct emit fields;
    struct span body;
    uint8_t *memory; /* of long headers; emit_clear_draft frees it */
    uint8_t number[8];
    uint8_t headers[EMIT_INLINE_HEADERS_BYTES];
};

/* Validates the arguments of weft_emit. After an error there is nothing to clear. */
enum weft_error emit_init_draft(const struct weft_client *client, struct emit_draft *draft,
                                const char *path, const struct weft_value *value,
                                const struct weft_emit_options *options);
void emit_clear_draft(struct emit_draft *draft);

/* Ends the call that an EMITTED answers. Drops the message if the call has ended. */
void emit_on_result(struct weft_client *client, const struct message *message);

/* Reports the refusal of a message without a callback. */
void emit_on_refusal(struct weft_client *client, const struct client_error *reply);

/* Records that messages of level 0 are dropped although no node has confirmed them. The first call
 * reports a hint. */
void emit_note_loss(struct weft_client *client);

#endif
