/* session_import.h - opens another node's session here after its client has failed over.
 * mesh/failover authorizes the import and fetches the session's record.
 *
 *     FREE -begin-> ARRIVING -prepare, open-> OPEN
 *                      \-sessions_reject, drop-> FREE
 *
 * An ARRIVING session has no id yet, so no lookup finds it. */
#ifndef WEFT_MESH_SESSIONS_SESSION_IMPORT_H
#define WEFT_MESH_SESSIONS_SESSION_IMPORT_H

#include "mesh/sessions/sessions.h"
#include "proto/session_record.h"

/* Returns whether HELLO's session must be searched for on other nodes. False if this node hosts it
 * in the client's epoch, or if the client does not support failover. */
bool session_import_is_elsewhere(struct sessions *sessions, const struct client_hello *hello);

/* Moves the slot that was allocated for the HELLO to ARRIVING. */
void session_import_begin(struct sessions *sessions, struct session *session);

/* Returns an ARRIVING session without a connection, or NULL at a limit. */
struct session *session_import_begin_offline(struct sessions *sessions);

/* Sends WELCOME. The client's next frame confirms that it stays with this node. */
void session_import_welcome(struct sessions *sessions, struct session *session,
                            struct session_id id, uint32_t epoch,
                            const struct session_record *record);

/* Queues SESSION_EVENT_ARRIVED, which updates the directory. */
void session_import_announce(struct sessions *sessions, struct session *session);

/* Decodes a record's properties, which must outlive the set. May return ERROR_INVALID_MESSAGE. */
enum error session_import_read(const struct session_record *record, struct property_set *set);

/* Restores the session's id and state from the record. No local session may have that id. After
 * ERROR_LIMIT_REACHED, call session_import_drop. */
enum error session_import_prepare(struct sessions *sessions, struct session *session,
                                  uint32_t epoch, const struct session_record *record);

/* Opens the session after session_import_prepare. */
void session_import_open(struct sessions *sessions, struct session *session);

/* Applies a newer record, except its selectors, to an open session. If it does not fit, the session
 * is closed, unless it only finishes its work here. */
void session_import_update(struct sessions *sessions, struct session *session,
                           const struct session_record *record);

/* Takes over what controllers have changed in a copy of an earlier epoch, or closes the
 * session if that does not fit. Returns false, and changes nothing, if the client has since logged
 * in as another principal. */
bool session_import_merge(struct sessions *sessions, struct session *session,
                          const struct session_record *record);

/* Frees an ARRIVING session's slot. Its client is disconnected without a reply, and retries. */
void session_import_drop(struct sessions *sessions, struct session *session);

/* Returns whether a session that ended here continues elsewhere: its client has moved, or will
 * because this node is stopping. Only the client is then notified of the end. */
bool session_import_continues_elsewhere(const struct sessions *sessions,
                                        const struct session *session);

uint32_t session_import_count(const struct sessions *sessions); /* ARRIVING */

#endif
