/* admission.h - admission control for frames from other nodes.
 *
 * A frame must be for this mesh and this node, and from the sender that owns its connection. The
 * first valid frame binds a connection to the sender in its envelope. A later frame with another
 * sender is a violation, as is any malformed frame. After 16 violations in 10 s the connection is
 * banned: its frames are dropped unread for 60 s. The sender's other connections are not affected.
 *
 * A node has one forward connection to this one at a time. Frames of an earlier one can still
 * arrive, from the kernel or the backlog. Their sender has given them up, so they are dropped once
 * a later connection has delivered a frame; otherwise they would follow later messages.
 * Memory: MEMORY_TABLES, bounded by members_max. */
#ifndef WEFT_MESH_NODE_ADMISSION_H
#define WEFT_MESH_NODE_ADMISSION_H

#include "mesh/node/context.h"
#include "proto/span.h"

struct admission;

enum {
    ADMISSION_VIOLATIONS_MAX = 16,
    ADMISSION_VIOLATION_WINDOW_MS = 10000,
    ADMISSION_BAN_MS = 60000,
    ADMISSION_NOTICE_MS = 60000, /* minimum interval between equal notices per source */
};

enum admission_verdict {
    ADMISSION_ACCEPTED,      /* with receiver 0 (gossip only), it may only be a JOIN */
    ADMISSION_RECONNECTED,   /* accepted, as the first frame of a further forward connection */
    ADMISSION_SUPERSEDED,    /* the sender has a later connection; the envelope was not read */
    ADMISSION_BAD,           /* malformed */
    ADMISSION_OTHER_VERSION, /* only JOIN and its replies are read */
    ADMISSION_WRONG_MESH,    /* only a JOIN is answered, with a refusal */
    ADMISSION_NOT_OURS,      /* for another instance, which the reply reports */
    ADMISSION_IMPOSTOR,      /* the connection belongs to another sender */
    ADMISSION_BANNED,        /* the envelope was not read */
    ADMISSION_FULL,          /* more connections than a mesh can have */
};

struct admission *admission_new(struct context *context);
void admission_destroy(struct admission **admission);

/* Validates a frame from `address` (text), and counts it if it is rejected. Unless the verdict is
 * BAD, BANNED or SUPERSEDED, fills in *envelope and leaves *frame at the first message. Only an
 * accepted frame may change state elsewhere. O(1) and without allocation on a bound connection. */
enum admission_verdict admission_check(struct admission *admission, enum channel channel,
                                       uint32_t connection, struct span address,
                                       struct reader *frame, struct envelope *envelope);

/* Marks all forward connections of the instance as superseded, except the latest. Call it after
 * ADMISSION_RECONNECTED, if the frame is valid and authorized. O(connections). */
void admission_supersede(struct admission *admission, uint64_t instance);

/* Returns whether the forward connection is superseded, and if so counts a dropped frame. */
bool admission_drop_if_superseded(struct admission *admission, uint32_t connection);

/* Counts and logs a frame of any channel that is malformed after its envelope. On a bound
 * connection this is a violation. */
void admission_bad_frame(struct admission *admission, enum channel channel, uint32_t connection,
                         struct span address);

/* Records input that no correct peer sends, such as an entry of another node's log. The counter is
 * incremented even if the connection is not bound. */
void admission_record_violation(struct admission *admission, enum channel channel,
                                uint32_t connection);

/* Returns whether a live forward connection is bound to the instance. O(connections), so call it
 * per ping and not per frame. */
bool admission_has_forward_connection(const struct admission *admission, uint64_t instance);

/* Forgets a lost connection. Its number may come back with another sender. */
void admission_connection_lost(struct admission *admission, enum channel channel,
                               uint32_t connection);

#endif
