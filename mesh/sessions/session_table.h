/* session_table.h - the slots of local sessions, indexed by id, connection and principal. */
#ifndef WEFT_MESH_SESSIONS_SESSION_TABLE_H
#define WEFT_MESH_SESSIONS_SESSION_TABLE_H

#include "mesh/base/hashmap.h"
#include "mesh/base/random.h"
#include "mesh/node/log_limiter.h"
#include "mesh/sessions/auth_chain.h"
#include "mesh/sessions/property_index.h"
#include "mesh/sessions/quotas.h"
#include "mesh/sessions/session_extras.h"
#include "mesh/sessions/session_grants.h"
#include "mesh/sessions/sessions.h"
#include "mesh/sessions/tracer.h"

/* Marks a closing connection in by_connection: its session is over, but frames may arrive until the
 * daemon confirms the disconnect. The limit is TABLE_CLOSING_MAX plus one per slot, because all
 * sessions can end at once. Beyond it, a late frame counts as invalid. */
#define TABLE_CLOSING (UINT32_MAX - 1)
enum { TABLE_CLOSING_MAX = 65536 };

/* Heartbeat: the node sends PING after 60 s of idleness, and the client has 30 s to reply. One PING
 * suffices, because TCP loses none on a live connection. This detects hung clients; TCP keepalive
 * detects vanished hosts. A round trip costs about 50 us of CPU, so halving the interval doubles
 * the cost of idle sessions. Adding 30 s would leave a paused client no time to reply. */
#define SESSION_HEARTBEAT_NS (UINT64_C(60000) * 1000000)
#define SESSION_IDLE_TIMEOUT_NS (UINT64_C(90000) * 1000000)

/* For WebSockets: proxies close connections that are idle for 60 s, and browsers throttle the
 * timers of hidden pages, so the node pings first. */
#define SESSION_HEARTBEAT_WEB_NS (UINT64_C(25000) * 1000000)

/* The state of a login that expires; see reauth.h. */
struct renewal {
    struct deadline deadline; /* the next RENEW, or the expiry */
    uint64_t end_ns;          /* when the session closes: the login's expiry plus auth.grace */
    uint64_t not_before_ns;   /* earliest time of the next RENEW */
    bool may_answer;          /* a RENEW is unanswered */
    uint32_t slot;            /* of the session */
    uint32_t count;
    uint64_t given[]; /* hashes of what the login granted */
};

struct sessions {
    struct context *context;
    struct tracer tracer;
    struct session *slots;
    struct records *extras;              /* see session_extras.h */
    struct envelope envelope;            /* of all sessions' queues */
    deadline_fn *on_timer;               /* of each session */
    struct principals_chain *principals; /* private to session_table.c */
    uint32_t principals_mask;            /* number of chains - 1 */
    uint32_t capacity, limit;            /* with and without the spare slots */
    uint32_t taken;                      /* slots that are not FREE */
    uint32_t operators;                  /* of these, those with has_operator_slot */
    uint32_t used;                       /* slots from here on were never touched */
    uint32_t first_free;                 /* linked by next_free */
    struct list open, unparked;
    uint64_t *positions;    /* by slot: they ascend along `open` */
    uint64_t last_position; /* the highest so far */
    struct property_indexes indexes;
    struct list changed; /* of extras; see session_table_changed_arrivals */
    uint32_t reloads;    /* counts the compilations of `permissions` */
    uint32_t connections_closing;
    uint32_t disconnected; /* number of open sessions without a connection */
    uint32_t opening, arriving;
    struct session_moves moves;
    uint64_t expired_ns; /* for reauth.c: when logins last expired .. */
    uint32_t expired;    /* .. and how many at that timestamp */
    uint32_t first_event, last_event;
    struct hashmap by_id, by_connection;
    struct permutation serials;
    uint64_t serial;
    bool is_ready, was_ready;
    uint8_t transport; /* enum mesh_transport of the client whose frame is being read */
    struct permissions *generations; /* a ring of the last compilations, indexed by `reloads` */
    struct permissions *permissions; /* the latest of them */
    bool is_switching;               /* unparked sessions may still use the one before */
    struct quotas quotas;
    struct grant_source grant_source;
    struct deadline grants_timer; /* between two slices of a resumption of grants .. */
    uint32_t grants_slot;         /* .. which has reached this slot */
    bool are_grants_suspended;
    bool is_minority;             /* see session_grants_refusal */
    struct log_limiter congested; /* for sessions_log_congested */
    struct auth_chain chain;
    struct span anonymous_roles; /* as roles_print writes them */
    char anonymous_roles_text[ROLES_TEXT_BYTES_MAX];
    uint8_t *addresses;
    size_t addresses_bytes, own_address_bytes;
    struct span addresses_now; /* a copy that lives until the pull ends; empty: none yet */
};

/* Allocates an unlinked OPENING slot for the connection. Returns NULL if the table is full. */
struct session *session_table_allocate(struct sessions *sessions, uint32_t connection);

/* Does the same for a session without a connection. */
struct session *session_table_allocate_offline(struct sessions *sessions);

/* Prepares the session's cleared outbound queue. */
void session_table_init_queue(struct sessions *sessions, struct session *session);

/* Moves the connection of an OPENING session to a disconnected, open one. */
void session_table_move_connection(struct sessions *sessions, struct session *from,
                                   struct session *to);

/* Takes a connection from its session, and tolerates its late frames. */
void session_table_mark_closing(struct sessions *sessions, uint32_t connection);

/* Frees a renewal and cancels its timer; accepts NULL. */
void session_table_free_renewal(struct sessions *sessions, struct renewal **renewal);
void session_table_free_overrides(struct sessions *sessions, struct span *overrides);
void session_table_free_pushed(struct sessions *sessions, struct session *session);
void session_table_free_terms(struct sessions *sessions, struct session_terms *terms);

/* Frees the slot. With is_closing, late frames from its connection are tolerated. */
void session_table_release(struct sessions *sessions, struct session *session, bool is_closing);

/* Detach an open session from its connection, or attach it to one, replacing any other. Without
 * memory, attaching returns false and changes nothing. */
void session_table_detach(struct sessions *sessions, struct session *session);
bool session_table_attach(struct sessions *sessions, struct session *session, uint32_t connection);

/* Closes a connection that has no session, and tolerates its late frames. */
void session_table_close_connection(struct sessions *sessions, uint32_t connection);

/* Does the same without waiting for the client to read what was sent. It is to resume at once. */
void session_table_abort_connection(struct sessions *sessions, uint32_t connection);

/* Emits a log event with the session's id and one text. */
void sessions_log(struct sessions *sessions, enum mesh_notice_code code,
                  const struct session *session, struct span text);

/* Queues WELCOME, after filling in the fields that do not depend on the caller. */
void sessions_send_welcome(struct sessions *sessions, struct session *session,
                           struct client_welcome *welcome);

/* Sends GOODBYE after everything that is queued, and leaves the queue cleared. */
void sessions_send_goodbye(struct session *session);

/* Returns a new reference to the values of the principal's grant record. O(record). */
struct value_set *session_table_read_grants(const struct sessions *sessions, struct span principal);

/* Does the same, but shares those of another of its sessions if it can: session_grants.c (G1). */
struct value_set *session_table_share_grants(struct sessions *sessions, struct span principal);

/* Returns the permissions of a login with these texts of $Principal, $Roles and $Claims. Without
 * memory, variables have no values. The caller clears the set. */
struct permission_set session_table_resolve(struct sessions *sessions, struct span principal,
                                            struct span roles, struct span claims);

/* Sets the attachment, and keeps exactly the sessions that are not parked in `unparked`. The caller
 * updates by_connection and `disconnected`, which also depend on the phase. */
void session_table_set_attachment(struct sessions *sessions, struct session *session,
                                  enum session_attachment attachment);

/* Recomputes the session's permissions from its properties. */
void session_table_resolve_permissions(struct sessions *sessions, struct session *session);

/* Does that, and also updates its quota and rate limits. */
void session_table_update_permissions(struct sessions *sessions, struct session *session);

/* Test whether a connection is closing, and forget it once the daemon confirms the disconnect. */
bool session_table_is_closing(const struct sessions *sessions, uint32_t connection);
void session_table_forget(struct sessions *sessions, uint32_t connection);

/* Add the session to the list of open sessions, or remove it. */
void session_table_link(struct sessions *sessions, struct session *session);
void session_table_unlink(struct sessions *sessions, struct session *session);

/* Records that an open session's properties or roles have changed. */
void session_table_note_properties(struct sessions *sessions, struct session *session);

/* Stores the slots of the open sessions that have arrived from another node since then, and whose
 * properties have changed here. Returns their number, at most changed.count. Forgets those that
 * arrived earlier, so since_ns must never decrease. */
uint32_t session_table_changed_arrivals(struct sessions *sessions, uint64_t since_ns,
                                        uint64_t *slots);

/* Queues an event for the session's phase and changes, unless one is already pending. */
void session_table_announce(struct sessions *sessions, struct session *session);

/* The principal index lets a filter that names a principal avoid a full scan. It is allocated at
 * startup (MEMORY_TABLES, 8 to 16 bytes per slot), so insertion cannot fail. */

/* Returns false without memory. */
bool session_table_principals_init(struct sessions *sessions);
void session_table_principals_clear(struct sessions *sessions);

/* Add or remove an open session, whose $Principal must not change in between. O(1). */
void session_table_principals_add(struct sessions *sessions, struct session *session);
void session_table_principals_remove(struct sessions *sessions, struct session *session);

/* Iterates over a principal's open sessions, oldest first, from NULL to NULL. O(1) per session and
 * hash collision. */
struct session *session_table_principals_next(struct sessions *sessions, struct span principal,
                                              const struct session *after);

/* Returns an upper bound for the number of those sessions, which is usually exact. O(1). */
uint32_t session_table_principals_count(const struct sessions *sessions, struct span principal);

/* Returns the session's principal; empty: it is anonymous. */
struct span session_table_principal(const struct session *session);

#endif
