/* directory_entry.h - the codec for entries of the ownership log: the body of LOG_ENTRIES and
 * LOG_SNAPSHOT in stream LOG_OWNERSHIP. There is one entry per session, so entries have no tags:
 *
 *      0      1                 9          17
 *      +------+----------+------------+--------------------------------------+
 *      | type | serial   | [instance] | by type, see below                   |
 *      +------+----------+------------+--------------------------------------+
 *      SESSION_OPENED, SESSION_STATE      state u8
 *      SESSION_CLOSED                     nothing
 *      SESSION_CLAIMED                    state u8, claim u32
 *      HANDLER_REGISTERED                 kind u8, path bytes u16, value bytes u16, path, value
 *      HANDLER_REMOVED                    kind u8, path bytes u16, path
 *
 * The session's instance is present only if it differs from the log's writer, as bit 7 of `type`
 * indicates. A session's entry takes 10 bytes, or 18 with the instance.
 *
 * A session listener is HANDLER_REGISTERED with kind OWNERSHIP_KIND_LISTENER and path `sessions`;
 * its value is the u64 number of its LISTEN among all LISTENs of its node. A session in a room has
 * kind OWNERSHIP_KIND_ROOM; see room.h.
 *
 * Unknown kinds are stored, hashed and forwarded like any other, so that a mixed-version mesh loses
 * nothing.
 * Memory: decoded paths point into the input. */
#ifndef WEFT_PROTO_DIRECTORY_ENTRY_H
#define WEFT_PROTO_DIRECTORY_ENTRY_H

#include "proto/error.h"
#include "proto/span.h"
#include "proto/writer.h"

enum {
    OWNERSHIP_SESSION_ENTRY_BYTES_MAX = 18, /* opened, changed, closed */
    OWNERSHIP_VALUE_BYTES_MAX = 512,
    OWNERSHIP_KIND_LISTENER = 64, /* kinds from here on are not handlers */
    OWNERSHIP_KIND_ROOM = 65,
    OWNERSHIP_KIND_NODE_INTEREST =
        66, /* path: a selector; kinds from here on have pseudo-sessions */
    OWNERSHIP_KIND_SESSION_INTEREST = 67, /* see struct session_interest in emit_node.h */
    OWNERSHIP_KIND_NAME = 68,             /* see entry_letters.h */
    OWNERSHIP_KIND_LOST_HANDLER = 72,     /* path: the name of an authentication handler */
    OWNERSHIP_KIND_MOVING = 72,   /* plus enum handler_kind, so 73 to 76: moving_handlers.h */
    OWNERSHIP_KIND_RETURNED = 77, /* answers an announcement of kind 76 */
};

enum ownership_entry_type {
    OWNERSHIP_SESSION_OPENED = 1,
    OWNERSHIP_SESSION_STATE = 2,
    OWNERSHIP_SESSION_CLOSED = 3,
    OWNERSHIP_HANDLER_REGISTERED = 4,
    OWNERSHIP_HANDLER_REMOVED = 5,
    OWNERSHIP_SESSION_CLAIMED = 6, /* the writer took the session over from another node */
};

struct directory_entry {
    enum ownership_entry_type type;
    struct session_id session;
    uint8_t state;        /* enum session_state; opened, state and claimed only */
    uint32_t claim;       /* claimed only: the session's epoch, from 1; the higher claim wins */
    uint8_t handler_kind; /* enum handler_kind or later; registered and removed only; not 0 */
    struct span path;     /* the same; 1..PATH_BYTES_MAX bytes; text, if the kind is known */
    struct span value;    /* registered only; up to OWNERSHIP_VALUE_BYTES_MAX bytes */
};

/* Returns the encoded size. writer_instance identifies the node whose log holds the entry. */
size_t directory_entry_measure(const struct directory_entry *entry, uint64_t writer_instance);

/* Appends the entry. The writer must have directory_entry_measure bytes left. */
void directory_entry_encode(const struct directory_entry *entry, uint64_t writer_instance,
                            struct writer *writer);

/* Decodes the next entry and advances *rest; members that its type lacks are 0. Returns false, with
 * *rest unchanged, at the end (*error is ERROR_OK), for malformed input (ERROR_INVALID_MESSAGE), or
 * for a type of a newer version (ERROR_VERSION_MISMATCH). */
ERROR_MUST_CHECK
bool directory_entry_next(struct span *rest, uint64_t writer_instance,
                          struct directory_entry *entry, enum error *error);

#endif
