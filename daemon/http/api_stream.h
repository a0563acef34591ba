/* api_stream.h - renders a streamed response (proto/response_stream.h) as the body of an HTTP
 * response: one line of JSON per piece and one for the end, or with `raw` only the pieces' bytes.
 * Memory: the output that was not taken, at most a window and one piece. It is charged to
 * held_output.h, which closes the slowest readers when its budget runs out. */
#ifndef WEFT_DAEMON_HTTP_API_STREAM_H
#define WEFT_DAEMON_HTTP_API_STREAM_H

#include "daemon/http/api_routes.h"

/* Initially zeroed. */
struct api_stream {
    struct bytebuf output;
    uint64_t pieces;
    uint64_t offset, taken, acknowledged; /* in descending order */
    bool is_incomplete;                   /* it has failed after its first piece */
};

static inline bool api_stream_is_wanted(const struct api_params *params)
{
    return params->stream || params->raw;
}

/* Sets the fields with which a request asks for a stream. Returns NULL, or what is wrong. */
const char *api_stream_encode(const struct api_params *params, struct request *request);

/* Add a STREAM_DATA, and a RESPONSE with ERROR_OK. They return false, and add nothing, if it does
 * not continue the stream. */
bool api_stream_add(struct api_stream *stream, const struct api_params *params,
                    const struct message *message);
bool api_stream_complete(struct api_stream *stream, const struct api_params *params,
                         const struct message *message);

/* Ends a stream that has a piece with an error. */
void api_stream_fail(struct api_stream *stream, const struct api_params *params,
                     const struct api_error *error);

/* Removes the output so far. The caller frees it with api_stream_free. */
struct bytebuf api_stream_take(struct api_stream *stream);
void api_stream_free(struct bytebuf *output);

#endif
