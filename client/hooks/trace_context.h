/* trace_context.h - turns a request's `traceparent` and `tracestate` into HTTP headers, if they are
 * valid by W3C Trace Context. They come from any caller, and the signature does not cover them.
 * Memory: the struct is fixed-size. */
#ifndef WEFT_CLIENT_HOOKS_TRACE_CONTEXT_H
#define WEFT_CLIENT_HOOKS_TRACE_CONTEXT_H

#include "proto/span.h"

enum {
    TRACE_CONTEXT_PARENT_BYTES = 55,
    TRACE_CONTEXT_STATE_BYTES_MAX = 512, /* what the standard asks every receiver to pass on */
};

/* Printable ASCII. An empty text is not sent. */
struct trace_context {
    char parent[TRACE_CONTEXT_PARENT_BYTES + 1];
    char state[TRACE_CONTEXT_STATE_BYTES_MAX + 1];
};

/* Reads a request's headers, which are groups of emit_header. An invalid or repeated traceparent
 * leaves both texts empty. Several tracestate headers are joined, and omitted if one is invalid. */
void trace_context_read(struct trace_context *trace, struct span headers);

#endif
