/* named_login.h - gives an authenticated client its named session.
 *
 *     this node has the name      its connection is ended; the client resumes it, or opens another
 *     a live member has it        TAKE, until the session is here or has ended
 *     a lost node had it          a client that resumes waits up to 10 s for its adoption
 *     nobody has it               a new session opens
 *
 * Only a client that resumes a durable session depends on another node. Any other opens its session
 * after a moment, and the old one gives way when the nodes meet again.
 * Memory: a record in MEMORY_TABLES while it waits. */
#ifndef WEFT_MESH_DURABLE_HOST_NAMED_LOGIN_H
#define WEFT_MESH_DURABLE_HOST_NAMED_LOGIN_H

#include "mesh/base/slots.h"
#include "mesh/durable/host/login_state.h"

struct named_logins {
    struct slots all; /* of struct named_login */
    struct hashmap by_key;
    struct list awake; /* that durable_update will advance */
};

void named_login_init(struct named_logins *logins, struct memory *memory, uint64_t salt);

/* Frees the table, after every login was destroyed. */
void named_login_clear(struct named_logins *logins);

/* Queues a login to be advanced. Returns false if it was queued already. */
static inline bool named_login_wake(struct named_logins *logins, struct named_login *login)
{
    if (list_has(&logins->awake, &login->in_awake))
        return false;
    list_append(&logins->awake, &login->in_awake);
    return true;
}

/* Removes and returns the first of those logins. There must be one. */
static inline struct named_login *named_login_pop_awake(struct named_logins *logins)
{
    struct named_login *login = CONTAINER_OF(logins->awake.first, struct named_login, in_awake);
    list_remove(&logins->awake, &login->in_awake);
    return login;
}

void named_login_begin(struct durable *durable, struct session *session);

/* Does whatever is due for a login that was woken. */
void named_login_advance(struct durable *durable, struct named_login *login);

/* Handle DURABLE_TAKE and DURABLE_GONE. */
void named_login_take(struct durable *durable, uint64_t instance, const struct durable_op *op);
void named_login_gone(struct durable *durable, const struct durable_op *op);

void named_login_destroy(struct durable *durable, struct named_login *login);

#endif
