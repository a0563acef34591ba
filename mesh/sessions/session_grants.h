/* session_grants.h - keeps the values of `*{grant.NAME}` of local sessions up to date. The records
 * are stored in a higher layer, which registers as their source.
 * Memory: the sessions of a principal share one value_set, and have none unless their roles use a
 * grant. */
#ifndef WEFT_MESH_SESSIONS_SESSION_GRANTS_H
#define WEFT_MESH_SESSIONS_SESSION_GRANTS_H

#include "mesh/sessions/sessions.h"

struct grant_source {
    void *self;
    /* Yields the values of a principal's record, and returns its revision; 0: no record. */
    value_set_read_fn *read;
    /* Reports at once that a session's grants have changed. SESSION_CHANGED_GRANTS follows. */
    void (*changed)(void *self, struct session *session);
};

/* Sets the source, before any session opens. Without one, nobody has grants. */
void session_grants_set_source(struct sessions *sessions, struct grant_source source);

/* Applies a principal's new record to its sessions. O(1) if it has none, else O(record). */
void session_grants_changed(struct sessions *sessions, struct span principal);

/* Suspends or resumes grants. While suspended, every record counts as empty. Both reach the
 * sessions in slices. The next frame may hold messages from after a revocation that this node has
 * missed, so a suspension sets context->holds_input until it has reached them all. */
void session_grants_suspend(struct sessions *sessions, bool is_suspended);

/* Returns whether grants are suspended, or their resumption has yet to reach some sessions. */
bool session_grants_are_withheld(const struct sessions *sessions);

/* Describes the state of a principal's record, as in "revision 7". O(record). */
void session_grants_describe(const struct sessions *sessions, struct span principal,
                             struct strbuf *text);

/* Records whether the node has lacked members for long enough to refuse clients
 * (mesh/loop/minority.h). */
void session_grants_set_minority(struct sessions *sessions, bool is_minority);

/* Returns why such a node does not serve the session, or NULL if it does. */
const char *session_grants_refusal(const struct sessions *sessions, const struct session *session);

#endif
