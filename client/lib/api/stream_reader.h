/* stream_reader.h - the caller's side of streamed responses (proto/response_stream.h).
 *
 *     BACKOFF <-> SENT -> RECEIVING -> ENDED
 *
 * BACKOFF is the pause between two attempts of wait_ms. Every state can lead to ENDED, in which the
 * outcome is known but follows the pieces that wait for a paused program. A stream keeps one slot,
 * and thus one number, until its end callback.
 * Memory: the client owns its streams. Those of a destroyed client live until it is freed, because
 * the running callback may still read a piece. */
#ifndef WEFT_CLIENT_LIB_API_STREAM_READER_H
#define WEFT_CLIENT_LIB_API_STREAM_READER_H

#include "client/weft_streams.h"
#include "common/list.h"
#include "proto/envelope.h"

struct stream_readers {
    struct list all;
    struct list ready; /* those with callbacks to run in the next poll */
};

/* Handles STREAM_DATA. */
void stream_reader_on_data(struct weft_client *client, const struct message *message);

/* Handles the RESPONSE of a stream. Returns false if there is no stream of that number. */
bool stream_reader_on_response(struct weft_client *client, const struct message *message);

/* Notes that the session has resumed with lost messages, which may include the end of a stream. */
void stream_reader_on_gap(struct weft_client *client);

/* Runs the callbacks of the streams that were resumed or cancelled. */
void stream_reader_poll(struct weft_client *client);

/* Cancels the streams with this end callback, which is then not called. */
void stream_reader_abandon(struct weft_client *client, weft_stream_result_fn *end);

/* Frees all streams, without callbacks. */
void stream_reader_clear(struct stream_readers *readers);

#endif
