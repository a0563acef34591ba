/* emit_hooks.h - the callbacks through which mesh/emit reports to the layers above it. */
#ifndef WEFT_MESH_EMIT_EMIT_HOOKS_H
#define WEFT_MESH_EMIT_EMIT_HOOKS_H

#include "mesh/emit/records.h"

/* Implemented by mesh/durable. */
struct emit_hooks {
    /* Reports the outcome of publish_internal. It must not call into mesh/emit. */
    void (*on_finished)(void *owner, uint64_t token, enum error code);
    /* Reports bits of enum recipient_change, and may raise the recipient's ticket. */
    void (*on_changed)(void *owner, struct recipient *recipient, unsigned change);
    bool (*may_lack_logins)(const void *owner); /* after a stall, until peers have answered */
    /* See emit_offline_ms; may be NULL. */
    uint64_t (*offline_ms)(const void *owner, const struct session *session);
    /* Reports a session whose awaits_logs was just set. The owner must end its refusal later. */
    void (*on_refusing)(void *owner, struct session *session);
    /* Reports a session that may have missed acknowledged messages, and cannot receive MISSED. */
    void (*on_missed)(void *owner, struct session *session);
    /* Reports that a barrier begins, whose frames can take other messages along; may be NULL. */
    void (*on_barrier)(void *owner);
    /* Reports a directory entry of OWNERSHIP_KIND_NAME; may be NULL. */
    void (*on_name_registered)(void *owner, const struct handler *handler);
    void *owner;
};

/* See mesh_observe_messages. Either function may be NULL. */
struct emit_observer {
    void (*on_refused)(void *observer, struct span principal, struct span value);
    void (*on_assigned)(void *observer, struct session_id member, uint64_t group, struct span value,
                        bool is_reassigned);
    void *observer;
};

static inline void emit_hooks_attach(struct emit_hooks *hooks, struct emit_hooks attached)
{
    *hooks = attached;
}

/* Removes the hooks that must not run while their owner is being destroyed. */
static inline void emit_hooks_detach(struct emit_hooks *hooks)
{
    hooks->may_lack_logins = NULL;
    hooks->offline_ms = NULL;
    hooks->on_name_registered = NULL;
}

static inline void emit_hooks_observe(struct emit_observer *observer, struct emit_observer attached)
{
    *observer = attached;
}

#endif
