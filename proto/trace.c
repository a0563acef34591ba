/* trace.c - the field table of trace rows. */
#include "proto/trace.h"

#include "proto/client.h"
#include "proto/field.h"
#include "proto/request.h"

FIELDS(trace_row) = {
    FIELD(trace_row, 1, event, TEXT, REQUIRED, NAME_BYTES_MAX),
    FIELD(trace_row, 2, at_ms, UINT, OPTIONAL, UINT64_MAX),
    FIELD(trace_row, 3, session, ID, OPTIONAL, 0),
    FIELD(trace_row, 4, principal, TEXT, OPTIONAL, PROPERTY_VALUE_BYTES_MAX),
    FIELD(trace_row, 5, name, TEXT, OPTIONAL, PROPERTY_VALUE_BYTES_MAX),
    FIELD(trace_row, 6, address, TEXT, OPTIONAL, PROPERTY_VALUE_BYTES_MAX),
    FIELD(trace_row, 7, transport, TEXT, OPTIONAL, PROPERTY_VALUE_BYTES_MAX),
    FIELD(trace_row, 8, path, TEXT, OPTIONAL, PATH_BYTES_MAX),
    FIELD(trace_row, 9, reason, TEXT, OPTIONAL, NAME_BYTES_MAX),
    FIELD(trace_row, 10, detail, TEXT, OPTIONAL, TEXT_BYTES_MAX),
    FIELD(trace_row, 11, group, TEXT, OPTIONAL, PATH_BYTES_MAX),
    FIELD(trace_row, 12, delivery, UINT, OPTIONAL, UINT8_MAX),
    FIELD(trace_row, 13, position, UINT, OPTIONAL, UINT64_MAX),
    FIELD(trace_row, 14, count, UINT, OPTIONAL, UINT64_MAX),
    FIELD(trace_row, 15, bytes, UINT, OPTIONAL, UINT64_MAX),
    FIELD(trace_row, 16, type, UINT, OPTIONAL, UINT8_MAX),
    FIELD(trace_row, 17, payload, BYTES, OPTIONAL, TRACE_PAYLOAD_BYTES_MAX),
    FIELD(trace_row, 18, cause, UINT, OPTIONAL, UINT8_MAX),
};
SCHEMA(trace_row);

const char *trace_reason_name(unsigned reason)
{
    switch (reason) {
    case CLOSE_REASON_NONE:
        return "";
#define DISCONNECT_CASE(number, name, text)                                                        \
    case (number):                                                                                 \
        return (text);
        DISCONNECT_REASON_LIST(DISCONNECT_CASE)
#undef DISCONNECT_CASE
    default:
        return error_close_reason_name(reason);
    }
}

struct span trace_host(struct span address)
{
    if (address.bytes > 0 && address.data[0] == '[') {
        address = span_of(address.data + 1, address.bytes - 1);
        return span_split(&address, ']');
    }
    struct span rest = address, host = span_split(&rest, ':');
    return rest.bytes > 0 && memchr(rest.data, ':', rest.bytes) != NULL ? address : host;
}
