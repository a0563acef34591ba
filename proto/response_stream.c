/* response_stream.c - field tables of streamed responses, and the iteration over their pieces. */
#include "proto/response_stream.h"

#include "proto/compiled.h"
#include "proto/request.h"

FIELDS(stream_data) = {
    FIELD(stream_data, 1, type, UINT, REQUIRED, UINT8_MAX),
    FIELD(stream_data, 2, offset, UINT, OPTIONAL, UINT64_MAX),
    FIELD(stream_data, 3, headers, GROUPS, OPTIONAL, UINT16_MAX),
};
SCHEMA_COMPILED(stream_data);

FIELDS(stream_ack) = {
    FIELD(stream_ack, 1, consumed, UINT, OPTIONAL, UINT64_MAX),
};
SCHEMA_COMPILED(stream_ack);

uint32_t response_stream_count(uint8_t type, struct span body)
{
    bool is_number = type == VALUE_INT64 || type == VALUE_DOUBLE;
    struct reader pieces;
    uint32_t count = 0;
    if (type < VALUE_JSON || type > VALUE_DOUBLE)
        return 0;
    reader_init(&pieces, body);
    for (; pieces.left > 0 && !pieces.is_bad; count++) {
        uint32_t bytes = reader_u32(&pieces);
        if (is_number && bytes != sizeof(uint64_t))
            return 0;
        (void)reader_span(&pieces, bytes);
    }
    return pieces.is_bad ? 0 : count;
}

bool response_stream_next(struct span *body, struct span *piece)
{
    struct reader pieces;
    if (body->bytes == 0)
        return false;
    reader_init(&pieces, *body);
    *piece = reader_span(&pieces, reader_u32(&pieces));
    *body = reader_rest(&pieces);
    return true;
}
