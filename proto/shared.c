/* shared.c - field tables of the shared configuration's messages. */
#include "proto/shared.h"

#include "proto/field.h"

FIELDS(shared_heads) = {
    FIELD(shared_heads, 1, versions, BYTES, OPTIONAL, SHARED_VERSIONS_BYTES_MAX),
    FIELD(shared_heads, 2, is_refused, BOOL, OPTIONAL, 0),
    FIELD(shared_heads, 3, largest_bytes, UINT, OPTIONAL, UINT32_MAX),
};
SCHEMA(shared_heads);

FIELDS(shared_pull) = {
    FIELD(shared_pull, 1, version, UINT, REQUIRED, UINT64_MAX),
};
SCHEMA(shared_pull);

FIELDS(shared_document) = {
    FIELD(shared_document, 1, version, UINT, REQUIRED, UINT64_MAX),
    FIELD(shared_document, 2, ancestors, BYTES, OPTIONAL, SHARED_ANCESTORS_BYTES_MAX),
    FIELD(shared_document, 3, text, TEXT, OPTIONAL, SHARED_TEXT_BYTES_MAX),
    FIELD(shared_document, 4, changes, GROUPS, OPTIONAL, SHARED_CHANGES_BYTES_MAX),
};
SCHEMA(shared_document);

FIELDS(shared_change) = {
    FIELD(shared_change, 1, version, UINT, REQUIRED, UINT64_MAX),
    FIELD(shared_change, 2, at_ms, UINT, OPTIONAL, UINT64_MAX),
    FIELD(shared_change, 3, principal, TEXT, OPTIONAL, PRINCIPAL_BYTES_MAX),
    FIELD(shared_change, 4, node, TEXT, OPTIONAL, NAME_BYTES_MAX),
    FIELD(shared_change, 5, comment, TEXT, OPTIONAL, TEXT_BYTES_MAX),
    FIELD(shared_change, 6, lines, TEXT, OPTIONAL, SHARED_LINES_BYTES_MAX),
};
SCHEMA(shared_change);
