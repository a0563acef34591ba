/* emit.c - field tables of the client messages for emitted messages. */
#include "proto/emit.h"

#include "proto/client.h"
#include "proto/compiled.h"

FIELDS(emit) = {
    FIELD(emit, 1, path, TEXT, REQUIRED, PATH_BYTES_MAX),
    FIELD(emit, 2, type, UINT, REQUIRED, UINT8_MAX),
    FIELD(emit, 3, headers, GROUPS, OPTIONAL, UINT16_MAX),
    FIELD(emit, 4, delivery, UINT, OPTIONAL, UINT8_MAX),
    FIELD(emit, 5, key, UINT, OPTIONAL, UINT64_MAX),
    FIELD(emit, 6, ttl_ms, UINT, OPTIONAL, UINT64_MAX),
    FIELD(emit, 7, retain, BOOL, OPTIONAL, 0),
    FIELD(emit, 8, clears, BOOL, OPTIONAL, 0),
    FIELD(emit, 9, is_first, BOOL, OPTIONAL, 0),
    FIELD(emit, 12, with_sender, BOOL, OPTIONAL, 0),
    FIELD(emit, 13, seq, UINT, OPTIONAL, UINT64_MAX),
    FIELD(emit, 14, after, UINT, OPTIONAL, UINT64_MAX),
};
SCHEMA_COMPILED(emit); /* each emitted message */

FIELDS(emit_header) = {
    FIELD(emit_header, 1, name, TEXT, OPTIONAL, EMIT_HEADERS_BYTES_MAX),
    FIELD(emit_header, 2, value, BYTES, OPTIONAL, EMIT_HEADERS_BYTES_MAX),
};
SCHEMA(emit_header);

FIELDS(emit_result) = {
    FIELD(emit_result, 1, dropped, UINT, OPTIONAL, UINT32_MAX),
};
SCHEMA(emit_result);

FIELDS(emit_delivery) = {
    FIELD(emit_delivery, 1, path, TEXT, OPTIONAL, PATH_BYTES_MAX),
    FIELD(emit_delivery, 2, type, UINT, OPTIONAL, UINT8_MAX),
    FIELD(emit_delivery, 3, headers, GROUPS, OPTIONAL, UINT16_MAX),
    FIELD(emit_delivery, 4, origin, UINT, OPTIONAL, UINT64_MAX),
    FIELD(emit_delivery, 5, seq, UINT, OPTIONAL, UINT64_MAX),
    FIELD(emit_delivery, 6, ttl_ms, UINT, OPTIONAL, UINT64_MAX),
    FIELD(emit_delivery, 7, is_retained, BOOL, OPTIONAL, 0),
    FIELD(emit_delivery, 8, clears, BOOL, OPTIONAL, 0),
    FIELD(emit_delivery, 12, principal, TEXT, OPTIONAL, PRINCIPAL_BYTES_MAX),
    FIELD(emit_delivery, 13, is_event, BOOL, OPTIONAL, 0),
    FIELD(emit_delivery, 16, position, UINT, OPTIONAL, UINT64_MAX),
    FIELD(emit_delivery, 17, delivery, UINT, OPTIONAL, UINT8_MAX),
    FIELD(emit_delivery, 18, age_ms, UINT, OPTIONAL, UINT64_MAX),
    FIELD(emit_delivery, 19, is_replay, BOOL, OPTIONAL, 0),
    FIELD(emit_delivery, 20, is_redelivery, BOOL, OPTIONAL, 0),
    FIELD(emit_delivery, 21, is_stub, BOOL, OPTIONAL, 0),
    FIELD(emit_delivery, 22, is_group, BOOL, OPTIONAL, 0),
    FIELD(emit_delivery, 23, tag, UINT, OPTIONAL, UINT64_MAX),
};
SCHEMA_COMPILED(emit_delivery); /* each delivery */

FIELDS(emit_ack) = {
    FIELD(emit_ack, 1, position, UINT, OPTIONAL, UINT64_MAX),
    FIELD(emit_ack, 2, more, UINT, OPTIONAL, UINT16_MAX),
    FIELD(emit_ack, 3, is_received, BOOL, OPTIONAL, 0),
    FIELD(emit_ack, 4, key, UINT, OPTIONAL, UINT64_MAX),
    FIELD(emit_ack, 5, is_declined, BOOL, OPTIONAL, 0),
    FIELD(emit_ack, 6, unread_from, UINT, OPTIONAL, UINT64_MAX),
};
SCHEMA_COMPILED(emit_ack); /* each acknowledged delivery */

bool emit_refusal_closes(unsigned code, bool closes_at_limit)
{
    switch (code) {
    case ERROR_OK:
    case ERROR_ACCESS_DENIED:
    case ERROR_DENIED:
    case ERROR_INVALID_PATH:
    case ERROR_TOPIC_EXISTS_MISMATCH:
    case ERROR_INVALID_ARGUMENT:
    case ERROR_VERSION_MISMATCH:
        return false;
    case ERROR_LIMIT_REACHED:
    case ERROR_OVERLOADED:
        return closes_at_limit;
    default: /* such as OUTCOME_UNKNOWN and CLUSTER_ROUTING: a retry may succeed */
        return true;
    }
}
