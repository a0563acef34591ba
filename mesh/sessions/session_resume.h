/* session_resume.h - session resumption: how long a session outlives its connection, and which
 * client may resume it.
 *
 *                     connection lost, or idle for 90 s
 *     active ------------------------------------------> disconnected --> closed, connection_lost
 *        ^   <------------------------------------------      |          (reconnect timeout)
 *        |         HELLO with id, token, received_seq         |
 *        +--- the same over a second connection: the first one is closed */
#ifndef WEFT_MESH_SESSIONS_SESSION_RESUME_H
#define WEFT_MESH_SESSIONS_SESSION_RESUME_H

#include "mesh/sessions/session_open.h"

/* Interval of SESSION_CHANGED_AWAY while a session with handlers is disconnected. With libweft's
 * backoff, a client that reconnects at once has made about four attempts by then. Halving it leaves
 * a busy machine two; doubling it makes callers wait longer for a crashed handler. */
enum { SESSION_AWAY_MS = 2000 };

/* Sets session->reconnect_ms to the requested timeout, capped by the configuration; 0 ends the
 * session with its connection. Generates `token` and stores only its hash. */
void session_resume_grant(struct sessions *sessions, struct session *session, uint32_t requested_ms,
                          uint8_t token[TOKEN_BYTES]);

/* Resumes the session that a HELLO names, once version, mesh and readiness are checked. On success,
 * queues WELCOME and then whatever the client missed. An error changes nothing and sets *errmsg.
 * ERROR_NO_SUCH_SESSION: the id is unknown, the session is not resumable, or the token or the key's
 * owner is wrong. These cases take equal time, so that a client cannot probe for ids.
 * ERROR_INVALID_MESSAGE: received_seq is impossible. */
enum error session_resume_hello(struct sessions *sessions, uint32_t connection,
                                const struct opening *opening, uint64_t correlation,
                                const char **errmsg);

/* Hash a token of TOKEN_BYTES, and compare two hashes in constant time. */
void session_resume_hash(struct span token, uint8_t hash[SESSION_TOKEN_HASH_BYTES]);
bool session_resume_hash_equal(const uint8_t a[SESSION_TOKEN_HASH_BYTES],
                               const uint8_t b[SESSION_TOKEN_HASH_BYTES]);

/* Returns the hash of the owner of the connection's key; 0 if there is none. */
uint64_t session_resume_owner(const struct opening *opening);

/* Restarts the reconnect timeout of a disconnected session. */
void session_resume_extend(struct sessions *sessions, struct session *session);

/* Starts the reconnect timeout of a session without a connection, which closes after wait_ms. */
void session_resume_wait(struct sessions *sessions, struct session *session, uint32_t wait_ms);

/* Handles the timer: emits SESSION_CHANGED_AWAY, or closes the session after its timeout. */
void session_resume_due(struct sessions *sessions, struct session *session);

#endif
