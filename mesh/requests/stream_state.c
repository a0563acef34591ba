/* stream_state.c - allocates the state of streams, and decides whether one has ended properly. */
#include "mesh/requests/stream_state.h"

bool stream_state_open(struct context *context, struct inflight *inflight,
                       const struct request *request, struct span path)
{
    if (request->window == 0)
        return true;
    struct stream_state *stream =
        memory_new(&context->memory, MEMORY_TABLES, sizeof *stream + path.bytes);
    if (stream == nullptr)
        return false;
    stream->window = request->window;
    stream->gap_ms = request->gap_ms != 0 ? request->gap_ms : request->timeout_ms;
    stream->total_end_ns =
        request->total_ms == 0 ? UINT64_MAX : context->now_ns + request->total_ms * MS_NS;
    stream->path_bytes = (uint16_t)path.bytes;
    struct writer writer;
    writer_init(&writer, stream->path, path.bytes);
    writer_span(&writer, path);
    inflight->stream = stream;
    return true;
}

void stream_state_close(struct context *context, struct inflight *inflight)
{
    if (inflight->stream == nullptr)
        return;
    memory_free(&context->memory, MEMORY_TABLES, inflight->stream,
                sizeof *inflight->stream + inflight->stream->path_bytes);
    inflight->stream = nullptr;
}

enum error stream_state_check_end(const struct inflight *inflight, const struct response *response,
                                  struct span *text)
{
    bool is_local = inflight->ends[INFLIGHT_HANDLER].end_type == INFLIGHT_AT_SESSION;
    const struct stream_state *stream = inflight->stream;
    *text = response->message;
    if (stream == nullptr) {
        *text = span_text(STREAM_NOT_ASKED_FOR);
        return ERROR_HANDLER_ERROR;
    }
    switch (response->outcome) {
    case ERROR_OK:
        if (response->is_stream ? response->offset == stream->offset : stream->offset == 0)
            return ERROR_OK;
        *text = span_text(is_local ? "the handler's response does not continue its stream"
                                   : STREAM_PIECES_LOST);
        return is_local ? ERROR_HANDLER_ERROR : ERROR_HANDLER_LOST;
    case ERROR_HANDLER_ERROR:
    case ERROR_HANDLER_LOST:
    case ERROR_TIMEOUT:
    case ERROR_OUTCOME_UNKNOWN:
        return ERROR_OK;
    default: /* it would tell the caller that nothing was executed */
        if (stream->offset == 0)
            return ERROR_OK;
        return response->outcome == ERROR_REJECTED ? ERROR_HANDLER_ERROR : ERROR_HANDLER_LOST;
    }
}
