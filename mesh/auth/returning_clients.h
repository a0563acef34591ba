/* returning_clients.h - postpones the wills of named clients that are trying to log in. After a
 * node has stopped, checking the passwords of its clients can take longer than sessions.will_grace.
 * These clients are not authenticated yet, so will.h limits the effect.
 * Memory: about 100 bytes of MEMORY_TABLES for each of at most 8,192 names and wills. */
#ifndef WEFT_MESH_AUTH_RETURNING_CLIENTS_H
#define WEFT_MESH_AUTH_RETURNING_CLIENTS_H

#include "mesh/base/hashmap.h"
#include "mesh/base/slots.h"
#include "mesh/durable/durable.h"

struct returning_clients {
    struct context *context;
    struct durable *durable;
    struct slots entries;
    struct hashmap by_key;
    struct list by_age; /* of the last attempt, oldest first */
    struct deadline timer;
};

/* A login that is abandoned, or refused at a limit, has no second event: its client will retry. */
enum returning_event { RETURNING_BEGAN, RETURNING_DENIED, RETURNING_ALLOWED };

void returning_clients_init(struct returning_clients *returning, const struct service_env *env,
                            struct durable *durable);
void returning_clients_clear(struct returning_clients *returning);

/* Records the progress of a login, whose session must still have the principal that it claimed.
 * Ignores sessions that are open or have no name. */
void returning_clients_record(struct returning_clients *returning, const struct session *session,
                              enum returning_event event);

#endif
