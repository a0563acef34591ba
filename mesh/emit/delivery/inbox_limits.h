/* inbox_limits.h - decides which messages are lost when an inbox, a tenant's quota or
 * memory.inboxes is full. Expired messages always go first.
 *
 * Only a session's host applies its limits, and only when it admits a message. Replicas, moves
 * and the session file carry an inbox of any size, so the limits are not part of a session's
 * record: each host derives them from the session's roles. A merge does admit messages, and lets
 * the inbox grow to the size of the other copy if that is above the limits.
 *
 * At memory.inboxes, the largest tenants lose messages first. A node does not know the tenants
 * of the replicas that it holds, so a small tenant can seem the largest when replicas take most
 * of the memory. A tenant is therefore spared if it uses less than a quarter of the budget, the
 * node's own sessions together use less than half, and the total is below 150%.
 * Memory: none of its own. */
#ifndef WEFT_MESH_EMIT_DELIVERY_INBOX_LIMITS_H
#define WEFT_MESH_EMIT_DELIVERY_INBOX_LIMITS_H

#include "mesh/emit/state.h"

/* Returns the limits of the session's roles, and the node's where its roles set none. */
static inline struct mesh_inbox_limits inbox_limits_of(const struct emitter *emitter,
                                                       const struct session *session)
{
    const struct mesh_config *config = emitter->env.context->config;
    const struct mesh_inbox_limits *own = &session->inbox_limits;
    return (struct mesh_inbox_limits){
        .messages = own->messages != 0 ? own->messages : config->inbox_messages,
        .bytes = own->bytes != 0 ? own->bytes : config->inbox_bytes,
        .dormant_ms = own->dormant_ms != 0 ? own->dormant_ms : config->dormant_ms,
    };
}

/* Returns whether the session has been offline for so long that its inbox causes no warning. */
bool inbox_limits_is_dormant(const struct emitter *emitter, const struct session *session);

struct inbox_use {
    uint64_t permille; /* above 1000 if the limit was lowered */
    const char *limit; /* the name of the setting */
};

/* Returns the inbox's use of its limit in messages or in bytes, whichever is higher. */
struct inbox_use inbox_limits_use(const struct emitter *emitter, const struct recipient *recipient);

/* Returns the use of memory.inboxes in thousandths, as far as it can cost local sessions their
 * messages: 0 while they hold too little of it for that. */
uint64_t inbox_limits_memory_permille(const struct emitter *emitter);

/* Discards expired messages, unless the session is moving. Returns how many
 * positions it has visited. */
uint64_t inbox_limits_expire(struct emitter *emitter, struct recipient *recipient);

/* Returns whether the inbox takes a message of that size, for a caller that can wait or choose
 * another session. It may evict entries from the largest inboxes of the node. */
bool inbox_limits_has_space(struct emitter *emitter, struct recipient *recipient, size_t bytes);

/* Reports to one member a message that its whole group had no space for. The publisher's node
 * counts and traces it. */
void inbox_limits_report_group_drop(struct emitter *emitter, struct recipient *recipient,
                                    const struct emit_message *message);

/* Like inbox_limits_has_space, for a message that is otherwise lost: applies
 * sessions.inbox_overflow, and counts and logs what is dropped. */
bool inbox_limits_admit(struct emitter *emitter, struct recipient *recipient,
                        const struct emit_message *message);

/* Does the same for a message from another copy of the inbox. If that copy is above the limits
 * because they were lowered, the inbox may grow to its size. */
bool inbox_limits_admit_from(struct emitter *emitter, struct recipient *recipient,
                             const struct emit_message *message, const struct inbox *copy);

/* Counts, logs and traces a message that memory.inboxes had no space for outside an inbox. */
void inbox_limits_count_drop(struct emitter *emitter, const struct recipient *recipient,
                             struct span path);

/* Returns whether the node's inboxes have reached three quarters of memory.inboxes. */
bool inbox_limits_is_tight(const struct emitter *emitter);

/* Returns the limit that another message of the inbox's mean size would exceed; NULL: none. */
const char *inbox_limits_reached(const struct emitter *emitter, const struct recipient *recipient);

/* Discards the messages that were queued during a suspension of grants, unless the resumed grants
 * permit them. An offline session could otherwise receive them under a later grant. */
void inbox_limits_discard_denied(struct emitter *emitter, struct recipient *recipient);

/* Exempts the memory of a superseded or staged inbox from the limits, and ends that. */
static inline void inbox_limits_exempt(struct emitter *emitter, uint64_t bytes)
{
    emitter->superseded.bytes += bytes;
}

static inline void inbox_limits_end_exemption(struct emitter *emitter, uint64_t bytes)
{
    emitter->superseded.bytes -= bytes;
}

#endif
