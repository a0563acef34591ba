/* stream_state.h - what a node knows about a request whose caller takes a streamed response
 * (proto/response_stream.h). The caller's node and the handler's node each have this state.
 * Memory: about 100 bytes and the path, in MEMORY_TABLES, for as long as the request's entry. */
#ifndef WEFT_MESH_REQUESTS_STREAM_STATE_H
#define WEFT_MESH_REQUESTS_STREAM_STATE_H

#include "mesh/requests/inflight.h"

#define STREAM_NOT_ASKED_FOR "the handler streams its response; call it with stream()"
#define STREAM_NO_MEMORY "the node has no memory for a further stream; try again"
#define STREAM_PIECES_LOST "pieces were lost between the handler and its caller"

/* passed <= granted <= offset */
struct stream_state {
    uint32_t window, gap_ms;
    uint64_t offset;     /* of the next STREAM_DATA */
    uint64_t granted;    /* what the caller has consumed, in steps of a quarter window or more */
    uint64_t passed;     /* the last value of `granted` that was sent toward the handler */
    uint64_t first_ns;   /* when its first piece has passed */
    uint64_t gap_end_ns; /* when the next piece is overdue, if the window has room */
    uint64_t absent_ns;  /* since when its local caller is known to be disconnected; 0: it is not */
    uint64_t total_end_ns; /* UINT64_MAX: no limit */
    uint64_t last_held;    /* its newest message in a backlog (stream_backlog.h); 0: none yet */
    uint16_t path_bytes;
    uint16_t registered_bytes; /* of the path at which a local handler serves it */
    uint8_t path[] __attribute__((counted_by(path_bytes)));
};

/* Gives a new entry its state, if the request has a window. Returns false without memory. */
bool stream_state_open(struct context *context, struct inflight *inflight,
                       const struct request *request, struct span path);
void stream_state_close(struct context *context, struct inflight *inflight);

/* Returns whether a piece of the request's response has passed this node. */
static inline bool stream_state_has_begun(const struct inflight *inflight)
{
    return inflight->stream != nullptr && inflight->stream->offset > 0;
}

/* Returns when the response began, for a request that ends now. A stream's length would distort the
 * latency of its path, because it depends on the amount of data and on the caller's pace. */
static inline uint64_t stream_state_answered_ns(const struct inflight *inflight, uint64_t now_ns)
{
    return stream_state_has_begun(inflight) ? inflight->stream->first_ns : now_ns;
}

/* Checks a RESPONSE against the pieces before it. Returns ERROR_OK if it may be relayed. Otherwise
 * the request must end with the returned outcome, and with *text. */
enum error stream_state_check_end(const struct inflight *inflight, const struct response *response,
                                  struct span *text);

#endif
