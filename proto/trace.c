/* trace.c - the field tables of trace rows and reports, and the header traceparent. */
#include "proto/trace.h"

#include "proto/client.h"
#include "proto/emit.h"
#include "proto/field.h"
#include "proto/hash.h"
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
    FIELD(trace_row, 19, request, UINT, OPTIONAL, UINT64_MAX),
    FIELD(trace_row, 20, traceparent, TEXT, OPTIONAL, TRACE_PARENT_BYTES),
    FIELD(trace_row, 21, worker, ID, OPTIONAL, 0),
    FIELD(trace_row, 22, worker_principal, TEXT, OPTIONAL, SERVED_TEXT_BYTES_MAX),
    FIELD(trace_row, 23, worker_name, TEXT, OPTIONAL, SERVED_TEXT_BYTES_MAX),
    FIELD(trace_row, 24, worker_node, TEXT, OPTIONAL, NAME_BYTES_MAX),
    FIELD(trace_row, 25, took_us, UINT, OPTIONAL, UINT64_MAX),
    FIELD(trace_row, 26, waited_us, UINT, OPTIONAL, UINT64_MAX),
    FIELD(trace_row, 27, travelled_us, UINT, OPTIONAL, UINT64_MAX),
    FIELD(trace_row, 28, ran_us, UINT, OPTIONAL, UINT64_MAX),
    FIELD(trace_row, 29, is_timed, BOOL, OPTIONAL, 0),
    FIELD(trace_row, 30, ahead, UINT, OPTIONAL, UINT32_MAX),
    FIELD(trace_row, 31, retries, UINT, OPTIONAL, UINT8_MAX),
};
SCHEMA(trace_row);

FIELDS(served) = {
    FIELD(served, 1, trace_key, UINT, OPTIONAL, UINT64_MAX),
    FIELD(served, 2, which, UINT, REQUIRED, UINT64_MAX),
    FIELD(served, 3, worker, ID, OPTIONAL, 0),
    FIELD(served, 4, principal, TEXT, OPTIONAL, SERVED_TEXT_BYTES_MAX),
    FIELD(served, 5, name, TEXT, OPTIONAL, SERVED_TEXT_BYTES_MAX),
    FIELD(served, 6, waited_us, UINT, OPTIONAL, UINT64_MAX),
    FIELD(served, 7, ran_us, UINT, OPTIONAL, UINT64_MAX),
    FIELD(served, 8, ahead, UINT, OPTIONAL, UINT32_MAX),
    FIELD(served, 9, is_correction, BOOL, OPTIONAL, 0),
};
SCHEMA(served);

uint64_t trace_request_id(uint64_t trace_key)
{
    return hash_mix(trace_key);
}

static int lower_case(uint8_t byte)
{
    return byte >= 'A' && byte <= 'Z' ? byte - 'A' + 'a' : byte;
}

bool trace_is_same_word(struct span a, struct span b)
{
    if (a.bytes != b.bytes)
        return false;
    for (size_t i = 0; i < a.bytes; i++) {
        if (lower_case(a.data[i]) != lower_case(b.data[i]))
            return false;
    }
    return true;
}

struct span trace_find_parent(struct span headers)
{
    const struct span name = span_text("traceparent");
    struct emit_header header;
    enum error error;
    while (headers.bytes > TRACE_PARENT_BYTES &&
           schema_group_next(&emit_header_schema, &headers, &header, &error)) {
        if (span_equal(header.name, name) || trace_is_same_word(header.name, name))
            return header.value.bytes == TRACE_PARENT_BYTES ? header.value : (struct span){};
    }
    return (struct span){};
}

bool trace_is_valid_parent(struct span text)
{
    /* Version, trace ID, parent ID and flags. An ID must not be zero. */
    static const char form[] = "xx-tttttttttttttttttttttttttttttttt-pppppppppppppppp-xx";
    static_assert(sizeof form == TRACE_PARENT_BYTES + 1, "it has the standard's length");
    bool has_trace = false, has_parent = false;
    if (text.bytes != TRACE_PARENT_BYTES || memcmp(text.data, "ff", 2) == 0)
        return false;
    for (size_t i = 0; i < text.bytes; i++) {
        uint8_t byte = text.data[i];
        bool is_digit = (byte >= '0' && byte <= '9') || (byte >= 'a' && byte <= 'f');
        if (form[i] == '-' ? byte != '-' : !is_digit)
            return false;
        has_trace |= form[i] == 't' && byte != '0';
        has_parent |= form[i] == 'p' && byte != '0';
    }
    return has_trace && has_parent;
}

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
