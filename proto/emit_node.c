/* emit_node.c - field tables of the node messages for emitted messages. */
#include "proto/emit_node.h"

#include "proto/compiled.h"
#include "proto/path.h"

FIELDS(emit_forward) = {
    FIELD(emit_forward, 1, link_seq, UINT, OPTIONAL, UINT64_MAX),
    FIELD(emit_forward, 2, link_floor, UINT, OPTIONAL, UINT64_MAX),
    FIELD(emit_forward, 3, seq, UINT, OPTIONAL, UINT64_MAX),
    FIELD(emit_forward, 4, age_ms, UINT, OPTIONAL, UINT64_MAX),
    FIELD(emit_forward, 5, delivery, UINT, OPTIONAL, EMIT_EXACTLY_ONCE),
    FIELD(emit_forward, 6, is_addressed, BOOL, OPTIONAL, 0),
    FIELD(emit_forward, 7, targets, GROUPS, OPTIONAL, UINT16_MAX),
};
SCHEMA_COMPILED(emit_forward); /* each message between nodes */

FIELDS(emit_target) = {
    FIELD(emit_target, 1, session, ID, REQUIRED, 0),
    FIELD(emit_target, 2, epoch, UINT, OPTIONAL, UINT32_MAX),
    FIELD(emit_target, 3, delivery, UINT, OPTIONAL, EMIT_EXACTLY_ONCE),
    FIELD(emit_target, 4, group, UINT, OPTIONAL, UINT64_MAX),
    FIELD(emit_target, 5, is_continued, BOOL, OPTIONAL, 0),
    FIELD(emit_target, 6, is_inherited, BOOL, OPTIONAL, 0),
    FIELD(emit_target, 7, is_repeat, BOOL, OPTIONAL, 0),
    FIELD(emit_target, 8, is_dropped, BOOL, OPTIONAL, 0),
};
SCHEMA_COMPILED(emit_target); /* each addressed delivery */

FIELDS(emit_link_ack) = {
    FIELD(emit_link_ack, 1, after, UINT, OPTIONAL, UINT64_MAX),
    FIELD(emit_link_ack, 2, link_seq, UINT, OPTIONAL, UINT64_MAX),
    FIELD(emit_link_ack, 3, has_gap, BOOL, OPTIONAL, 0),
};
SCHEMA(emit_link_ack);

FIELDS(emit_exception) = {
    FIELD(emit_exception, 1, link_seq, UINT, REQUIRED, UINT64_MAX),
    FIELD(emit_exception, 2, session, ID, OPTIONAL, 0),
    FIELD(emit_exception, 3, group, UINT, OPTIONAL, UINT64_MAX),
    FIELD(emit_exception, 4, code, UINT, OPTIONAL, UINT16_MAX),
    FIELD(emit_exception, 5, dropped, UINT, OPTIONAL, UINT32_MAX),
};
SCHEMA(emit_exception);

FIELDS(emit_barrier) = {
    FIELD(emit_barrier, 1, head, UINT, OPTIONAL, UINT64_MAX),
    FIELD(emit_barrier, 2, was_absent, BOOL, OPTIONAL, 0),
    FIELD(emit_barrier, 3, was_dead, BOOL, OPTIONAL, 0),
    FIELD(emit_barrier, 4, wants_logs, BOOL, OPTIONAL, 0),
    FIELD(emit_barrier, 5, logs, BYTES, OPTIONAL, UINT16_MAX),
    FIELD(emit_barrier, 6, expects_retry, BOOL, OPTIONAL, 0),
    FIELD(emit_barrier, 7, topics_known, UINT, OPTIONAL, UINT64_MAX),
    FIELD(emit_barrier, 8, has_dropped, BOOL, OPTIONAL, 0),
};
SCHEMA(emit_barrier);

FIELDS(session_interest) = {
    FIELD(session_interest, 1, session, ID, REQUIRED, 0),
    FIELD(session_interest, 2, group_bytes, UINT, OPTIONAL, PATH_BYTES_MAX),
    FIELD(session_interest, 3, delivery, UINT, OPTIONAL, EMIT_EXACTLY_ONCE),
    FIELD(session_interest, 4, is_durable, BOOL, OPTIONAL, 0),
    FIELD(session_interest, 5, skip_own, BOOL, OPTIONAL, 0),
    FIELD(session_interest, 9, is_busy, BOOL, OPTIONAL, 0),
};
SCHEMA(session_interest);
