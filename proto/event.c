/* event.c - field tables of LISTEN and EVENT, and the names of events. */
#include "proto/event.h"

#include "proto/envelope.h"
#include "proto/field.h"

FIELDS(listen) = {
    FIELD(listen, 1, what, UINT, REQUIRED, UINT8_MAX),
    FIELD(listen, 2, filter, TEXT, OPTIONAL, FILTER_BYTES_MAX),
    FIELD(listen, 3, keys, TEXT, OPTIONAL, KEYS_BYTES_MAX),
    FIELD(listen, 4, listener, ID, OPTIONAL, 0),
    FIELD(listen, 5, number, UINT, OPTIONAL, UINT64_MAX),
    FIELD(listen, 6, epoch, UINT, OPTIONAL, UINT32_MAX),
    FIELD(listen, 7, slice, UINT, OPTIONAL, UINT32_MAX),
    FIELD(listen, 8, most, UINT, OPTIONAL, UINT32_MAX),
    FIELD(listen, 9, room, TEXT, OPTIONAL, PATH_BYTES_MAX),
};
SCHEMA(listen);

FIELDS(event) = {
    FIELD(event, 1, what, UINT, REQUIRED, UINT8_MAX),
    FIELD(event, 2, event, UINT, REQUIRED, UINT8_MAX),
    FIELD(event, 3, node, TEXT, OPTIONAL, NAME_BYTES_MAX),
    FIELD(event, 4, zone, TEXT, OPTIONAL, NAME_BYTES_MAX),
    FIELD(event, 5, instance, UINT, OPTIONAL, UINT64_MAX),
    FIELD(event, 6, sequence, UINT, OPTIONAL, UINT64_MAX),
    FIELD(event, 7, session, ID, OPTIONAL, 0),
    FIELD(event, 8, state, UINT, OPTIONAL, UINT8_MAX),
    FIELD(event, 9, reason, UINT, OPTIONAL, UINT8_MAX),
    FIELD(event, 10, is_resync, BOOL, OPTIONAL, 0),
    FIELD(event, 11, number, UINT, OPTIONAL, UINT64_MAX),
    FIELD(event, 12, epoch, UINT, OPTIONAL, UINT32_MAX),
    FIELD(event, 13, is_slice, BOOL, OPTIONAL, 0),
    FIELD(event, 14, is_last, BOOL, OPTIONAL, 0),
    FIELD(event, 15, code, UINT, OPTIONAL, UINT16_MAX),
    FIELD(event, 16, room, TEXT, OPTIONAL, PATH_BYTES_MAX),
    FIELD(event, 17, users, UINT, OPTIONAL, UINT32_MAX),
    FIELD(event, 18, grace_ms, UINT, OPTIONAL, UINT32_MAX),
};
SCHEMA(event);

FIELDS(session_item) = {
    FIELD(session_item, 1, id, ID, REQUIRED, 0),
    FIELD(session_item, 2, event, UINT, REQUIRED, UINT8_MAX),
    FIELD(session_item, 3, state, UINT, OPTIONAL, UINT8_MAX),
    FIELD(session_item, 4, reason, UINT, OPTIONAL, UINT8_MAX),
    FIELD(session_item, 5, properties, GROUPS, OPTIONAL, CLIENT_MESSAGE_BYTES_MAX),
    FIELD(session_item, 6, hosts, UINT, OPTIONAL, UINT32_MAX),
};
SCHEMA(session_item);

const char *event_member_name(unsigned number)
{
    switch ((enum event_member)number) {
#define EVENT_MEMBER_NAME(value, name, text, what)                                                 \
    case EVENT_MEMBER_##name:                                                                      \
        return text;
        EVENT_MEMBER_LIST(EVENT_MEMBER_NAME)
#undef EVENT_MEMBER_NAME
    }
    return "unknown";
}

const char *event_session_name(unsigned number)
{
    switch ((enum event_session)number) {
#define EVENT_SESSION_NAME(value, name, text, what)                                                \
    case EVENT_SESSION_##name:                                                                     \
        return text;
        EVENT_SESSION_LIST(EVENT_SESSION_NAME)
#undef EVENT_SESSION_NAME
    }
    return "unknown";
}
