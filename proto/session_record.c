/* session_record.c - field tables of the failover messages. */
#include "proto/session_record.h"

#include "proto/envelope.h"
#include "proto/field.h"

FIELDS(session_record) = {
    FIELD(session_record, 1, session, ID, REQUIRED, 0),
    FIELD(session_record, 2, epoch, UINT, OPTIONAL, UINT32_MAX),
    FIELD(session_record, 3, change, UINT, OPTIONAL, UINT32_MAX),
    FIELD(session_record, 4, is_closed, BOOL, OPTIONAL, 0),
    FIELD(session_record, 5, token_hash, BYTES, OPTIONAL, TOKEN_BYTES),
    FIELD(session_record, 6, key_owner, UINT, OPTIONAL, UINT64_MAX),
    FIELD(session_record, 7, reconnect_ms, UINT, OPTIONAL, UINT32_MAX),
    FIELD(session_record, 8, is_conflated, BOOL, OPTIONAL, 0),
    FIELD(session_record, 9, properties, GROUPS, OPTIONAL, CLIENT_MESSAGE_BYTES_MAX),
    FIELD(session_record, 10, selectors, GROUPS, OPTIONAL, RECORD_SELECTORS_BYTES_MAX),
    FIELD(session_record, 11, granted, BYTES, OPTIONAL, RECORD_GRANTED_BYTES_MAX),
    FIELD(session_record, 12, lasts_ms, UINT, OPTIONAL, UINT64_MAX),
    FIELD(session_record, 13, grant, BYTES, OPTIONAL, RECORD_GRANT_BYTES_MAX),
    FIELD(session_record, 14, credential, UINT, OPTIONAL, UINT64_MAX),
    FIELD(session_record, 15, emitted, GROUPS, OPTIONAL, RECORD_SELECTORS_BYTES_MAX),
    FIELD(session_record, 16, overrides, BYTES, OPTIONAL, UINT16_MAX),
    FIELD(session_record, 20, held_subscriptions, UINT, OPTIONAL, UINT32_MAX),
    FIELD(session_record, 21, held_registrations, UINT, OPTIONAL, UINT32_MAX),
    FIELD(session_record, 22, restored_ms, UINT, OPTIONAL, UINT64_MAX),
    FIELD(session_record, 23, pushed, BYTES, OPTIONAL, UINT32_MAX),
    FIELD(session_record, 24, unseen_epochs, UINT, OPTIONAL, UINT32_MAX),
    FIELD(session_record, 25, edits, UINT, OPTIONAL, UINT32_MAX),
};
SCHEMA(session_record);

FIELDS(record_take) = {
    FIELD(record_take, 1, session, ID, REQUIRED, 0),
    FIELD(record_take, 2, token_hash, BYTES, REQUIRED, TOKEN_BYTES),
    FIELD(record_take, 3, key_owner, UINT, OPTIONAL, UINT64_MAX),
    FIELD(record_take, 4, offered_ms, UINT, OPTIONAL, UINT32_MAX),
    FIELD(record_take, 5, accepts_offer, BOOL, OPTIONAL, 0),
};
SCHEMA(record_take);

FIELDS(record_answer) = {
    FIELD(record_answer, 1, code, UINT, REQUIRED, UINT16_MAX),
    FIELD(record_answer, 2, age_ms, UINT, OPTIONAL, UINT64_MAX),
};
SCHEMA(record_answer);

FIELDS(record_copy) = {
    FIELD(record_copy, 1, bucket, UINT, REQUIRED, RECORD_BUCKETS - 1),
    FIELD(record_copy, 2, is_first, BOOL, OPTIONAL, 0),
    FIELD(record_copy, 3, valid_ms, UINT, OPTIONAL, UINT32_MAX),
    FIELD(record_copy, 4, until_ms, UINT, OPTIONAL, UINT64_MAX),
    FIELD(record_copy, 5, wants_all, BOOL, OPTIONAL, 0),
};
SCHEMA(record_copy);
