/* services.h - owns the services (requests, commands, auth, failover, presence, events, grants) and
 * notifies them of session, member and link events in a fixed order. Messages bypass it:
 * receive_client.c and receive_peer.c call each service directly.
 * Memory: fixed tables; command results are in MEMORY_QUEUES. */
#ifndef WEFT_MESH_LOOP_SERVICES_H
#define WEFT_MESH_LOOP_SERVICES_H

#include "mesh/auth/auth.h"
#include "mesh/commands/commands.h"
#include "mesh/durable/durable.h"
#include "mesh/emit/emitter.h"
#include "mesh/events/events.h"
#include "mesh/failover/failover.h"
#include "mesh/grants/grants.h"
#include "mesh/presence/presence.h"
#include "mesh/requests/requests.h"
#include "mesh/service_base/last_members.h"
#include "mesh/service_base/lost_nodes.h"
#include "mesh/service_base/tombstones.h"

struct services {
    struct service_env env;
    struct lost_nodes lost_nodes;
    struct last_members last_members;
    struct tombstones tombstones;
    struct peers peers;
    struct node_status status;
    struct requests requests;
    struct commands commands;
    struct auth auth;
    struct failover failover;
    struct presence presence;
    struct event_service events;
    struct grants grants;
    struct emitter *emitter;
    struct durable *durable;
};

struct services *services_new(struct context *context, struct sessions *sessions,
                              struct directory *directory, struct topics *topics);
void services_destroy(struct services **services);

/* Adds a member. The strings are copied. */
void services_node_joined(struct services *services, uint64_t instance, struct span name,
                          struct span zone);

/* Notifies listeners that a member is suspected, or no longer. It is served as before. */
void services_node_suspected(struct services *services, uint64_t instance, bool is_suspected);

/* Removes a member that failed, left or was replaced, if it is still known. Requests from it end,
 * and requests to it are lost. */
void services_node_gone(struct services *services, uint64_t instance, uint64_t incarnation,
                        enum event_member event_type);

/* Handles the loss of a forward link: sent messages may be lost, unsent ones are rerouted. */
void services_link_lost(struct services *services, uint64_t instance);

/* Ends or retries the calls that await a node's replies, because some of its frames were lost. */
void services_replies_lost(struct services *services, uint64_t instance);

/* Ends all that a session requested or served. Call it after the directory has removed the session,
 * and before the session is freed. */
void services_session_ended(struct services *services, struct session *session);

/* Does the same for a named session that continues without its connection. */
void services_connection_ended(struct services *services, struct session *session);

/* Revokes whatever a session is no longer permitted to have. */
void services_permissions_changed(struct services *services, struct session *session);

/* Handle a new or changed session (bits of enum session_change), after the directory update. */
void services_session_opened(struct services *services, struct session *session);
void services_session_changed(struct services *services, struct session *session, unsigned changes);

/* Hides a session that has moved to another node and stays here for its old connection. */
void services_session_moved(struct services *services, struct session *session);

/* Counts the session's handlers, listeners, rooms and watched rooms after its client has changed
 * them; see restoration.h. */
void services_count_registrations(struct services *services, struct session *session);

/* Returns how many requests, commands and updates of a session are in flight, in both
 * directions. */
uint32_t services_in_flight(const struct services *services, const struct session *session);

/* Returns what keeps a session busy. O(its requests in flight). */
struct session_work {
    uint64_t oldest_request_ns; /* when it was received, from or for the session; now if none was */
    bool is_serving;            /* the client owes a response or a decision .. */
    bool is_serving_direct;     /* .. to a request for its ID */
};
struct session_work services_work_of(const struct services *services,
                                     const struct session *session);

/* Clears the route cache and applies directory changes. Call it after every input, unless only
 * requests and responses were handled. */
void services_update(struct services *services);

/* Checks every table, and that requests_received = the sum of the outcomes + those in flight. */
void services_check(const struct services *services);

#endif
