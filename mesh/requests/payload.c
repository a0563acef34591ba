/* payload.c - copies a request's content into one block. */
#include "mesh/requests/payload.h"

static struct span copy_span(struct writer *writer, struct span span)
{
    struct span copy = span_of(writer->next, span.bytes);
    writer_span(writer, span);
    return copy;
}

struct payload payload_copy(const struct payload *payload, void *memory)
{
    struct payload copy = {.type = payload->type};
    struct writer writer;
    writer_init(&writer, memory, payload_bytes(payload));
    copy.path = copy_span(&writer, payload->path);
    copy.body = copy_span(&writer, payload->body);
    copy.properties = copy_span(&writer, payload->properties);
    copy.headers = copy_span(&writer, payload->headers);
    copy.affinity = copy_span(&writer, payload->affinity);
    return copy;
}

bool payload_detach(struct payload *payload, struct arena *scratch)
{
    void *memory = arena_new(scratch, payload_bytes(payload));
    if (memory != NULL)
        *payload = payload_copy(payload, memory);
    return memory != NULL;
}
