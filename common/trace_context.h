/* trace_context.h - validates `traceparent` and `tracestate` by W3C Trace Context, where they pass
 * between the headers of HTTP and those of a request. They come from any caller.
 * Memory: the struct is fixed-size. */
#ifndef WEFT_COMMON_TRACE_CONTEXT_H
#define WEFT_COMMON_TRACE_CONTEXT_H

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

/* Reads the two HTTP headers by the same rules; repeated ones are joined by commas. A later version
 * of traceparent with further fields is reduced to version 00. */
void trace_context_parse(struct trace_context *trace, struct span parent, struct span state);

#endif
