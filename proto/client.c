/* client.c - field tables of the session messages, and validation of role names. */
#include "proto/client.h"

#include "proto/field.h"

FIELDS(client_hello) = {
    FIELD(client_hello, 1, version_min, UINT, REQUIRED, UINT8_MAX),
    FIELD(client_hello, 2, version_max, UINT, REQUIRED, UINT8_MAX),
    FIELD(client_hello, 3, mesh, TEXT, OPTIONAL, NAME_BYTES_MAX),
    FIELD(client_hello, 4, client_type, TEXT, OPTIONAL, NAME_BYTES_MAX),
    FIELD(client_hello, 5, environment, TEXT, OPTIONAL, TEXT_BYTES_MAX),
    FIELD(client_hello, 6, principal, TEXT, OPTIONAL, PRINCIPAL_BYTES_MAX),
    FIELD(client_hello, 7, credentials, BYTES, OPTIONAL, CREDENTIALS_BYTES_MAX),
    FIELD(client_hello, 8, reconnect_ms, UINT, OPTIONAL, UINT32_MAX),
    FIELD(client_hello, 9, session, ID, OPTIONAL, 0),
    FIELD(client_hello, 10, token, BYTES, OPTIONAL, TOKEN_BYTES),
    FIELD(client_hello, 11, received_seq, UINT, OPTIONAL, UINT64_MAX),
    FIELD(client_hello, 12, takes_packs, BOOL, OPTIONAL, 0),
    FIELD(client_hello, 13, can_move, BOOL, OPTIONAL, 0),
    FIELD(client_hello, 14, epoch, UINT, OPTIONAL, UINT32_MAX),
    FIELD(client_hello, 15, returns_at_once, BOOL, OPTIONAL, 0),
    FIELD(client_hello, 16, takes_pieces, BOOL, OPTIONAL, 0),
    FIELD(client_hello, 17, takes_deltas, BOOL, OPTIONAL, 0),
    FIELD(client_hello, 18, name, TEXT, MUST_UNDERSTAND, SESSION_NAME_BYTES_MAX),
    FIELD(client_hello, 19, is_fresh, BOOL, OPTIONAL, 0),
    FIELD(client_hello, 20, expiry_s, UINT, MUST_UNDERSTAND, UINT32_MAX),
    FIELD(client_hello, 21, will, GROUPS, MUST_UNDERSTAND, WILL_FIELDS_BYTES_MAX),
    FIELD(client_hello, 22, will_value, BYTES, OPTIONAL, WILL_VALUE_BYTES_MAX),
    FIELD(client_hello, 23, will_delay_s, UINT, OPTIONAL, UINT32_MAX),
    FIELD(client_hello, 24, window, UINT, OPTIONAL, UINT16_MAX),
    FIELD(client_hello, 25, closes_at_limit, BOOL, OPTIONAL, 0),
    FIELD(client_hello, 26, previous, ID, OPTIONAL, 0),
    FIELD(client_hello, 28, takes_addresses, BOOL, OPTIONAL, 0),
    FIELD(client_hello, 34, keepalive_s, UINT, OPTIONAL, UINT16_MAX),
    FIELD(client_hello, 35, takes_rechecks, BOOL, OPTIONAL, 0),
    FIELD(client_hello, 40, takes_large, BOOL, OPTIONAL, 0),
    FIELD(client_hello, 41, mqtt_version, UINT, OPTIONAL, UINT8_MAX),
    FIELD(client_hello, 42, resends_calls, BOOL, OPTIONAL, 0),
    FIELD(client_hello, 43, takes_mergeable, BOOL, OPTIONAL, 0),
    FIELD(client_hello, 44, takes_progress, BOOL, OPTIONAL, 0),
    FIELD(client_hello, 45, takes_any_node, BOOL, OPTIONAL, 0),
    FIELD(client_hello, 46, nodes, TEXT, OPTIONAL, MOVE_NODES_BYTES_MAX),
    FIELD(client_hello, 47, ping_interval_s, UINT, OPTIONAL, UINT16_MAX),
    FIELD(client_hello, 48, takes_paths, BOOL, OPTIONAL, 0),
};
SCHEMA(client_hello);

FIELDS(client_welcome) = {
    FIELD(client_welcome, 1, version, UINT, REQUIRED, UINT8_MAX),
    FIELD(client_welcome, 2, session, ID, REQUIRED, 0),
    FIELD(client_welcome, 3, token, BYTES, OPTIONAL, TOKEN_BYTES),
    FIELD(client_welcome, 4, node, TEXT, REQUIRED, NAME_BYTES_MAX),
    FIELD(client_welcome, 5, mesh, TEXT, OPTIONAL, NAME_BYTES_MAX),
    FIELD(client_welcome, 6, instance, UINT, OPTIONAL, UINT64_MAX),
    FIELD(client_welcome, 7, reconnect_ms, UINT, OPTIONAL, UINT32_MAX),
    FIELD(client_welcome, 8, message_bytes_max, UINT, OPTIONAL, UINT32_MAX),
    FIELD(client_welcome, 9, recovered, BOOL, OPTIONAL, 0),
    FIELD(client_welcome, 10, received_seq, UINT, OPTIONAL, UINT64_MAX),
    FIELD(client_welcome, 11, resumed_seq, UINT, OPTIONAL, UINT64_MAX),
    FIELD(client_welcome, 12, takes_packs, BOOL, OPTIONAL, 0),
    FIELD(client_welcome, 13, epoch, UINT, OPTIONAL, UINT32_MAX),
    FIELD(client_welcome, 14, dropped, BYTES, OPTIONAL, PROPERTIES_DROPPED_BYTES),
    FIELD(client_welcome, 15, takes_deltas, BOOL, OPTIONAL, 0),
    FIELD(client_welcome, 16, takes_emit, BOOL, OPTIONAL, 0),
    FIELD(client_welcome, 17, is_resumed, BOOL, OPTIONAL, 0),
    FIELD(client_welcome, 18, expiry_s, UINT, OPTIONAL, UINT32_MAX),
    FIELD(client_welcome, 19, principal, TEXT, OPTIONAL, PRINCIPAL_BYTES_MAX),
    FIELD(client_welcome, 20, acknowledges, BOOL, OPTIONAL, 0),
    FIELD(client_welcome, 21, sends_progress, BOOL, OPTIONAL, 0),
    FIELD(client_welcome, 22, takes_paths, BOOL, OPTIONAL, 0),
};
SCHEMA(client_welcome);

FIELDS(client_refused) = {
    FIELD(client_refused, 1, code, UINT, REQUIRED, UINT16_MAX),
    FIELD(client_refused, 2, text, TEXT, OPTIONAL, TEXT_BYTES_MAX),
    FIELD(client_refused, 3, retry_after_ms, UINT, OPTIONAL, UINT32_MAX),
    FIELD(client_refused, 4, reason, UINT, OPTIONAL, UINT8_MAX),
};
SCHEMA(client_refused);

FIELDS(client_grant) = {
    FIELD(client_grant, 1, received_seq, UINT, OPTIONAL, UINT64_MAX),
    FIELD(client_grant, 2, messages_limit, UINT, REQUIRED, UINT32_MAX),
    FIELD(client_grant, 3, bytes_limit, UINT, REQUIRED, UINT32_MAX),
};
SCHEMA(client_grant);

FIELDS(client_pong) = {
    FIELD(client_pong, 1, next_bytes, UINT, OPTIONAL, UINT32_MAX),
};
SCHEMA(client_pong);

FIELDS(client_move) = {
    FIELD(client_move, 1, nodes, TEXT, OPTIONAL, MOVE_NODES_BYTES_MAX),
    FIELD(client_move, 2, is_optional, BOOL, OPTIONAL, 0),
};
SCHEMA(client_move);

FIELDS(client_goodbye) = {
    FIELD(client_goodbye, 1, reason, UINT, REQUIRED, UINT8_MAX),
    FIELD(client_goodbye, 2, text, TEXT, OPTIONAL, TEXT_BYTES_MAX),
    FIELD(client_goodbye, 3, received_seq, UINT, OPTIONAL, UINT64_MAX),
    FIELD(client_goodbye, 4, detach, BOOL, OPTIONAL, 0),
    FIELD(client_goodbye, 5, fire_will, BOOL, OPTIONAL, 0),
    FIELD(client_goodbye, 6, expiry_s, UINT, OPTIONAL, UINT32_MAX),
    FIELD(client_goodbye, 7, cause, UINT, OPTIONAL, UINT8_MAX),
    FIELD(client_goodbye, 8, is_drained, BOOL, OPTIONAL, 0),
};
SCHEMA(client_goodbye);

FIELDS(client_error) = {
    FIELD(client_error, 1, code, UINT, REQUIRED, UINT16_MAX),
    FIELD(client_error, 2, text, TEXT, OPTIONAL, TEXT_BYTES_MAX),
    FIELD(client_error, 3, line, UINT, OPTIONAL, UINT32_MAX),
    FIELD(client_error, 4, column, UINT, OPTIONAL, UINT32_MAX),
    FIELD(client_error, 5, retry_after_ms, UINT, OPTIONAL, UINT32_MAX),
};
SCHEMA(client_error);

FIELDS(property) = {
    FIELD(property, 1, key, TEXT, REQUIRED, PROPERTY_KEY_BYTES_MAX),
    FIELD(property, 2, value, TEXT, OPTIONAL, PROPERTY_VALUE_BYTES_MAX),
    FIELD(property, 3, is_absent, BOOL, OPTIONAL, 0),
};
SCHEMA(property);

FIELDS(node_address) = {
    FIELD(node_address, 1, node, TEXT, REQUIRED, NAME_BYTES_MAX),
    FIELD(node_address, 2, address, TEXT, REQUIRED, ADDRESS_BYTES_MAX),
};
SCHEMA(node_address);

bool client_role_is_valid(struct span name)
{
    static const char refused[] = " \"'\\()[],";
    if (name.bytes == 0 || name.bytes > ROLE_BYTES_MAX || !span_is_text(name) ||
        span_equal(name, span_text("*")))
        return false;
    for (size_t i = 0; i < name.bytes; i++) {
        bool is_control = name.data[i] < ' ' || name.data[i] == 127;
        if (is_control || memchr(refused, name.data[i], sizeof refused - 1) != NULL)
            return false;
    }
    return true;
}

bool client_lists_node(struct span nodes, struct span name)
{
    while (nodes.bytes > 0) {
        if (span_equal(span_split(&nodes, ','), name))
            return true;
    }
    return false;
}
