/* session_terms.h - the name, expiry and will of a named session.
 * Memory: one block of MEMORY_PROPERTIES per session. */
#ifndef WEFT_MESH_SESSIONS_SESSION_TERMS_H
#define WEFT_MESH_SESSIONS_SESSION_TERMS_H

#include "mesh/sessions/sessions.h"

/* will_state.h has the diagram. */
enum will_state { WILL_NONE, WILL_REGISTERED, WILL_EMITTING };

/* What the last HELLO of a named session requested, and its GOODBYE. */
struct session_terms {
    struct session_id previous;
    uint32_t expiry_s; /* as granted */
    uint32_t will_delay_s;
    uint64_t will_limit_ns;  /* pending logins postpone the will no further; 0: none has yet */
    uint64_t will_probed_ns; /* when the replicas were last asked to answer before the will */
    uint64_t will_number;    /* the login whose will this copy has emitted; 0: none */
    /* While it is suspended (user_changes.h): its user's last password, and when it ends. */
    uint64_t missing_password, missing_until_ns;
    uint16_t keepalive_s; /* of a client with a will; 0: unknown, or it has none */
    uint8_t mqtt_version; /* as in HELLO, without the flag of a bridge */
    bool is_old_bridge;   /* it has that flag, and a version before MQTT 5 */
    bool is_fresh;
    bool has_password;            /* the step `users` has allowed the login */
    bool has_logged_prefix;       /* see foreign_prefix.h */
    bool was_login_slow;          /* so its client may have given up before it received WELCOME */
    uint8_t will_state;           /* enum will_state */
    bool detaches;                /* GOODBYE ends only the connection */
    struct span will, will_value; /* in `bytes` */
    uint8_t bytes[];
};

/* Copies the terms of a HELLO with a name. Returns false without memory. */
bool session_terms_set(struct sessions *sessions, struct session *session,
                       const struct client_hello *hello);

/* Applies the options of a client's GOODBYE. */
void session_terms_goodbye(const struct sessions *sessions, struct session *session,
                           const struct client_goodbye *goodbye);

/* Returns the session's name; empty: none. */
struct span session_terms_name(const struct session *session);

/* Returns whether the session has the role that the step `certificate` grants. */
bool session_terms_is_certified(const struct session *session);

#endif
