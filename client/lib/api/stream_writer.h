/* stream_writer.h - the handler's side of streamed responses (proto/response_stream.h). The state
 * is struct stream_writer of slot_table.h, and responses.c sends the end.
 * Memory: the request's slot owns its writer. */
#ifndef WEFT_CLIENT_LIB_API_STREAM_WRITER_H
#define WEFT_CLIENT_LIB_API_STREAM_WRITER_H

#include "client/weft_streams.h"
#include "proto/envelope.h"

/* Handles STREAM_ACK. */
void stream_writer_on_ack(struct weft_client *client, const struct message *message);

/* Notes that the session has resumed with lost messages, which may include ACKs and CANCELs. */
void stream_writer_on_gap(struct weft_client *client);

#endif
