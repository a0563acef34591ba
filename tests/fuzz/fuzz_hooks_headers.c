/* fuzz_hooks_headers.c - fuzzes the parser of a server's response envelope. Whatever a server
 * returns as an envelope has a valid value, and no header in it, if it came from a caller, would
 * put more than printable ASCII into an HTTP request. */
#include <stdlib.h>

#include "client/hooks/envelope_body.h"
#include "common/trace_context.h"
#include "proto/emit.h"
#include "proto/request.h"
#include "proto/value.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_printable(const char *text)
{
    for (; *text != '\0'; text++) {
        if ((uint8_t)*text < ' ' || (uint8_t)*text > '~')
            abort();
    }
}

static void check_trace(const struct envelope_body *envelope)
{
    static uint8_t groups[EMIT_HEADERS_BYTES_MAX];
    struct trace_context trace;
    struct writer writer;
    writer_init(&writer, groups, sizeof groups);
    for (size_t i = 0; i < envelope->headers_count; i++) {
        const struct weft_header *given = &envelope->headers[i];
        const struct emit_header header = {.name = span_of(given->name.data, given->name.bytes),
                                           .value = span_of(given->value.data, given->value.bytes)};
        if (header.name.bytes + header.value.bytes + 64 <= writer.left)
            schema_group_encode(&emit_header_schema, &header, &writer);
    }
    trace_context_read(&trace, span_of(groups, sizeof groups - writer.left));
    check_printable(trace.parent);
    check_printable(trace.state);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct envelope_body envelope;
    if (envelope_body_parse(&envelope, span_of(data, size)) == NULL) {
        struct span value = span_of(envelope.value.data, envelope.value.bytes);
        if (envelope.value.type == WEFT_JSON && value_validate(VALUE_JSON, value) != NULL)
            abort();
        check_trace(&envelope);
    }
    envelope_body_clear(&envelope);
    return 0;
}
