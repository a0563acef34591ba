/* auth_requests.h - the table of open requests to local authentication handlers, for logins on any
 * node. The handler knows a request by its records_number.
 * Memory: a fixed table, touched as used, and 4 bytes per session slot. It holds no credentials. */
#ifndef WEFT_MESH_AUTH_AUTH_REQUESTS_H
#define WEFT_MESH_AUTH_AUTH_REQUESTS_H

#include "mesh/base/records.h"
#include "mesh/node/context.h"
#include "mesh/queue/send_queue.h"
#include "proto/authentication.h"

enum { AUTH_REQUESTS_MAX = 4096 }; /* all logins of four nodes; then the reply is LOST */

/* See the diagram in login_slots.h. */
enum auth_request_state {
    AUTH_REQUEST_HELD,
    AUTH_REQUEST_SENT,
    AUTH_REQUEST_ABANDONED, /* this state and the next have no login, and only occupy a slot */
    AUTH_REQUEST_OVERDUE,
};

struct auth_request {
    struct record record;
    enum auth_request_state state;
    uint32_t handler;       /* slot of the handler's session */
    uint64_t origin;        /* instance of the node with the login; 0: this node */
    uint64_t number;        /* of the login there */
    uint64_t local_handler; /* number of the registration, for its statistics (local_handlers.h) */
    uint64_t sent_ns, ends_ns;
    struct deadline deadline;
    struct list_node link; /* among the requests to the same handler */
    /* Used by login_slots.c: */
    struct login_slots *slots;
    struct list_node slot_link;
    struct held_login *copy; /* while it is HELD */
    uint32_t load;           /* the handler's logins when it was sent, including itself */
};

struct auth_requests;

struct auth_requests *auth_requests_new(struct context *context, uint32_t sessions);
void auth_requests_destroy(struct auth_requests **table);

/* Adds a request, unique by origin and number, and sets its timer. NULL: too many are open. */
struct auth_request *auth_requests_add(struct auth_requests *table, uint64_t origin,
                                       uint64_t number, uint32_t handler, uint64_t ends_ns,
                                       struct deadline timer);
void auth_requests_release(struct auth_requests *table, struct auth_request *request);

/* Makes a request ABANDONED, after which only its records_number finds it. */
void auth_requests_abandon(struct auth_requests *table, struct auth_request *request);

static inline bool auth_requests_has_login(const struct auth_request *request)
{
    return request->state < AUTH_REQUEST_ABANDONED;
}

/* Returns whether the table is at most half full, so that requests without a login may stay. */
bool auth_requests_has_spare(const struct auth_requests *table);

/* Returns AUTHENTICATE for a handler or its node. It points to the arguments. */
struct outgoing auth_requests_message(uint64_t number, const struct authenticate *fields,
                                      struct span properties);

/* Find an open request by its records_number, by its login, or by its slot; the first two may
 * return NULL. */
struct auth_request *auth_requests_of_number(struct auth_requests *table, uint64_t number);
struct auth_request *auth_requests_of_origin(struct auth_requests *table, uint64_t origin,
                                             uint64_t number);
struct auth_request *auth_requests_at(struct auth_requests *table, uint32_t slot);

/* Returns any request to that session, or NULL. O(1). */
struct auth_request *auth_requests_of_handler(struct auth_requests *table, uint32_t handler);
uint32_t auth_requests_count(const struct auth_requests *table, uint32_t handler);

/* Iterates over those with a login, from NULL to NULL. The current one may be released. */
struct auth_request *auth_requests_next(struct auth_requests *table,
                                        const struct auth_request *after);

void auth_requests_check(const struct auth_requests *table);

#endif
