/* session_overrides.h - a controller's changes to a session, and the record of what they touched.
 *
 * A session gets roles and properties anew from a renewed token, and a named one from each login.
 * Two nodes can also have copies of it that must merge. Its overrides therefore list each role and
 * property that a controller has set or removed, and the conflation switch, with a timestamp: they
 * prevail over a login, and in a merge the later one wins.
 * Memory: one block of MEMORY_PROPERTIES, in the format of `overrides` in proto/durable.h. The
 * values stay in the session's properties. */
#ifndef WEFT_MESH_SESSIONS_SESSION_OVERRIDES_H
#define WEFT_MESH_SESSIONS_SESSION_OVERRIDES_H

#include "mesh/sessions/sessions.h"

/* Returns whether a controller has changed the session or its subscriptions. */
static inline bool session_overrides_exist(const struct session *session)
{
    return sessions_extras(session)->overrides.bytes > 0 ||
           sessions_extras(session)->pushed.bytes > 0;
}

/* Like the functions of sessions.h with these names, and record the change. An error changes
 * nothing. A change that arrives late has its time in issued_ms, and skips what has been changed
 * since. For others, issued_ms is 0. */
enum error session_overrides_change_properties(struct sessions *sessions, struct session *session,
                                               const struct property_set *changes,
                                               uint64_t issued_ms);
enum error session_overrides_change_roles(struct sessions *sessions, struct session *session,
                                          const struct roles *remove, const struct roles *add,
                                          uint64_t issued_ms);
enum error session_overrides_set_conflated(struct sessions *sessions, struct session *session,
                                           bool is_conflated, uint64_t issued_ms,
                                           uint32_t *removed);

struct filter;

/* Returns whether a controller has changed a role or property that the filter tests, at that time
 * or later. */
bool session_overrides_affect_filter(const struct session *session, const struct filter *filter,
                                     uint64_t since_ms);

/* Imposes the session's overrides on the properties that are about to replace its own. Returns
 * false at the limit of roles, properties or memory. */
bool session_overrides_carry(struct sessions *sessions, struct session *session,
                             struct properties *next);

/* Removes the properties that a controller has set or removed from the changes of a login. */
void session_overrides_protect_properties(const struct session *session,
                                          struct property_set *changes);

/* Imposes the session's overrides on the roles of a renewed login. Returns false beyond
 * ROLES_MAX. */
bool session_overrides_adjust_roles(const struct session *session, struct roles *roles);

/* Replaces the roles of the session's login, and imposes its overrides on them. */
enum error session_overrides_replace_roles(struct sessions *sessions, struct session *session,
                                           struct roles *roles);

/* Forgets the changes of roles, because an explicit login has replaced them all. */
void session_overrides_forget_roles(struct sessions *sessions, struct session *session);

/* Restores the conflation switch after the session's queue was reset, or took a record's switch. */
void session_overrides_restore_conflation(struct session *session);

/* Replaces the overrides by those of a record. Returns false without memory. */
bool session_overrides_load(struct sessions *sessions, struct session *session, struct span packed);

/* Takes over the later overrides of another copy of the session, which has these properties.
 * Returns false at the limit of roles, properties or memory. */
bool session_overrides_merge(struct sessions *sessions, struct session *session, struct span packed,
                             const struct properties *values);

/* Corrects the timestamps after the shared clock has jumped by that much. */
void session_overrides_shift(struct context *context, struct session *session, uint64_t jump_ms);

/* Closes an open session that could not take over another copy's changes. They were confirmed, so
 * it must not continue without them. */
void session_overrides_close_unmerged(struct sessions *sessions, struct session *session);

#endif
