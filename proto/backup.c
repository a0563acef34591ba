/* backup.c - field table of a backup's pages. */
#include "proto/backup.h"

#include "proto/field.h"
#include "proto/shared.h"

FIELDS(backup_page) = {
    FIELD(backup_page, 1, members, UINT, OPTIONAL, UINT64_MAX),
    FIELD(backup_page, 2, expect, UINT, OPTIONAL, UINT32_MAX),
    FIELD(backup_page, 3, versions, BYTES, OPTIONAL, SHARED_VERSIONS_BYTES_MAX),
    FIELD(backup_page, 4, index, UINT, OPTIONAL, UINT32_MAX),
    FIELD(backup_page, 5, sessions, UINT, OPTIONAL, UINT32_MAX),
    FIELD(backup_page, 6, is_last, BOOL, OPTIONAL, 0),
    FIELD(backup_page, 7, data, BYTES, OPTIONAL, BACKUP_PAGE_BYTES_MAX),
    FIELD(backup_page, 8, record, UINT, OPTIONAL, UINT8_MAX),
    FIELD(backup_page, 9, copies, UINT, OPTIONAL, UINT32_MAX),
};
SCHEMA(backup_page);
