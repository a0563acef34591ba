/* authentication.c - field tables of the authentication messages. */
#include "proto/authentication.h"

#include "proto/client.h"
#include "proto/field.h"
#include "proto/request.h"

FIELDS(authenticate) = {
    FIELD(authenticate, 1, name, TEXT, REQUIRED, NAME_BYTES_MAX),
    FIELD(authenticate, 2, principal, TEXT, OPTIONAL, PRINCIPAL_BYTES_MAX),
    FIELD(authenticate, 3, credentials, BYTES, OPTIONAL, PASSWORD_BYTES_MAX),
    FIELD(authenticate, 4, timeout_ms, UINT, REQUIRED, REQUEST_TIMEOUT_MS_MAX),
    FIELD(authenticate, 5, session, ID, OPTIONAL, 0),
    FIELD(authenticate, 6, handler, ID, OPTIONAL, 0),
};
SCHEMA(authenticate);

FIELDS(decision) = {
    FIELD(decision, 1, code, UINT, REQUIRED, UINT8_MAX),
    FIELD(decision, 2, lasts_ms, UINT, OPTIONAL, UINT64_MAX),
    FIELD(decision, 3, claims, GROUPS, OPTIONAL, DECISION_CLAIMS_BYTES_MAX),
    FIELD(decision, 4, retry, UINT, OPTIONAL, UINT8_MAX),
    FIELD(decision, 5, is_returned, BOOL, OPTIONAL, 0),
    FIELD(decision, 6, window, UINT, OPTIONAL, UINT16_MAX),
    FIELD(decision, 7, concurrency, UINT, OPTIONAL, REGISTRATION_CONCURRENCY_MAX),
    FIELD(decision, 8, latency_ms, UINT, OPTIONAL, UINT32_MAX),
    FIELD(decision, 9, patience_ms, UINT, OPTIONAL, UINT32_MAX),
};
SCHEMA(decision);

FIELDS(reauthenticate) = {
    FIELD(reauthenticate, 1, principal, TEXT, OPTIONAL, PRINCIPAL_BYTES_MAX),
    FIELD(reauthenticate, 2, credentials, BYTES, OPTIONAL, CREDENTIALS_BYTES_MAX),
    FIELD(reauthenticate, 3, is_renewal, BOOL, OPTIONAL, 0),
};
SCHEMA(reauthenticate);
