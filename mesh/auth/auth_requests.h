/* auth_requests.h - the table of open requests to local authentication handlers, for logins on any
 * node. The handler knows a request by its records_number.
 * Memory: a fixed table, touched as used, and 4 bytes per session slot. It holds no credentials. */
#ifndef WEFT_MESH_AUTH_AUTH_REQUESTS_H
#define WEFT_MESH_AUTH_AUTH_REQUESTS_H

#include "mesh/base/records.h"
#include "mesh/node/context.h"

enum { AUTH_REQUESTS_MAX = 4096 }; /* all logins of four nodes; then the reply is LOST */

struct auth_request {
    struct record record;
    uint32_t handler;       /* slot of the handler's session */
    uint64_t origin;        /* instance of the node with the login; 0: this node */
    uint64_t number;        /* of the login there */
    uint64_t local_handler; /* number of the registration, for its statistics (local_handlers.h) */
    uint64_t sent_ns;
    struct deadline deadline;
    struct list_node link; /* among the requests to the same handler */
};

struct auth_requests;

struct auth_requests *auth_requests_new(struct context *context, uint32_t sessions);
void auth_requests_destroy(struct auth_requests **table);

/* Adds a request, unique by origin and number, and sets its timer. NULL: too many are open. */
struct auth_request *auth_requests_add(struct auth_requests *table, uint64_t origin,
                                       uint64_t number, uint32_t handler, uint64_t ends_ns,
                                       struct deadline timer);
void auth_requests_release(struct auth_requests *table, struct auth_request *request);

/* Find an open request by its records_number, by its login, or by its slot; the first two may
 * return NULL. */
struct auth_request *auth_requests_of_number(struct auth_requests *table, uint64_t number);
struct auth_request *auth_requests_of_origin(struct auth_requests *table, uint64_t origin,
                                             uint64_t number);
struct auth_request *auth_requests_at(struct auth_requests *table, uint32_t slot);

/* Returns any request to that session, or NULL. O(1). */
struct auth_request *auth_requests_of_handler(struct auth_requests *table, uint32_t handler);
uint32_t auth_requests_count(const struct auth_requests *table, uint32_t handler);

/* Iterates over the requests, from NULL to NULL. The current one may be released. */
struct auth_request *auth_requests_next(struct auth_requests *table,
                                        const struct auth_request *after);

void auth_requests_check(const struct auth_requests *table);

#endif
