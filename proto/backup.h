/* backup.h - the steps and pages of the command BACKUP, and the records that the pages carry.
 * Memory: spans point into the frame or at the caller's bytes. */
#ifndef WEFT_PROTO_BACKUP_H
#define WEFT_PROTO_BACKUP_H

#include "proto/envelope.h"
#include "proto/schema.h"

enum {
    BACKUP_PAGE_BYTES_MAX = 256 * 1024,              /* a record with a large value spans pages */
    BACKUP_RECORD_BYTES_MAX = LARGE_FRAME_BYTES_MAX, /* a block with the largest value */
    BACKUP_IDLE_MS = 30000, /* without a request, a member abandons the backup */
};

enum backup_step {
    BACKUP_STEP_BEGIN = 1,
    BACKUP_STEP_READ_ALL = 2, /* the shared configuration, the topics, and the member's sessions */
    BACKUP_STEP_READ_SESSIONS = 3,
    BACKUP_STEP_CHECK = 4, /* fails if the backup has failed there, and otherwise keeps it alive */
    BACKUP_STEP_END = 5,
};

/* The same numbers identify the blocks of a backup file. */
enum backup_record {
    BACKUP_RECORD_SHARED = 1,
    BACKUP_RECORD_TOPICS = 2,
    BACKUP_RECORD_END = 3, /* only in files */
    BACKUP_RECORD_SESSIONS = 4,
};

/* A group: a member's answer to any step. */
struct backup_page {
    uint64_t members;     /* the sum of the instances that it knows */
    uint32_t expect;      /* its setting */
    uint32_t copies;      /* its copies.number */
    struct span versions; /* of its shared configuration */
    uint32_t index;       /* counts its answers to reads, from 1 */
    uint32_t sessions;    /* encoded so far */
    bool is_last;
    struct span data; /* the next bytes of one record; empty: nothing is ready */
    uint8_t record;   /* enum backup_record, if `data` completes one; else 0 */
};

extern const struct schema backup_page_schema;

#endif
