/* session_names.h - looks up named sessions in the directory. Three types of entries refer to a
 * name, and proto/entry_letters.h lists their paths:
 *
 *     name        a node hosts the session                  struct listed_name
 *     stub        a node knows it, but does not host it     struct listed_name, enum session_stub
 *     tombstone   the logins up to a number have ended      that number
 *
 * Memory: none. A result points into the directory, and is valid until that changes. */
#ifndef WEFT_MESH_EMIT_RECOVERY_SESSION_NAMES_H
#define WEFT_MESH_EMIT_RECOVERY_SESSION_NAMES_H

#include "mesh/directory/directory.h"
#include "proto/durable.h"
#include "proto/entry_letters.h"

struct listed_name {
    uint64_t instance; /* of the node that lists it; 0: there is no such name */
    struct session_id session;
    struct span key;
    struct durable_name name;
};

/* Returns the entry, without a value, in which `writer` records something about a node. Its path is
 * a letter for the subject, and that node's instance. */
enum { SESSION_NAMES_NODE_BYTES = 9 };
struct directory_entry session_names_node_entry(uint64_t writer, enum entry_letter letter,
                                                uint64_t instance,
                                                uint8_t path[SESSION_NAMES_NODE_BYTES]);

/* Encodes the value of a name's entry. That of a durable session gets its client's identity. */
struct span session_names_encode(struct durable_name name, struct span principal,
                                 struct span client_name, uint8_t value[OWNERSHIP_VALUE_BYTES_MAX]);

/* Returns the `client` of any name under which the session is listed; empty: it is unknown. */
struct span session_names_find_client(const struct directory *directory, struct session_id session);

/* Decodes a registration, which need not be a session's name. */
struct listed_name session_names_decode(const struct handler *handler);

/* Returns the name under which a node, live or lost, lists the session. */
struct listed_name session_names_find(const struct directory *directory, struct session_id session,
                                      uint64_t instance);

/* Returns the latest login with that name on a live node, if its number is above `number`. */
struct listed_name session_names_find_later(const struct directory *directory, struct span key,
                                            uint64_t number);

/* Returns the last login with that name that a tombstone covers
 * (mesh/durable/recovery/name_tombstones.h), or 0.
 *   writer  0: any node, because an end stays true if the node that has recorded it is lost */
uint64_t session_names_find_tombstone(const struct directory *directory, struct span key,
                                      uint64_t writer);

/* Returns whether a node still lists a session whose client has since logged in on another one. */
bool session_names_is_replaced(const struct directory *directory, struct session_id session,
                               uint64_t instance);

/* Why a node lists a session that it does not host. */
enum session_stub {
    STUB_UNHOSTED = LETTER_UNHOSTED, /* it has no room for the session */
    STUB_MOVED = LETTER_MOVED,       /* it has passed it on, and some members may not know where */
    STUB_RESERVED = LETTER_RESERVED, /* it is about to open the session; see name_reservation.h */
};

enum { SESSION_NAMES_STUB_BYTES = 1 + DURABLE_KEY_BYTES };
struct span session_names_stub_path(enum session_stub stub, struct span key,
                                    uint8_t path[SESSION_NAMES_STUB_BYTES]);

/* Find such an entry of a live node, by session or by name. By session, STUB_MOVED of a lost node
 * counts too. */
struct listed_name session_names_find_stub(const struct directory *directory,
                                           enum session_stub stub, struct session_id session);
bool session_names_has_stub(const struct directory *directory, enum session_stub stub,
                            struct span key);

#endif
